/// Keys with the same use. Their names are separated by spaces.
struct KeyGroup: Sendable {
    let use: KeyUse
    let names: [(kind: ValueKind, names: String)]

    init(
        _ use: KeyUse,
        text: String = "",
        flag: String = "",
        integer: String = "",
        number: String = "",
        texts: String = "",
        map: String = "",
        anything: String = ""
    ) {
        self.use = use
        names = [
            (.text, text), (.flag, flag), (.integer, integer), (.number, number), (.texts, texts),
            (.map, map), (.anything, anything),
        ]
    }
}

// MARK: What Roost has

extension KeyGroup {
    static let translated: [KeyGroup] = [
        KeyGroup(.setting("name"), text: "node_name"),
        KeyGroup(.setting("dataDir"), text: "data_dir"),
        KeyGroup(.setting("datacenter", .lowercase), text: "datacenter"),
        KeyGroup(.setting("logLevel"), text: "log_level"),
        KeyGroup(.setting("httpPort", .port), integer: "ports.http"),
        KeyGroup(.setting("httpsPort", .port), integer: "ports.https"),
        KeyGroup(.setting("dnsPort", .port), integer: "ports.dns"),
        KeyGroup(.setting("peerPort"), integer: "ports.server"),
        KeyGroup(
            .setting("httpMaxConnsPerClient"),
            integer: "limits.http_max_conns_per_client"
        ),
        KeyGroup(.setting("allowWriteHttpFrom"), texts: "http_config.allow_write_http_from"),
        KeyGroup(
            .setting("httpResponseHeaders", .headers),
            map: "http_config.response_headers"
        ),
        KeyGroup(.setting("httpSocketUser"), text: "unix_sockets.user"),
        KeyGroup(.setting("httpSocketGroup"), text: "unix_sockets.group"),
        KeyGroup(.setting("httpSocketMode"), text: "unix_sockets.mode"),
        KeyGroup(.setting("dnsDomain"), text: "domain"),
        KeyGroup(.setting("dnsAltDomain"), text: "alt_domain"),
        KeyGroup(.setting("dnsRecursors"), texts: "recursors"),
        KeyGroup(.setting("dnsOnlyPassing"), flag: "dns_config.only_passing"),
        KeyGroup(.setting("dnsEnableTruncate"), flag: "dns_config.enable_truncate"),
        KeyGroup(.setting("dnsAddressLimit"), integer: "dns_config.a_record_limit"),
        KeyGroup(.setting("dnsNodeTtlSeconds", .seconds), text: "dns_config.node_ttl"),
        KeyGroup(.setting("dnsMaxStaleSeconds", .seconds), text: "dns_config.max_stale"),
        KeyGroup(.setting("dnsRecursorStrategy"), text: "dns_config.recursor_strategy"),
        KeyGroup(
            .setting("dnsRecursorTimeoutMilliseconds", .milliseconds),
            text: "dns_config.recursor_timeout"
        ),
        KeyGroup(.setting("dnsDisableCompression"), flag: "dns_config.disable_compression"),
        KeyGroup(.setting("dnsNodeMetaTxt"), flag: "dns_config.enable_additional_node_meta_txt"),
        KeyGroup(.setting("dnsSoaExpireSeconds"), integer: "dns_config.soa.expire"),
        KeyGroup(.setting("dnsSoaMinTtlSeconds"), integer: "dns_config.soa.min_ttl"),
        KeyGroup(.setting("dnsSoaRefreshSeconds"), integer: "dns_config.soa.refresh"),
        KeyGroup(.setting("dnsSoaRetrySeconds"), integer: "dns_config.soa.retry"),
        KeyGroup(.setting("enableScriptChecks"), flag: "enable_script_checks"),
        KeyGroup(.setting("enableLocalScriptChecks"), flag: "enable_local_script_checks"),
        KeyGroup(
            .setting("validateKeys", .inverted),
            flag: "disable_http_unprintable_char_filter disable_kv_key_validation"
        ),
        KeyGroup(
            .combined,
            text: """
                acl.default_policy acl.tokens.config_file_service_registration acl.tokens.default
                acl.tokens.dns acl.tokens.initial_management acl_datacenter addresses.dns
                addresses.http addresses.https advertise_addr bind_addr client_addr
                encrypt primary_datacenter
                """,
            flag: """
                acl.enabled bootstrap encrypt_verify_incoming encrypt_verify_outgoing log_json
                server
                """,
            integer: "bootstrap_expect dns_config.udp_answer_limit ports.serf_lan",
            texts: "retry_join",
            map: "dns_config.service_ttl"
        ),
        KeyGroup(
            .combined,
            text: """
                tls.defaults.ca_file tls.defaults.ca_path tls.defaults.cert_file
                tls.defaults.key_file tls.defaults.tls_min_version tls.https.ca_file
                tls.https.ca_path tls.https.cert_file tls.https.key_file tls.https.tls_min_version
                tls.internal_rpc.ca_file tls.internal_rpc.ca_path tls.internal_rpc.cert_file
                tls.internal_rpc.key_file tls.internal_rpc.tls_min_version
                """,
            flag: """
                tls.defaults.verify_incoming tls.defaults.verify_outgoing tls.https.verify_incoming
                tls.internal_rpc.verify_incoming tls.internal_rpc.verify_outgoing
                tls.internal_rpc.verify_server_hostname
                """
        ),
        KeyGroup(
            .refused("no endpoints are blocked here; block them before the port, or remove this"),
            texts: "http_config.block_endpoints"
        ),
    ]
}

