"""A directory of the real ZooKeeper is imported, served, exported and imported again."""

import shutil
import subprocess

import pytest
from harness.jute import Session
from harness.moving import ensemble, history
from harness.moving.recording import RECORDED

pytestmark = pytest.mark.roost_only
SOURCE = RECORDED / "3.9-ensemble"


@pytest.fixture
def serve(tmp_path):
    """Imports a directory, and starts a server on the result."""
    started = []

    def start(source, *flags, **options):
        place = tmp_path / f"roost{len(started)}"
        ensemble.command("import", "zookeeper", source, "--data-dir", place / "data", "--name", "n1", *flags)
        started.append(ensemble.roost(place, place / "data", **options))
        return started[-1].start()
    yield start
    for server in started:
        server.discard()


def resumes(server, session, password, last_zxid=0):
    return history.connect(server.zookeeper, session=session, password=password, last_zxid=last_zxid).id == session


def old_session():
    number, password = (SOURCE / "session.txt").read_text().split()
    return int(number), bytes.fromhex(password)


def test_clients_go_on_after_an_import_and_after_an_export(serve, tmp_path):
    server = serve(SOURCE)
    expected = {line.split()[0]: line for line in (SOURCE / "tree.txt").read_text().splitlines()}
    assert history.differences(expected, history.tree(server.zookeeper)) == []
    last_zxid = int(expected["/last"].split()[1])
    assert resumes(server, *old_session(), last_zxid)
    assert not resumes(server, old_session()[0], bytes(16))
    new = history.connect(server.zookeeper)
    assert new.create("/large/next-", flags=3) == "/large/next-0000000001"
    assert new.exists("/large").pzxid > last_zxid
    expected = history.tree(server.zookeeper)

    refused = subprocess.run([server.binary, "export", "zookeeper", tmp_path / "out", "--data-dir", server.data],
                             capture_output=True, text=True, check=False)
    assert (refused.returncode, "a server is running" in refused.stderr) == (4, True)
    assert not (tmp_path / "out").exists()
    server.kill()
    assert ensemble.command("export", "zookeeper", tmp_path / "out", "--data-dir", server.data)["lostSessions"] == 0
    again = serve(tmp_path / "out", "--force")
    assert history.differences(expected, history.tree(again.zookeeper)) == []
    assert resumes(again, new.id, new.password)


def test_the_files_of_a_running_server_need_force_except_in_a_dry_run(tmp_path):
    def attempt(*words):
        command = [ensemble.binary(), "import", "zookeeper", tmp_path / "old", "--data-dir", tmp_path / "new", *words]
        done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
        return done.returncode, "still running" in done.stderr

    shutil.copytree(SOURCE, tmp_path / "old")
    newest = max((tmp_path / "old/version-2").glob("log.*"))
    with newest.open("rb"):
        assert attempt("--dry-run") == (0, False)
    with newest.open("ab"):
        assert [attempt(), attempt("--dry-run"), attempt("--force")] == [(6, True), (0, True), (0, True)]


def test_an_export_counts_the_sessions_with_random_passwords(serve, tmp_path):
    server = serve(SOURCE, derived=False)
    Session(server.zookeeper, timeout=ensemble.SESSION_MILLISECONDS).create("/mine", flags=1)
    assert ensemble.command("export", "zookeeper", tmp_path / "out", "--address", server.http)["lostSessions"] == 1
    assert sorted(path.name for path in (tmp_path / "out").rglob("*")) == [
        "acceptedEpoch", "currentEpoch", "snapshot.300000000", "version-2"]
