"""Every block of the manual's pages on security, typed on the three machines that Deploying.md sets up.

A machine is a folder and an address in a network of the test's own. Only what needs an installed package is stood in
for: apt, systemctl, the group roost, and the places of the package's files.
"""

import contextlib
import re
import socket
import ssl
import sys
import time
from pathlib import Path

import pytest
import requests
from harness.identity_providers import Key, Provider
from harness.jute import Session, ZooKeeperError
from kazoo.client import KazooClient
from kazoo.security import make_digest_acl_credential
from harness.own_network import own_network
from harness.common.audit import sasl_login
from harness.waiting import eventually
from harness.common.security_docs import ADDRESSES, SECONDS, Machine, Page

pytestmark = pytest.mark.roost_only


class Site:
    """Three servers and an agent, with a client of each protocol that must be served at every step."""

    def __init__(self, directory: Path) -> None:
        self.servers = [Machine(directory, f"n{number}", address) for number, address in enumerate(ADDRESSES, 1)]
        self.first, self.agent = self.servers[0], Machine(directory, "m1", "127.0.0.1")
        self.zookeeper: KazooClient | None = None
        self.secret = ""

    def on_each(self, block: str) -> None:
        for server in self.servers:
            server.run(server.own(block))

    def wait_until_ready(self) -> None:
        for server in self.servers:
            server.wait_until_ready()

    def deploy(self) -> None:
        setup, use, *_ = Page("Deploying")["Three machines"]
        self.on_each(setup)
        self.wait_until_ready()
        self.first.run(use)

    def deploy_agent(self) -> None:
        self.agent.run(Page("Agent").block_with("ROOST_SERVERS="))

    def connect(self, port: int = 2181, **options: object) -> None:
        self.disconnect()
        self.zookeeper = KazooClient(
            ",".join(f"{address}:{port}" for address in ADDRESSES),
            timeout=40,
            command_retry={"max_tries": -1, "max_delay": 0.5, "deadline": SECONDS},
            connection_retry={"max_tries": -1, "max_delay": 0.5},
            **options,
        )
        self.zookeeper.start(SECONDS)
        self.ephemeral = self.zookeeper.create("/held", ephemeral=True, sequence=True)

    def disconnect(self) -> None:
        if self.zookeeper:
            self.zookeeper.stop()
            self.zookeeper.close()
            self.zookeeper = None

    def check_clients(self, at: Machine) -> None:
        """A key is written, and a znode that would be gone if its session had ended."""
        assert at.ask("PUT", "/v1/kv/vault/served", secret=self.secret).text.strip() == "true"
        if self.zookeeper:
            self.zookeeper.retry(self.zookeeper.set, self.ephemeral, b"served")

    def add_settings(self, server: Machine, block: str) -> None:
        server.add_settings(re.sub(r"<(\S+)\.token>", lambda match: self.first.secret(match[1]), block))

    def restart_with(self, block: str) -> None:
        """One at a time. Clients are served while a server is away, and by that server when it is back."""
        for number, server in enumerate(self.servers):
            self.add_settings(server, block)
            server.stop()
            self.check_clients(self.servers[number - 1])
            server.start()
            server.wait_until_ready()
            self.check_clients(server)

    def reload_with(self, block: str) -> None:
        reload = Page("Securing").block_with("roost reload")
        for server in self.servers:
            self.add_settings(server, block)
            server.run(server.own(reload))
            self.check_clients(server)

    def discard(self) -> None:
        self.disconnect()
        for machine in (self.agent, *self.servers):
            machine.discard()


@contextlib.contextmanager
def new_site(directory: Path):
    with own_network(*ADDRESSES):
        site = Site(directory)
        try:
            yield site
        finally:
            site.discard()


@pytest.fixture
def site(tmp_path):
    with new_site(tmp_path) as made:
        made.deploy()
        yield made


def strangers_may_join(server: Machine) -> bool:
    page = Page("Security")
    (check,) = page["Security"]
    assert page.unread == []
    return re.search(r"^peer-nodes .* stranger +(.*)", server.run(check), re.MULTILINE)[1] != "nothing"


def close_the_peer_port(site: Site) -> None:
    create, install, allow_both, _, require = Page("Securing")["Close the peer port"]
    site.first.run(create)
    for server in site.servers:
        site.first.copy("peer.key", server)
    site.on_each(install)
    site.reload_with(allow_both)
    assert strangers_may_join(site.first)
    site.reload_with(require)
    assert not strangers_may_join(site.first)


def change_the_peer_key(site: Site, page: Page) -> None:
    (rotate,) = page["Change the peer key"]
    site.first.run(rotate)
    keys = site.first.ask("GET", "/v1/operator/keyring").json()[0]["Keys"]
    assert keys == {(site.first.root / "new.key").read_text().strip(): 3}


def create_certificates(site: Site, block: str) -> None:
    site.first.run(block)
    for server in site.servers:
        site.first.copy(server.own("roost-ca.pem n1.pem n1-key.pem"), server)