// MARK: What is so anyway

extension KeyGroup {
    static let needless: [KeyGroup] = [
        KeyGroup(
            .needless,
            text: """
                acl.disabled_ttl acl.down_policy acl.policy_ttl acl.role_ttl acl.token_ttl
                acl.tokens.agent acl.tokens.agent_recovery acl_disabled_ttl ae_interval build_date
                check_deregister_interval_min check_reap_interval discovery_max_stale
                dns_config.cache_max_age limits.request_limits.mode limits.rpc_client_timeout
                limits.rpc_handshake_timeout performance.grpc_keepalive_interval
                performance.grpc_keepalive_timeout performance.rpc_hold_timeout retry_interval
                revision server_name sync_coordinate_interval_min syslog_facility
                telemetry.prometheus_retention_time version version_metadata version_prerelease
                """,
            flag: """
                acl.enable_key_list_policy acl_enforce_version_8
                disable_anonymous_signature disable_coordinates disable_host_node_id
                disable_keyring_file disable_remote_exec disable_update_check dns_config.allow_stale
                dns_config.use_cache enable_central_service_config enable_debug
                http_config.use_cache
                raft_prevote_disabled rejoin_after_leave rpc.enable_streaming
                skip_leave_on_interrupt telemetry.disable_compat_1.9 telemetry.disable_hostname
                telemetry.disable_per_tenancy_usage_metrics telemetry.enable_host_metrics
                telemetry.retry_failed_connection use_streaming_backend
                """,
            integer: """
                cache.entry_fetch_max_burst limits.rpc_max_burst limits.rpc_max_conns_per_client
                ports.expose_max_port ports.expose_min_port ports.proxy_max_port
                ports.proxy_min_port ports.sidecar_max_port ports.sidecar_min_port protocol
                raft_protocol retry_max segment_limit segment_name_limit
                """,
            number: """
                cache.entry_fetch_rate cache.entry_fetch_rate_limit limits.rpc_rate
                sync_coordinate_rate_target
                """,
            anything: "consul raft_boltdb raft_logstore reporting snapshot_agent xds"
        )
    ]
}

// MARK: What is not here

