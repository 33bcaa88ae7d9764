// Each file of files/ has an array and a row here.
#include "table.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

static const unsigned char actions_acl_js[] = {
#embed "files/actions/acl.js"
};
static const unsigned char actions_deletion_js[] = {
#embed "files/actions/deletion.js"
};
static const unsigned char actions_editor_js[] = {
#embed "files/actions/editor.js"
};
static const unsigned char actions_export_js[] = {
#embed "files/actions/export.js"
};
static const unsigned char actions_folders_js[] = {
#embed "files/actions/folders.js"
};
static const unsigned char actions_import_js[] = {
#embed "files/actions/import.js"
};
static const unsigned char actions_keyimport_js[] = {
#embed "files/actions/keyimport.js"
};
static const unsigned char actions_merge_js[] = {
#embed "files/actions/merge.js"
};
static const unsigned char actions_preview_js[] = {
#embed "files/actions/preview.js"
};
static const unsigned char actions_undo_js[] = {
#embed "files/actions/undo.js"
};
static const unsigned char actions_znodeimport_js[] = {
#embed "files/actions/znodeimport.js"
};
static const unsigned char core_api_js[] = {
#embed "files/core/api.js"
};
static const unsigned char core_bytes_js[] = {
#embed "files/core/bytes.js"
};
static const unsigned char core_content_js[] = {
#embed "files/core/content.js"
};
static const unsigned char core_dom_js[] = {
#embed "files/core/dom.js"
};
static const unsigned char core_format_js[] = {
#embed "files/core/format.js"
};
static const unsigned char core_live_js[] = {
#embed "files/core/live.js"
};
static const unsigned char core_route_js[] = {
#embed "files/core/route.js"
};
static const unsigned char core_stream_js[] = {
#embed "files/core/stream.js"
};
static const unsigned char core_syntax_js[] = {
#embed "files/core/syntax.js"
};
static const unsigned char data_archive_js[] = {
#embed "files/data/archive.js"
};
static const unsigned char data_batches_js[] = {
#embed "files/data/batches.js"
};
static const unsigned char data_bursts_js[] = {
#embed "files/data/bursts.js"
};
static const unsigned char data_keys_js[] = {
#embed "files/data/keys.js"
};
static const unsigned char data_subtree_js[] = {
#embed "files/data/subtree.js"
};
static const unsigned char data_tree_js[] = {
#embed "files/data/tree.js"
};
static const unsigned char data_znodes_js[] = {
#embed "files/data/znodes.js"
};
static const unsigned char icon_svg[] = {
#embed "files/icon.svg"
};
static const unsigned char index_html[] = {
#embed "files/index.html"
};
static const unsigned char main_js[] = {
#embed "files/main.js"
};
static const unsigned char panels_changes_js[] = {
#embed "files/panels/changes.js"
};
static const unsigned char panels_distances_js[] = {
#embed "files/panels/distances.js"
};
static const unsigned char panels_entry_js[] = {
#embed "files/panels/entry.js"
};
static const unsigned char panels_explain_js[] = {
#embed "files/panels/explain.js"
};
static const unsigned char panels_health_js[] = {
#embed "files/panels/health.js"
};
static const unsigned char panels_history_js[] = {
#embed "files/panels/history.js"
};
static const unsigned char panels_log_js[] = {
#embed "files/panels/log.js"
};
static const unsigned char panels_members_js[] = {
#embed "files/panels/members.js"
};
static const unsigned char panels_outline_js[] = {
#embed "files/panels/outline.js"
};
static const unsigned char panels_quota_js[] = {
#embed "files/panels/quota.js"
};
static const unsigned char panels_timeline_js[] = {
#embed "files/panels/timeline.js"
};
static const unsigned char styles_editor_css[] = {
#embed "files/styles/editor.css"
};
static const unsigned char styles_narrow_css[] = {
#embed "files/styles/narrow.css"
};
static const unsigned char styles_page_css[] = {
#embed "files/styles/page.css"
};
static const unsigned char styles_views_css[] = {
#embed "files/styles/views.css"
};
static const unsigned char styles_widgets_css[] = {
#embed "files/styles/widgets.css"
};
static const unsigned char views_access_js[] = {
#embed "files/views/access.js"
};
static const unsigned char views_catalog_js[] = {
#embed "files/views/catalog.js"
};
static const unsigned char views_cluster_js[] = {
#embed "files/views/cluster.js"
};
static const unsigned char views_events_js[] = {
#embed "files/views/events.js"
};
static const unsigned char views_keys_js[] = {
#embed "files/views/keys.js"
};
static const unsigned char views_load_js[] = {
#embed "files/views/load.js"
};
static const unsigned char views_objects_js[] = {
#embed "files/views/objects.js"
};
static const unsigned char views_overview_js[] = {
#embed "files/views/overview.js"
};
static const unsigned char views_search_js[] = {
#embed "files/views/search.js"
};
static const unsigned char views_sessions_js[] = {
#embed "files/views/sessions.js"
};
static const unsigned char views_znodes_js[] = {
#embed "files/views/znodes.js"
};
static const unsigned char widgets_account_js[] = {
#embed "files/widgets/account.js"
};
static const unsigned char widgets_chart_js[] = {
#embed "files/widgets/chart.js"
};
static const unsigned char widgets_dialog_js[] = {
#embed "files/widgets/dialog.js"
};
static const unsigned char widgets_diff_js[] = {
#embed "files/widgets/diff.js"
};
static const unsigned char widgets_icons_js[] = {
#embed "files/widgets/icons.js"
};
static const unsigned char widgets_value_js[] = {
#embed "files/widgets/value.js"
};
static const unsigned char widgets_widgets_js[] = {
#embed "files/widgets/widgets.js"
};

