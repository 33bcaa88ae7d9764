"""The console in a bad hour: what is down, why and since when; the search; and the forms for access."""

import json
import re
from datetime import timedelta

import pytest
from dateutil.parser import isoparse
from harness.console import PHONE
from harness.console_scene import MANAGEMENT, MARKUP, fill_access, put_key, register, request
from playwright.sync_api import expect
from harness.common.console import browser, confirm, guarded, reader  # noqa: F401
from harness.common.search import create_znodes, put_keys

pytestmark = pytest.mark.roost_only

RULE = "traefik.http.routers.api.rule=Host(`api.shop.example`) && PathPrefix(`/v2`)"


def fill_bad_hour(server):
    """The disk of app-1 is full, and all instances of fraud fail."""
    for service, instances in {"api": 4, "billing": 2, "cart": 3, "fraud": 3}.items():
        for number in range(1, instances + 1):
            register(server, service, number, "critical" if service == "fraud" else "passing",
                     tags=[RULE, "v2"] if service == "api" else [])
    request(server, "PUT", "catalog/register", {"Node": "app-1", "SkipNodeUpdate": True, "Check": {
        "CheckID": "disk", "Name": "Disk space", "Status": "critical", "Output": "/var is 100 % full"}})


def is_accessible_and_fits(one):
    assert one.findings() == []
    size = one.page.viewport_size
    one.page.set_viewport_size(PHONE)
    assert not one.is_too_wide()
    one.page.set_viewport_size(size)


def test_down_comes_before_degraded_and_one_cause_is_one_row(launch, reader):  # noqa: F811
    server = launch()
    fill_bad_hour(server)
    page = reader.open(server, "services")
    expect(page.locator("tbody a")).to_have_text(["fraud", "billing", "cart", "api", "consul"])
    expect(page.locator("tbody .status")).to_have_text(["down", *["degraded"] * 3, "passing"])
    moment = page.locator(".since").first
    tokyo = isoparse(moment.locator("time").get_attribute("datetime")) + timedelta(hours=9)
    expect(moment).to_have_text(re.compile(f"^Failing since {tokyo:%Y-%m-%d %H:%M:%S}$"))
    expect(page.locator(".place")).to_contain_text(re.compile(r"Roost \d+\.\d+\.\d+"))
    assert RULE not in page.inner_text("main")
    reader.button("+1 tag: api").click()
    reader.sees(RULE)
    is_accessible_and_fits(reader)

    reader.open(server, "overview")
    reader.sees("1 down, 3 degraded")
    expect(page.locator(".cause")).to_have_text([
        re.compile("Disk space on app-1 affects 4 instances of 4 services.*api, billing, cart.*100 % full"),
        re.compile("fraud: HTTP health, 3 instances on app-1, app-2, app-3.*connection refused")])
    page.get_by_role("link", name="See 2 causes").click()
    expect(page.locator("h1")).to_have_text("Services")
    expect(page.locator(".cause")).to_have_count(2)
    page.emulate_media(color_scheme="dark")
    is_accessible_and_fits(reader)


def test_a_services_history_has_its_changes_of_health(launch, reader):  # noqa: F811
    server = launch()
    for status, output in (("passing", "ok"), ("critical", MARKUP), ("critical", "again"), ("passing", "ok")):
        register(server, "pay", 1, status, output=output)
    page = reader.open(server, "services/pay")
    page.get_by_role("link", name="History").click()
    deeds = page.locator("td[data-label=What]")
    expect(deeds).to_have_text(["recovered", "failed", "registered"])
    reader.sees(MARKUP, "Left out: 1 update")
    request(server, "PUT", "catalog/deregister", {"Node": "app-1", "ServiceID": "pay-1"})
    expect(deeds.first).to_have_text("deregistered")
    is_accessible_and_fits(reader)


def test_one_search_finds_each_kind_and_leads_to_it(launch, reader):  # noqa: F811
    server = launch()
    fill_bad_hour(server)
    put_keys(server, [f"flags/Fraud/{number:02}" for number in range(14)])
    put_key(server, f"fraud{MARKUP}", b"odd")
    create_znodes(server, ["/jobs", "/jobs/antifraud"])
    page = reader.open(server, "overview")
    reader.sees("Members")
    page.keyboard.press("/")
    expect(page.get_by_role("searchbox")).to_be_focused()
    page.keyboard.type("fraud")
    reader.sees("15 results so far")
    expect(page.locator("h2")).to_have_text(["Services", "Instances", "Keys", "Znodes"])
    reader.button("Find more keys").click()
    reader.sees("20 results", MARKUP)
    assert page.evaluate("[document.images.length, window.wasRun]") == [0, None]
    is_accessible_and_fits(reader)
    page.get_by_role("link", name="/jobs/antifraud").click()
    expect(page.locator("h1")).to_have_text("antifraud")

    reader.open(server, "search?q=1.14:80").get_by_role("link", name="api-4").click()
    expect(page.locator(".instance")).to_have_text([re.compile("^api-4")])
    for text in ("/flags/Fraud/07", "%20Fraud/08%20"):
        reader.open(server, f"search?q={text}")
        expect(page.locator(".results mark")).to_have_text([text.replace("%20", "").lstrip("/")])
    reader.open(server, "search?q=absent")
    reader.sees("Nothing matches")