extension KeyGroup {
    static let absent: [KeyGroup] = [
        KeyGroup(
            .absent("there is no gossip; nodes connect to ports.server"),
            text: """
                advertise_reconnect_timeout gossip_lan.gossip_interval
                gossip_lan.probe_interval gossip_lan.probe_timeout gossip_wan.gossip_interval
                gossip_wan.probe_interval gossip_wan.probe_timeout reconnect_timeout
                reconnect_timeout_wan serf_lan serf_wan
                """,
            integer: """
                gossip_lan.gossip_nodes gossip_lan.retransmit_mult gossip_lan.suspicion_mult
                gossip_wan.gossip_nodes gossip_wan.retransmit_mult gossip_wan.suspicion_mult
                ports.serf_wan
                """,
            texts: "serf_lan_allowed_cidrs serf_wan_allowed_cidrs"
        ),
        KeyGroup(
            .absent("there is one datacenter"),
            text: """
                acl.tokens.replication advertise_addr_ipv4 advertise_addr_ipv6 advertise_addr_wan
                advertise_addr_wan_ipv4 advertise_addr_wan_ipv6 primary_gateways_interval
                retry_interval_wan
                """,
            flag: "acl.enable_token_replication translate_wan_addrs",
            integer: "retry_max_wan",
            texts: "primary_gateways retry_join_wan"
        ),
        KeyGroup(
            .absent("there is no service mesh"),
            text: """
                addresses.grpc addresses.grpc_tls connect.ca_provider
                connect.test_ca_leaf_root_change_spread default_intention_policy
                """,
            flag: """
                connect.enable_mesh_gateway_wan_federation connect.enabled peering.enabled
                peering.test_allow_peer_registrations
                """,
            integer: "ports.grpc ports.grpc_tls",
            texts: "experiments",
            anything: "connect.ca_config config_entries tls.grpc"
        ),
        KeyGroup(
            .absent("certificates come from files"),
            text: "auto_config.intro_token auto_config.intro_token_file",
            flag: "auto_config.enabled auto_encrypt.allow_tls auto_encrypt.tls",
            texts: """
                auto_config.dns_sans auto_config.ip_sans auto_config.server_addresses
                auto_encrypt.dns_san auto_encrypt.ip_san
                """,
            anything: "auto_config.authorization"
        ),
        KeyGroup(
            .absent("there is no web UI; use roost top"),
            text: """
                ui_config.content_path ui_config.dir ui_config.metrics_provider
                ui_config.metrics_provider_options_json
                """,
            flag: "ui_config.enabled",
            texts: "ui_config.metrics_provider_files",
            anything: "ui_config.dashboard_url_templates ui_config.metrics_proxy"
        ),
        KeyGroup(
            .absent("metrics are served at /v1/agent/metrics only"),
            text: """
                telemetry.circonus_api_app telemetry.circonus_api_token telemetry.circonus_api_url
                telemetry.circonus_broker_id telemetry.circonus_broker_select_tag
                telemetry.circonus_check_display_name
                telemetry.circonus_check_force_metric_activation telemetry.circonus_check_id
                telemetry.circonus_check_instance_id telemetry.circonus_check_search_tag
                telemetry.circonus_check_tags telemetry.circonus_submission_interval
                telemetry.circonus_submission_url telemetry.dogstatsd_addr telemetry.metrics_prefix
                telemetry.statsd_address telemetry.statsite_address
                """,
            flag: "telemetry.filter_default",
            texts: "telemetry.dogstatsd_tags telemetry.prefix_filter"
        ),
        KeyGroup(
            .absent("the log goes to standard error"),
            text: "log_file log_rotate_duration",
            flag: "enable_syslog",
            integer: "log_rotate_bytes log_rotate_max_files",
            map: "log_sublevels"
        ),
        KeyGroup(
            .absent("a server stays a member until roost raft remove"),
            text: "performance.leave_drain_time server_rejoin_age_max",
            flag: "autopilot.cleanup_dead_servers leave_on_terminate"
        ),
        KeyGroup(
            .absent("Raft's timing is fixed, and snapshots follow the log's size"),
            text: """
                autopilot.last_contact_threshold autopilot.server_stabilization_time
                raft_snapshot_interval
                """,
            integer: """
                autopilot.max_trailing_logs autopilot.min_quorum performance.raft_multiplier
                raft_snapshot_threshold raft_trailing_logs
                """
        ),
        KeyGroup(
            .absent("only the default is served"),
            text: """
                check_update_interval default_query_time limits.https_handshake_timeout
                max_query_time session_ttl_min tls.defaults.tls_cipher_suites
                tls.https.tls_cipher_suites tls.internal_rpc.tls_cipher_suites
                """,
            flag: "discard_check_output enable_agent_tls_for_checks",
            integer: """
                check_output_max_size http_config.max_header_bytes limits.kv_max_value_size
                limits.txn_max_req_len
                """,
            number: "limits.request_limits.read_rate limits.request_limits.write_rate"
        ),
        KeyGroup(
            .absent("not written to this node's entry in the catalog"),
            text: "locality.region locality.zone",
            map: "node_meta tagged_addresses"
        ),
        KeyGroup(.absent("a server's node ID is that of its data directory"), text: "node_id"),
        KeyGroup(
            .absent("tokens that are set by the API last until a restart"),
            flag: "acl.enable_token_persistence"
        ),
        KeyGroup(.absent("no PID file is written"), text: "pid_file"),
        KeyGroup(.absent("send SIGHUP after a change"), flag: "auto_reload_config"),
        KeyGroup(.absent("no watch handlers are run here"), anything: "watches"),
        KeyGroup(
            .absent("Roost has nothing of Consul Enterprise and HashiCorp's cloud"),
            text: """
                autopilot.redundancy_zone_tag autopilot.upgrade_version_tag license_path
                license_poll_base_time license_poll_max_time license_update_base_time
                license_update_max_time partition segment
                """,
            flag: """
                acl.msp_disable_bootstrap autopilot.disable_upgrade_migration
                dns_config.prefer_namespace read_replica
                """,
            anything: "acl.tokens.managed_service_provider audit cloud segments"
        ),
    ]
}
