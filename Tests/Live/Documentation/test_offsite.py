"""The commands of Offsite.md and of the chart, with restic and SeaweedFS as the S3 server.

The paths that they name are moved into the test's folder. Neither systemd nor a kubelet runs.
"""

import json
import re
import secrets
import shlex
from pathlib import Path

import pytest
import yaml

from harness.common.chart import CHART, helm, program  # noqa: F401
from harness.servers import SHARE
from harness.shell_examples import blocks, open_shell, section

pytestmark = [pytest.mark.roost_only, pytest.mark.long]

PACKAGES = "seaweedfs restic"
S3 = "http://127.0.0.1:8333"
PLAIN = "text-that-the-bucket-must-not-show"
BACKUPS = "var/backups/roost"


def part(heading: str) -> str:
    return section("Offsite.md", heading)


class Site:
    """A bucket with a repository, and servers that are named n1, n2 and so on."""

    def __init__(self, shell):
        self.shell, self.folder, self.run = shell, shell.folder, shell.run
        self.password, self.key = secrets.token_hex(32), secrets.token_hex(20)
        for name in ("weed", "restic"):
            (self.folder / "bin" / name).symlink_to(program("s3", name, PACKAGES))
        (self.folder / "s3.json").write_text(json.dumps({"identities": [
            {"name": "test", "credentials": [{"accessKey": "test", "secretKey": self.key}], "actions": ["Admin"]}]}))
        (settings,) = blocks(part("Prepare the bucket"), "ini")
        for example, real in {"https://s3.example.com/BUCKET": f"{S3}/bucket", "=PASSWORD": f"={self.password}",
                              "=KEY_ID": "=test", "=SECRET_KEY": f"={self.key}"}.items():
            settings = settings.replace(example, real)
        (self.folder / "offsite.env").write_text(settings)
        self.run("mkdir -p s3 var/backups var/lib var/tmp; weed server -dir=s3 -ip=127.0.0.1 -master.telemetry=false "
                 "-volume.max=20 -volume.minFreeSpace=0 -master.volumeSizeLimitMB=64 -filer.localSocket=filer.sock "
                 "-s3 -s3.localSocket=s3.sock -s3.config=s3.json >weed.log 2>&1 &")
        self.curl = f"curl -sf --aws-sigv4 aws:amz:us-east-1:s3 -u test:{self.key}"
        shell.wait_for(f"{self.curl} -X PUT {S3}/bucket")
        self.follow("Prepare the bucket")
        (self.copy,) = re.findall(r"^ExecStart=(.*)", self.moved(part("Copy from machines")), re.MULTILINE)

    def moved(self, text: str) -> str:
        return text.replace("/var/", f"{self.folder}/var/").replace("/usr/share/roost", str(SHARE))

    def follow(self, heading: str) -> None:
        (commands,) = blocks(self.moved(part(heading)).replace("```\nset -a", "```sh\nset -a"), "sh")
        for command in commands.splitlines():
            self.run(command)

    def start(self, name: str, data: str, backups: str, count: int = 1) -> None:
        n = int(re.search(r"\d", name)[0]) % 4
        ports = f"--http-port={8500 + n} --zookeeper-port={2181 + n} --dns-port={8600 + n} --peer-port={8300 + n}"
        peers = "" if count == 1 else f"--bootstrap-expect={count} " + " ".join(
            f"--retry-join=127.0.0.1:{8301 + other}" for other in range(count))
        self.run(f"roost server --name={name} --data-dir={data} --backup-directory={backups} {ports} {peers} "
                 f'>>{name}.log 2>&1 & servers="$servers $!"; export ROOST_HTTP_ADDR=127.0.0.1:{8500 + n}')

    def put(self, key: str, *directories: str) -> None:
        """After each server's first snapshot, so that only the backup log has it."""
        for directory in directories:
            self.shell.wait_for(f"ls {directory}/*.snap")
        self.shell.wait_for(f"roost kv put {key} {PLAIN}")
        for directory in directories:
            self.shell.wait_for(f"roost-log state {directory} --key {key} | grep {PLAIN}")

    def lose_everything(self) -> None:
        self.run("kill -9 $servers; wait $servers; servers=; rm -rf var/*/* .cache")

    def failure(self, command: str) -> str:
        return self.run(f"! {command}")

    def objects(self) -> set[str]:
        names = re.findall("<Key>(.*?)</Key>", self.run(f"{self.curl} {S3}/bucket"))
        return {name for name in names if "/locks/" not in name}

    def copies(self) -> dict[str, str]:
        return {one["id"]: one["hostname"] for one in json.loads(self.run("restic snapshots --json"))}


@pytest.fixture
def site(tmp_path):
    with open_shell(tmp_path, isolated=True, AWS_EC2_METADATA_DISABLED="true") as shell:
        yield Site(shell)