def test_a_search_says_what_it_could_not_look_at(guarded, reader):  # noqa: F811
    secret = fill_access(guarded)
    page = reader.open(guarded, "search?q=o")
    reader.sign_in(secret)
    reader.sees("Znodes were not searched", "2 results")
    expect(page.locator(".results a")).to_have_text(["shop/checkout/mode", "shop/web/banner"])
    page.route("**/v1/roost/search?*kind=key*", lambda route: route.fulfill(status=429, body="later"), times=1)
    page.get_by_role("searchbox").fill("banner")
    reader.sees("Keys were not searched: later")
    assert "Nothing matches" not in page.inner_text("main")
    reader.button("Try again").click()
    expect(page.locator(".results a")).to_have_text(["shop/web/banner"])


def test_a_new_token_has_identities_and_expires(guarded, reader):  # noqa: F811
    fill_access(guarded)
    page = reader.open(guarded, "access")
    reader.sign_in(MANAGEMENT)
    reader.button("New token").click()
    for label, text in {"Description": "deploys", "Service identities": "web, api", "Node identities": "app-1"}.items():
        page.get_by_label(label).fill(text)
    page.get_by_label("Expires").select_option(label="in 30 days")
    page.keyboard.press("Escape")
    reader.sees("Press Escape again")
    assert reader.findings() == []
    confirm(reader, "Create")
    secret = page.locator(".notice code").inner_text()
    reader.button("Edit").click()
    page.get_by_label("Service identities").fill("api")
    confirm(reader, "Save")
    token = json.loads(request(guarded, "GET", "acl/token/self", token=secret))
    assert token["ServiceIdentities"] == [{"ServiceName": "api"}]
    assert token["NodeIdentities"] == [{"NodeName": "app-1", "Datacenter": "dc1"}]
    life = isoparse(token["ExpirationTime"]) - isoparse(token["CreateTime"])
    assert abs(life - timedelta(days=30)) < timedelta(minutes=5)


def test_a_refused_policy_is_not_called_uncertain_but_a_lost_one_is(guarded, reader):  # noqa: F811
    fill_access(guarded)
    page = reader.open(guarded, "access/policies")
    reader.sign_in(MANAGEMENT)
    reader.button("New policy").click()
    alert, doubt = page.locator("dialog [role=alert]"), "Check whether the change was made"
    for name, rules, text in (("two words", "", "nvalid"), ("typo", 'key "leader" { policy = "raed" }', "raed")):
        page.get_by_label("Name").fill(name)
        page.locator("dialog textarea").fill(rules)
        reader.button("Create").click()
        expect(alert).to_contain_text(text)
        assert doubt not in alert.inner_text()
    page.locator("dialog textarea").fill('# old "x" {\nnode_prefx "" { policy = "read" }\noperator = "read"')
    reader.button("Create").click()
    expect(alert).to_contain_text("did you mean node_prefix?")
    page.route("**/v1/acl/policy*", lambda route: route.fulfill(status=500, body="rpc error: leader timed out"))
    reader.button("Create").click()
    expect(alert).to_contain_text(doubt)


def test_doubtful_rules_need_a_tick_and_an_edit_undoes_no_later_change(guarded, reader):  # noqa: F811
    def stored():
        return json.loads(request(guarded, "GET", "acl/policy/name/shop-read", token=MANAGEMENT))

    def overtaken(route):
        if route.request.method == "PUT":
            request(guarded, "PUT", f"acl/policy/{old['ID']}", old | {"Rules": 'acl = "read"'}, MANAGEMENT)
        route.continue_()

    fill_access(guarded)
    old, exact = stored(), 'key "secret/" { policy = "deny" }'
    page = reader.open(guarded, f"access/policies/{old['ID']}")
    reader.sign_in(MANAGEMENT)
    reader.button("Edit").click()
    alert = page.locator("dialog [role=alert]")
    for rules, text in (("# nothing", "erases all rules"), (exact, "write key_prefix")):
        page.locator("dialog textarea").fill(rules)
        reader.button("Save").click()
        expect(alert).to_contain_text(text)
    assert stored() == old
    page.get_by_label("Store these rules all the same").check()
    confirm(reader, "Save")
    reader.sees(exact)

    reader.button("Edit").click()
    page.route("**/v1/acl/policy/*", overtaken)
    reader.button("Save").click()
    expect(alert).to_contain_text("somebody has changed this policy")
    assert stored()["Rules"] == 'acl = "read"'
    page.unroute_all(behavior="ignoreErrors")


def test_a_lag_that_is_not_known_is_no_number(launch, reader):  # noqa: F811
    def just_killed(route):
        cluster = route.fetch().json()
        cluster["Members"].append(cluster["Members"][0] | {"ID": 9, "Name": "gone", "Lag": 2055, "Figures": None})
        route.fulfill(json=cluster)
    server = launch()
    reader.page.route("**/v1/roost/overview*", just_killed)
    expect(reader.open(server).locator("td[data-label=Lag]")).to_have_text(["0", "–"])
    reader.page.unroute_all(behavior="ignoreErrors")
