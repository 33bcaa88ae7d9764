"""Clients with tokens. The cluster allows by default, and a restricted token may not touch SECRET_KEY."""

import time

from faults.clients.base import Client, Lost, World
from faults.records import Access

MANAGEMENT_TOKEN = "5a1f6f0e-7c57-4d0b-9c55-0d6f1b7e2a10"
ACL_ARGUMENTS = ["--acl-enabled=true", f"--acl-initial-management-token={MANAGEMENT_TOKEN}"]
SECRET_KEY = "published/secret"
RULES = f'key_prefix "{SECRET_KEY}" {{ policy = "deny" }}'
RESTRICTED = ["policy", "role", "expiring", "identity"]


class TokenOwner(Client):
    speaks_to_agents = True

    def __init__(self, world: World, number: int) -> None:
        super().__init__(world, number)
        self.links: dict[str, dict] = {}

    def issue(self, kind: str) -> dict:
        """Creates a restricted token."""
        self.token = MANAGEMENT_TOKEN
        if not self.links:
            name = self.value().replace(".", "-")
            self.put_json("/v1/acl/policy", {"Name": name, "Rules": RULES})
            policy = {"Policies": [{"Name": name}]}
            self.put_json("/v1/acl/role", {"Name": name} | policy)
            self.links = {"policy": policy, "role": {"Roles": [{"Name": name}]},
                          "expiring": policy | {"ExpirationTTL": "24h"},
                          "identity": policy | {"ServiceIdentities": [{"ServiceName": "web"}]}}
        return self.put_json("/v1/acl/token", self.links[kind])


class TokenUser(TokenOwner):
    """Uses a token at any server directly after its creation, and directly after its revocation."""

    kind = "token-user"
    slowness = 15

    def turn(self) -> None:
        kind = self.dice.choice(RESTRICTED)
        token = self.issue(kind)
        self.use(token, f"a new {kind} token", "open", is_allowed=True)
        self.use(token, f"a new {kind} token", f"{SECRET_KEY}-too", is_allowed=False)
        self.token = MANAGEMENT_TOKEN
        self.require("DELETE", f"/v1/acl/token/{token['AccessorID']}")
        self.use(token, f"a revoked {kind} token", "open", is_allowed=False)

    def use(self, token: dict, who: str, key: str, is_allowed: bool) -> None:
        self.move()
        self.token = token["SecretID"]
        method, query = self.dice.choice([("PUT", ""), ("GET", "?consistent")])
        status = self.send(method, f"/v1/kv/{key}{query}").status
        if status not in (200, 403, 404):
            raise Lost
        self.history.record(Access(f"{method} {key}{query} with {who}", self.place.name, is_allowed, status != 403,
                                   time.monotonic()))