def move_clients_to_tls(site: Site, page: Page) -> None:
    create, program, for_agent = page["Clients and agents"]
    assert '"10.0.0.' in site.first.run(create)
    assert "'zookeeper'" in site.first.run(f"{sys.executable} - <<'END'\n{program}END")
    site.first.copy("roost-ca.pem m1.pem m1-key.pem", site.agent)
    site.agent.run(for_agent)
    files = {"ca": "roost-ca.pem", "certfile": "deployer.pem", "keyfile": "deployer-key.pem"}
    site.connect(2281, use_ssl=True, **{option: str(site.first.root / name) for option, name in files.items()})


def turn_tls_on(site: Site, page: Page) -> None:
    authority, install = page["Create certificates"]
    create_certificates(site, authority)
    site.on_each(install)
    accept, dial, require = Page("Securing")["Turn TLS on in a running cluster"]
    site.restart_with(accept)
    site.restart_with(dial)
    move_clients_to_tls(site, page)
    site.restart_with(require)
    site.check_clients(site.agent)
    for port in (2181, 8500):
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((site.first.address, port), SECONDS)


def test_a_running_cluster_gets_a_peer_key_and_then_tls(site):
    page = Page("TLS")
    site.deploy_agent()
    site.connect()
    close_the_peer_port(site)
    change_the_peer_key(site, page)
    turn_tls_on(site, page)

    certificate = site.first.root / "n1.pem"
    old = certificate.read_text()
    for block in page["Renew certificates"]:
        site.first.run(block)
    assert certificate.read_text() != old
    eventually(lambda: ssl.get_server_certificate((site.first.address, 8501)) == certificate.read_text(), SECONDS)

    [revoke] = page["Revoke a certificate"]
    address = f"export CONSUL_HTTP_ADDR=https://{site.first.address}:8501 CONSUL_CACERT=roost-ca.pem"
    site.disconnect()
    assert "deployer" in site.first.run(f"{address}\n{revoke}")
    assert page.unread == []


def ask_agent(site: Site, who: str, method: str, path: str, body: object = None) -> requests.Response:
    return site.agent.ask(method, f"/v1/{path}", body, site.first.secret(who))


def check_programs(site: Site, port: int, *, have_tokens: bool) -> None:
    """No program's request is refused. A new port shows that the agent writes the catalog."""

    def ask(who: str, *request: object) -> requests.Response:
        response = ask_agent(site, who if have_tokens else "", *request)
        assert response.ok, (who, request, response.text)
        return response

    def ports(service: str) -> list[int]:
        return [row["Service"]["Port"] for row in ask("prometheus", "GET", f"health/service/{service}?passing").json()]

    for who in ("web", "vault", "nomad-client", "nomad-server"):
        ask(who, "PUT", "agent/service/register", {"Name": who, "Port": port})
        eventually(lambda who=who: ports(who) == [port], what=f"{who} in the catalog")
    session = ask("vault", "PUT", "session/create", {"LockDelay": "0s"}).json()["ID"]
    assert ask("vault", "PUT", f"kv/vault/core/lock{port}?acquire={session}").json() is True
    for who in ("vault", "nomad-client", "prometheus"):
        ask(who, "GET", "agent/self")
    ask("prometheus", "GET", "agent/metrics")
    if not have_tokens:
        ask("", "PUT", "event/fire/deploy")
        ask("", "POST", "query", {"Name": f"web{port}", "Service": {"Service": "web"}})
        ask("", "GET", "operator/raft/configuration")
    for machine in (site.first, site.agent):
        lookup = f"dig @{machine.address} -p 8600 +short +time=20 web.service.consul SRV"
        eventually(lambda lookup=lookup: f" {port} " in site.first.run(lookup), what=f"{machine.name} resolves web")


def check_the_search_for_anonymous_clients(site: Site, search: str) -> None:
    """It finds a client without a token, and nothing once only probes and agents are left."""
    machines = (*site.servers, site.agent)
    assert "vault/served" in site.first.run(search) and "/v1/agent/self" in site.agent.run(search)
    site.secret = site.first.secret("vault")
    an_hour_later = search.replace("now", str(time.time() + 3600))
    site.agent.run("systemctl restart roost-agent")
    check_programs(site, 1006, have_tokens=True)
    for machine in machines:
        for probe in ("/readyz", "/livez", "/v1/status/leader"):
            assert machine.ask("GET", probe).ok
        machine.ask("GET", "/v1/agent/service/last-line", secret=site.secret)
        eventually(lambda at=machine: "last-line" in at.run("cat /var/lib/roost*/audit.json"), what="lines are written")
    assert [machine.run(an_hour_later) for machine in machines] == [""] * len(machines)