def test_three_servers_copy_at_once_and_a_new_cluster_comes_from_the_bucket_alone(site):
    directories = {f"n{n}": f"{BACKUPS}{n}" for n in (1, 2, 3)}
    for name, directory in directories.items():
        site.start(name, f"var/lib/{name}", directory, 3)
    site.put("first", *directories.values())
    site.run(f"roost znode create /node {PLAIN}")
    site.run(f"for folder in {BACKUPS}1 {BACKUPS}1/*.log; do echo half >$folder/.unfinished; done")
    together = "printf '%s\\n' 1 2 3 | xargs -P3 -I@ " + site.copy + "@"
    said = site.run(together)
    # Now each also deletes, which locks the others out.
    said += site.run(f"touch -d '2 days ago' {BACKUPS}?/offsite-id; {together}")
    site.put("last", directories["n2"])
    said += site.run(f"{site.copy}2")
    assert len(site.copies()) == 7 and len(set(site.copies().values())) == 3
    assert site.password not in said and site.key not in said

    names = site.objects()
    site.run(f"{site.curl} " + " ".join(f"{S3}/bucket/{name}" for name in names) + " >objects")
    stored = (site.folder / "objects").read_bytes() + " ".join(names).encode()
    assert len(stored) > 10_000
    assert not [text for text in (PLAIN, ".snap", ".rlog", site.password) if text.encode() in stored]

    site.lose_everything()
    site.run("unset ${!RESTIC_*} AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY")
    site.follow("Restore from the bucket")
    assert site.run("find var/tmp/fetched -name '.*' -o -name offsite-id") == ""
    site.run("for copy in var/tmp/fetched/*; do roost snapshot verify $copy || exit; done")
    for name, directory in directories.items():
        site.start(name, "var/lib/roost" if name == "n1" else f"var/lib/{name}", directory, 3)
    site.shell.wait_for("roost kv put new 1")
    for read in ("kv get first", "kv get last", "znode get /node"):
        assert site.run(f"roost {read}").strip() == PLAIN


def test_only_the_same_cluster_on_the_same_volume_displaces_a_copy(site):
    def copy_and_delete():
        site.run(f"{site.copy} && touch -d '2 days ago' {BACKUPS}/offsite-id && {site.copy}")

    site.start("n1", "var/lib/roost", BACKUPS)
    site.put("old", BACKUPS)
    site.run(site.copy)
    (series,) = site.copies().values()
    site.run(f"(cd {BACKUPS}; for day in 2020-01-{{01..31}}; do "
             f'restic -q backup --host {series} --time "$day 12:00:00" --exclude offsite-id . || exit; done)')
    good, objects = site.copies(), site.objects()

    site.run(f"kill $servers; wait $servers; servers=; mv {BACKUPS} former")
    assert "nothing was copied" in site.failure(site.copy)
    site.run(f"mkdir {BACKUPS}")
    assert "no complete snapshot" in site.failure(site.copy)
    site.run(f"head -c 2000 former/*.snap >{BACKUPS}/n1-20270101T000000Z-9.snap")
    assert "no complete snapshot" in site.failure(site.copy)
    assert site.objects() == objects

    # The same cluster on a new volume.
    site.run(f"rm {BACKUPS}/*")
    site.start("n1", "var/lib/roost", BACKUPS)
    site.put("same", BACKUPS)
    copy_and_delete()
    # A restored cluster, on a volume that has kept its name.
    site.lose_everything()
    site.follow("Restore from the bucket")
    site.run(f"mkdir {BACKUPS}; cp former/offsite-id {BACKUPS}")
    site.start("n1", "var/lib/roost", BACKUPS)
    site.put("other", BACKUPS)
    copy_and_delete()
    assert good.items() < site.copies().items() and len(set(site.copies().values())) == 3

    site.run(f"{SHARE}/offsite fetch all")
    assert "--cluster" in site.failure("roost snapshot restore all --data-dir chosen")
    site.run(f"roost snapshot restore all --data-dir chosen --cluster {series.rsplit('-', 1)[1]}")
    assert PLAIN in site.run("roost-log state chosen --key same")

    site.run(f"kill $servers; wait $servers; rm -r {BACKUPS}; mv former {BACKUPS}")
    copy_and_delete()
    # Today and 29 earlier days stay.
    assert len(good.keys() - site.copies().keys()) == 2
    site.run("restic check --read-data")


def test_the_chart_s_container_shows_failures_and_outlives_them_and_the_manual_s_pod_restores(site, helm):  # noqa: F811
    rendered = helm("template", "roost", CHART, values={"image": "x", "offsiteSecret": "roost-offsite"}).stdout
    (servers,) = [one["spec"] for one in yaml.safe_load_all(rendered) if one["kind"] == "StatefulSet"]
    claim, restorer = yaml.safe_load_all(*blocks(part("Restore on Kubernetes"), "yaml"))
    assert claim["spec"] == servers["volumeClaimTemplates"][0]["spec"]
    assert restorer["spec"]["securityContext"].items() <= servers["template"]["spec"]["securityContext"].items()
    server, copier = servers["template"]["spec"]["containers"]
    flags = dict(site.moved(word).split("=") for word in server["args"])
    data, backups = flags["--data-dir"], flags["--backup-directory"]

    def command(container):
        variables = [f"{one['name']}={one['value']}" for one in container.get("env", [])]
        return site.moved(shlex.join(["env", *variables, *container["command"]]))

    def one_round(variables, sign):
        site.run(f": >copier.log; {variables} {command(copier)} >copier.log 2>&1 & copier=$!")
        site.shell.wait_for(f"grep '{sign}' copier.log && pgrep -P $copier -x sleep")
        site.run("kill $copier; wait $copier || true")

    probe = command(copier["livenessProbe"]["exec"])
    Path(data).parent.mkdir()
    site.start("roost-0", data, backups)
    site.put("key", backups)
    for wrong in ("RESTIC_REPOSITORY=", "RESTIC_PASSWORD=wrong"):
        one_round(wrong, "cannot open the repository")
        assert "no copy" in site.failure(probe)
    one_round("", "offsite: copied")
    site.run(f"{probe} && touch -d '21 minutes ago' var/tmp/copied && ! {probe}")

    site.lose_everything()
    Path(data).parent.mkdir()
    site.run(command(*restorer["spec"]["containers"]))
    site.start("roost-0", data, backups)
    site.shell.wait_for(f"roost kv get key | grep {PLAIN}")
