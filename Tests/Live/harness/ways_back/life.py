"""The random steps of users and programs. A step that the server refuses is part of life too."""

from harness import jute
from harness.ways_back.sight import FOLDERS, is_within, join, names_in
from harness.ways_back.site import PASSWORDS, Site, digest
from harness.ways_back.world import Cluster, Holder, Saved, World

KEYS = ("app/a/1", "app/a/2", "app/b/1", "app/b/2", "etc/1")
ZNODES = ("/app", "/app/db", "/app/db/password", "/app/queue", "/app/mode", "/etc", "/etc/hosts")
#: A key, an ephemeral znode, and a folder in which the first sequential znode holds the lock.
KEY_LOCKS, ZNODE_LOCK, QUEUE_LOCK = ("app/leader", "jobs/leader"), "/app/leader", "/etc/lock"
LOCKS = (*KEY_LOCKS, ZNODE_LOCK, QUEUE_LOCK)
EPHEMERAL, SEQUENTIAL = 1, 2
QUOTAS, QUOTA = "/zookeeper/quota", b"count=1000,bytes=-1"
MANAGEMENT = "00000000-0000-0000-0000-000000000001"
PERMISSIONS = {"r": jute.READ, "rw": jute.READ | jute.WRITE, "all": jute.ALL}
ORDERED_LISTS = ("alice:all", "alice:all bob:r", "alice:all anyone:r", "alice:all bob:rw anyone:r", "anyone:all")
OTHER_LISTS = ("bob:all", "alice-new:all", "bob:all anyone:r")


def random_list(world: World) -> tuple[str, list[bytes]]:
    text = world.random.choice(ORDERED_LISTS + (() if world.has_ordered_lists else OTHER_LISTS))
    return text, [jute.acl(PERMISSIONS[rights], *(("digest", digest(PASSWORDS[who])) if PASSWORDS[who] else
                                                  ("world", "anyone")))
                  for who, rights in (entry.split(":") for entry in text.split())]


def lasting(cluster: Cluster) -> list[str]:
    return [path for path, znode in cluster.sight.znodes.items() if not znode.stat.owner]


def put_key(world: World, cluster: Cluster) -> str:
    key, value = world.random.choice(KEYS), world.value()
    cluster.site.must("PUT", f"kv/{key}?flags={world.random.randrange(3)}", value)
    return f"put {key} = {value.decode()}"


def delete_keys(world: World, cluster: Cluster) -> str:
    what = world.random.choice([*KEYS, *(f"{folder}?recurse" for folder in FOLDERS)])
    cluster.site.must("DELETE", f"kv/{what}")
    return f"delete {what}"


def create_znode(world: World, cluster: Cluster) -> str | None:
    parents = lasting(cluster)
    missing = [path for path in ZNODES if path not in parents and (path.rpartition("/")[0] or "/") in parents]
    if not missing:
        return None
    path, value, (text, acls) = world.random.choice(missing), world.value(), random_list(world)
    cluster.site.create(path, value, acls)
    return f"create {path} = {value.decode()} [{text}]"


def create_sequential(world: World, cluster: Cluster) -> str | None:
    value, (text, acls) = world.value(), random_list(world)
    path = cluster.site.create("/app/queue/job-", value, acls, SEQUENTIAL)
    return path and f"create {path} = {value.decode()} [{text}]"


def set_data(world: World, cluster: Cluster) -> str:
    path, value = world.random.choice(lasting(cluster)), world.value()
    cluster.site.write("setData", jute.set_body(path, value))
    return f"set {path} = {value.decode()}"


def set_list(world: World, cluster: Cluster) -> str:
    path, (text, acls) = world.random.choice(list(cluster.sight.znodes)), random_list(world)
    cluster.site.write("setACL", jute.ustring(path) + jute.vector(acls) + jute.integer(-1))
    return f"setAcl {path} [{text}]"