def deny_by_default(site: Site, page: Page) -> None:
    check_programs(site, 1000, have_tokens=False)
    policies, page = page["Policies for common programs"], Page("Securing")
    (enable,) = page["1."]
    site.restart_with(enable)
    check_programs(site, 1001, have_tokens=False)
    for block in (*page["2."], *page["3."], *policies):
        site.first.run(block)
    (for_agent,) = page["4."]
    site.first.copy("m1.token dns.token", site.agent)
    site.agent.run(for_agent)
    check_programs(site, 1002, have_tokens=False)
    check_programs(site, 1003, have_tokens=True)
    temporary, deny = page["5."]
    site.first.run(temporary)
    site.restart_with(deny)
    check_programs(site, 1004, have_tokens=False)
    check_programs(site, 1005, have_tokens=True)
    search, close = page["6."]
    check_the_search_for_anonymous_clients(site, search)
    site.first.run(close)
    check_programs(site, 1007, have_tokens=True)
    site.check_clients(site.first)
    assert ask_agent(site, "consul-template", "GET", "health/service/web").json()
    assert ask_agent(site, "consul-template", "GET", "kv/config/none").status_code == 404
    for who in ("", "consul-template", "m1", "dns", "web", "nomad-client", "prometheus"):
        assert ask_agent(site, who, "GET", "kv/vault/core/lock1007").status_code == 403
    eventually(lambda: ask_agent(site, "", "PUT", "agent/service/register", {"Name": "x"}).status_code == 403)


def log_in_and_out(site: Site) -> None:
    page, machine = Page("Login"), site.first
    trust, login, logout = page["A first login"]
    key = Key(machine.root, "issuer", "EdDSA")
    claims = {"iss": "https://issuer.example", "aud": "roost", "sub": "shop", "user": {"groups": ["web"]}}
    (machine.root / "app.jwt").write_text(key.token(**claims))
    with contextlib.closing(Provider(machine.root, "http")) as issuer:
        issuer.documents["/keys"] = {"keys": [key.web_key()]}
        machine.run(trust.replace("https://issuer.example/keys", f"{issuer.url}/keys"))
        machine.run(f"(unset CONSUL_HTTP_TOKEN_FILE\n{login})")
    explain = "roost acl explain --token-file app.token service:write shop"
    assert machine.run(explain).startswith("allowed")
    machine.run(logout)
    assert "ACL not found" in machine.shell(explain).stderr
    assert page.unread == []


def record_denials_and_limit_rates(site: Site) -> None:
    page, server = Page("Audit"), site.first
    settings, denials = page["Audit log"]
    server.add_settings(settings)
    server.stop()
    server.run("rm /var/lib/roost/audit*.json\nsystemctl restart roost")
    server.wait_until_ready()
    assert server.ask("PUT", "/v1/kv/app/db").status_code == 403
    eventually(lambda: server.shows(denials), what="the denial is listed")

    (permissive,) = Page("Load")["Rate limits"]
    no_writes, enforcing = '{"requestLimitsWriteRate": 0}', '{"requestLimitsMode": "enforcing"}'
    for block, status in ((permissive, 200), (no_writes, 200), (enforcing, 429)):
        server.add_settings(block)
        server.run("roost reload")
        assert server.ask("PUT", "/v1/kv/vault/x", secret=site.secret).status_code == status
    server.add_settings(permissive)
    server.run("roost reload")
    assert page.unread == []


def test_an_open_cluster_comes_to_deny_by_default_and_is_opened_again(site):
    page = Page("Tokens")
    site.deploy_agent()
    site.connect()
    close_the_peer_port(site)
    deny_by_default(site, page)
    (examples,) = page["Explain a decision"]
    assert site.first.shows(examples)
    log_in_and_out(site)
    record_denials_and_limit_rates(site)

    disable, lower = page["Turn ACLs off"]
    site.restart_with(disable)
    assert site.first.ask("PUT", "/v1/kv/app/db").status_code == 403
    site.first.run(lower)
    assert site.first.ask("PUT", "/v1/kv/app/db").ok
    assert page.unread == []


def test_zookeeper_clients_come_to_need_a_password(site):
    page = Page("Authentication")
    users, settings = page["Users and passwords"]
    (require,) = page["Require authentication"]
    (digest,) = page["Superusers"]
    site.connect()
    site.on_each(users)
    site.reload_with(settings)
    site.disconnect()
    site.reload_with(require)
    for server in site.servers:
        with pytest.raises(ZooKeeperError) as refusal:
            Session(server.zookeeper).get("/")
        assert refusal.value.code == -124
    site.first.add_settings(Page("Audit")["Audit log"][0])
    site.first.run("systemctl restart roost")
    site.first.wait_until_ready()
    sasl_login(site.first, "kafka", "kafka-secret")
    eventually(lambda: "sasl:kafka" in site.first.run("cat /var/lib/roost/audit.json"), what="kafka has logged in")
    assert site.first.run(digest).strip() == make_digest_acl_credential("super", "PASSWORD")
    assert page.unread == []