#define ROW(name, content) {name, content, sizeof content}

const struct console_file console_files[] = {
    ROW("actions/acl.js", actions_acl_js),
    ROW("actions/deletion.js", actions_deletion_js),
    ROW("actions/editor.js", actions_editor_js),
    ROW("actions/export.js", actions_export_js),
    ROW("actions/folders.js", actions_folders_js),
    ROW("actions/import.js", actions_import_js),
    ROW("actions/keyimport.js", actions_keyimport_js),
    ROW("actions/merge.js", actions_merge_js),
    ROW("actions/preview.js", actions_preview_js),
    ROW("actions/undo.js", actions_undo_js),
    ROW("actions/znodeimport.js", actions_znodeimport_js),
    ROW("core/api.js", core_api_js),
    ROW("core/bytes.js", core_bytes_js),
    ROW("core/content.js", core_content_js),
    ROW("core/dom.js", core_dom_js),
    ROW("core/format.js", core_format_js),
    ROW("core/live.js", core_live_js),
    ROW("core/route.js", core_route_js),
    ROW("core/stream.js", core_stream_js),
    ROW("core/syntax.js", core_syntax_js),
    ROW("data/archive.js", data_archive_js),
    ROW("data/batches.js", data_batches_js),
    ROW("data/bursts.js", data_bursts_js),
    ROW("data/keys.js", data_keys_js),
    ROW("data/subtree.js", data_subtree_js),
    ROW("data/tree.js", data_tree_js),
    ROW("data/znodes.js", data_znodes_js),
    ROW("icon.svg", icon_svg),
    ROW("index.html", index_html),
    ROW("main.js", main_js),
    ROW("panels/changes.js", panels_changes_js),
    ROW("panels/distances.js", panels_distances_js),
    ROW("panels/entry.js", panels_entry_js),
    ROW("panels/explain.js", panels_explain_js),
    ROW("panels/health.js", panels_health_js),
    ROW("panels/history.js", panels_history_js),
    ROW("panels/log.js", panels_log_js),
    ROW("panels/members.js", panels_members_js),
    ROW("panels/outline.js", panels_outline_js),
    ROW("panels/quota.js", panels_quota_js),
    ROW("panels/timeline.js", panels_timeline_js),
    ROW("styles/editor.css", styles_editor_css),
    ROW("styles/narrow.css", styles_narrow_css),
    ROW("styles/page.css", styles_page_css),
    ROW("styles/views.css", styles_views_css),
    ROW("styles/widgets.css", styles_widgets_css),
    ROW("views/access.js", views_access_js),
    ROW("views/catalog.js", views_catalog_js),
    ROW("views/cluster.js", views_cluster_js),
    ROW("views/events.js", views_events_js),
    ROW("views/keys.js", views_keys_js),
    ROW("views/load.js", views_load_js),
    ROW("views/objects.js", views_objects_js),
    ROW("views/overview.js", views_overview_js),
    ROW("views/search.js", views_search_js),
    ROW("views/sessions.js", views_sessions_js),
    ROW("views/znodes.js", views_znodes_js),
    ROW("widgets/account.js", widgets_account_js),
    ROW("widgets/chart.js", widgets_chart_js),
    ROW("widgets/dialog.js", widgets_dialog_js),
    ROW("widgets/diff.js", widgets_diff_js),
    ROW("widgets/icons.js", widgets_icons_js),
    ROW("widgets/value.js", widgets_value_js),
    ROW("widgets/widgets.js", widgets_widgets_js),
};

const long console_files_count = sizeof console_files / sizeof console_files[0];