def delete_znodes(world: World, cluster: Cluster) -> str | None:
    """Prefers a znode whose list was changed. Nobody deletes another's lock."""
    znodes = cluster.sight.znodes
    roots = [root for root in znodes if root != "/"
             and not any(znode.stat.owner for path, znode in znodes.items() if is_within(path, root))]
    if not roots:
        return None
    root, = world.random.choices(roots, [4 if znodes[root].stat.aversion else 1 for root in roots])
    doomed = sorted((path for path in znodes if is_within(path, root)), reverse=True)
    cluster.site.write("multi", jute.multi_body(*(jute.operation("delete", jute.delete_body(p)) for p in doomed)))
    return f"deleteall {root}"


def acquire(site: Site, lock: str, value: bytes) -> str | None:
    """Tries once, as a new client. Returns the session or znode by which it holds the lock."""
    if lock in KEY_LOCKS:
        session = site.new_session()
        return session if site.must("PUT", f"kv/{lock}?acquire={session}", value) else None
    site.create(lock.rpartition("/")[0])
    if lock == ZNODE_LOCK:
        return site.create(lock, value, flags=EPHEMERAL)
    site.create(lock)
    own = site.create(f"{lock}/c-", value, flags=EPHEMERAL | SEQUENTIAL)
    if own and own != join(lock, names_in(site.write("getChildren", jute.path_watch(lock)))[0]):
        site.delete(own)
        return None
    return own


def use_lock(world: World, cluster: Cluster, locks: tuple[str, ...]) -> str | None:
    """Takes a lock, or has its holder give it up; then a successor mostly follows."""
    lock, site, told = world.random.choice(locks), cluster.site, []
    for holder in [holder for holder in cluster.holders if holder.lock == lock]:
        if holder.cluster != site.data:
            return None
        cluster.holders.remove(holder)
        if lock in KEY_LOCKS:
            site.ask("PUT", f"kv/{lock}?release={holder.proof}", world.value())
        else:
            site.delete(holder.proof)
        told.append(f"release {lock}")
    if not told or world.chance(0.7):
        proof = acquire(site, lock, world.value())
        cluster.holders += [Holder(lock, proof, site.data)] if proof else []
        told.append(f"acquire {lock}: {proof}")
    return "; ".join(told)


def use_key_lock(world: World, cluster: Cluster) -> str | None:
    return use_lock(world, cluster, KEY_LOCKS)


def use_znode_lock(world: World, cluster: Cluster) -> str | None:
    return use_lock(world, cluster, (ZNODE_LOCK, QUEUE_LOCK))


def existing(world: World, cluster: Cluster, kind: str) -> list[str]:
    return [name for name in world.made if cluster.sight.objects.get(name) == kind]


def definition(world: World, cluster: Cluster, kind: str) -> dict:
    def links(names: list[str], most: int) -> list[dict]:
        return [{"ID": name} for name in world.random.sample(names, min(len(names), world.random.randint(1, most)))]

    name = f"{kind}-{world.random.randrange(6)}"
    if kind == "policy":
        rules = (f'key_prefix "{folder}" {{ policy = "{world.random.choice(["read", "write", "write", "deny"])}" }}'
                 for folder in world.random.sample(FOLDERS, 2))
        return {"Name": name, "Rules": " ".join(rules)}
    if kind == "query":
        token = world.random.choice([*(world.secrets[name] for name in existing(world, cluster, "token")), ""])
        return {"Name": name, "Service": {"Service": "db"}, "Token": token}
    policies = links(existing(world, cluster, "policy") + [MANAGEMENT] * world.chance(0.15), 2)
    if kind == "role":
        return {"Name": name, "Policies": policies}
    return {"Policies": policies, "Roles": links(existing(world, cluster, "role") * world.chance(0.5), 1)}


def route(kind: str) -> str:
    return "query" if kind == "query" else f"acl/{kind}"


def create_object(world: World, cluster: Cluster, kind: str | None = None) -> str | None:
    kind = kind or world.random.choice(["token", "token", "policy", "role", "query"])
    body = definition(world, cluster, kind)
    if kind == "token":
        body |= {"AccessorID": world.uuid(), "SecretID": world.uuid()}
        world.secrets[body["AccessorID"]] = body["SecretID"]
    status, made = cluster.site.ask("POST" if kind == "query" else "PUT", route(kind), body)
    if status != 200:
        return None
    world.made.append(made.get("AccessorID") or made["ID"])
    return f"create {kind} {world.made[-1]} {body}"


def change_object(world: World, cluster: Cluster) -> str | None:
    names = [name for name in world.made if name in cluster.sight.objects]
    if not names:
        return None
    name = world.random.choice(names)
    kind = cluster.sight.objects[name]
    body = definition(world, cluster, kind) if world.chance(0.6) else None
    status, _ = cluster.site.ask("PUT" if body else "DELETE", f"{route(kind)}/{name}", body)
    return None if status != 200 else f"update {kind} {name} {body}" if body else f"delete {kind} {name}"


#: Each step, the part of the sight that it changes, and its weight.
STEPS = ((put_key, "keys", 3), (delete_keys, "keys", 1), (use_key_lock, "keys", 4),
         (create_znode, "znodes", 4), (create_sequential, "znodes", 1), (set_data, "znodes", 2),
         (set_list, "znodes", 5), (delete_znodes, "znodes", 2), (use_znode_lock, "znodes", 2),
         (create_object, "access", 2), (change_object, "access", 5))


def live(world: World, cluster: Cluster, count: int) -> None:
    for step, part, _ in world.random.choices(STEPS, [row[2] for row in STEPS], k=count):
        with world.step(cluster, part):
            if text := step(world, cluster):
                world.tell(cluster, text)


def settle(world: World, cluster: Cluster) -> None:
    """Gives an empty cluster something to lose."""
    world.look(cluster)
    for step, part in [(put_key, "keys")] * 3 + [(create_znode, "znodes")] * 5:
        with world.step(cluster, part):
            world.tell(cluster, step(world, cluster))
    for kind in "policy", "role", "token", "token", "query":
        with world.step(cluster, "access"):
            world.tell(cluster, create_object(world, cluster, kind))


def save(world: World, cluster: Cluster) -> None:
    status, content = cluster.site.fetch("GET", "snapshot")
    assert status == 200, content
    saved = Saved(world.path("saved.snap"), cluster, cluster.sight, dict(cluster.decisions))
    saved.file.write_bytes(content)
    world.snapshots.append(saved)
    world.tell(cluster, f"snapshot save {saved.file.name}")


def set_quota(world: World, cluster: Cluster, path: str) -> None:
    """As ZooKeeper's `setquota` does."""
    folder = QUOTAS
    for name in path.split("/")[1:]:
        folder = join(folder, name)
        cluster.site.create(folder)
    cluster.site.create(f"{folder}/zookeeper_limits", QUOTA)
    cluster.site.create(f"{folder}/zookeeper_stats", b"count=0,bytes=0")
    world.tell(cluster, f"setquota {path}")


def has_quota(cluster: Cluster, path: str) -> bool:
    reply = cluster.site.write("getData", jute.path_watch(f"{QUOTAS}{path}/zookeeper_limits"))
    return not reply.err and jute.Reader(reply.body).buffer() == QUOTA


def draw_numbers(world: World, cluster: Cluster, paths: list[str]) -> dict[str, int]:
    """Takes the next sequence number of each znode, as a generator of IDs does: it deletes the child at once."""
    site = cluster.site
    with world.step(cluster, "znodes"):
        replies = site.batch("super", [("create", jute.create_body(join(p, "id-"), flags=SEQUENTIAL)) for p in paths])
        children = [jute.Reader(reply.body).ustring() for reply in replies]
        site.batch("super", [("delete", jute.delete_body(child)) for child in children])
    numbers = {path: int(child.rpartition("id-")[2]) for path, child in zip(paths, children, strict=True)}
    world.tell(cluster, f"draw sequence numbers: {numbers}")
    return numbers
