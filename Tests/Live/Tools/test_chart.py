"""The package's Helm chart, before Helm and a real API server. test_pods.py runs the pods that it describes."""

import json
import subprocess

import pytest
import yaml

from harness.servers import SHARE, Server, free_port
from harness.waiting import eventually
from harness.common.chart import CHART, program
from harness.common.chart import helm as helm  # for pytest

pytestmark = pytest.mark.roost_only

PACKAGES = "etcd kubernetes-server kubernetes-client"
REQUIRED, PREFERRED = (f"{kind}DuringSchedulingIgnoredDuringExecution" for kind in ("required", "preferred"))
OWN_PODS = {"labelSelector": {"matchLabels": {"app": "zk"}}}
AWAY = {"topologyKey": "row", "labelSelector": {"matchLabels": {"app": "kafka"}}}
RACKS = {"topologyKey": "rack", "maxSkew": 2, "whenUnsatisfiable": "DoNotSchedule"}
EVERY_VALUE = {
    "image": "registry.example.com/roost:1", "imagePullSecrets": [{"name": "registry"}], "replicas": 5,
    "production": True, "tlsSecrets": True, "peerKeySecret": "123", "offsiteSecret": "456",
    "storageSize": "1Ti", "storageClassName": "fast", "onePodPerMachine": False,
    "safeStopSeconds": 7, "args": ['--log-level=a: "b"'], "env": [{"name": "ROOST_DATACENTER", "value": "1"}],
    "volumes": [{"name": "tls", "secret": {"secretName": "tls"}}],
    "volumeMounts": [{"name": "tls", "mountPath": "/tls"}], "resources": {"limits": {"memory": "2Gi"}},
    "podAnnotations": {"example.com/scrape": "true"}, "nodeSelector": {"disk": "fast"},
    "name": "other", "podLabels": {"team": "a", "app": "b"}, "priorityClassName": "system-cluster-critical",
    "podSecurityContext": {"runAsUser": None, "runAsGroup": None, "fsGroup": None},
    "tolerations": [{"key": "reserved", "operator": "Exists"}], "drainSeconds": 11,
    "affinity": {
        "nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [{"matchExpressions": [{"key": "a", "operator": "Exists"}]}]}},
        "podAntiAffinity": {REQUIRED: [AWAY], PREFERRED: [{"weight": 50, "podAffinityTerm": AWAY}]}},
    "topologySpreadConstraints": [RACKS, RACKS | AWAY],
}


def objects(text):
    return {(one["kind"], one["metadata"]["name"]): one for one in yaml.safe_load_all(text) if one}


def test_the_manifest_for_kubectl_is_the_chart_with_its_defaults(helm):
    rendered = helm("template", "roost", CHART, values={"image": "registry.example.com/roost"}).stdout
    assert objects(rendered) == objects((SHARE / "kubernetes.yaml").read_text())


def test_every_value_changes_the_objects(helm):
    assert EVERY_VALUE.keys() == yaml.safe_load((CHART / "values.yaml").read_text()).keys()
    helm("lint", "--strict", CHART, values=EVERY_VALUE)
    plain = objects(helm("template", "zk", CHART, values={"image": "x"}).stdout)
    for name, value in EVERY_VALUE.items():
        if name != "tlsSecrets":
            assert objects(helm("template", "zk", CHART, values={"image": "x", name: value}).stdout) != plain, name


def pod(helm, **values):
    rendered = helm("template", "zk", CHART, values={"image": "x", **values}).stdout
    return objects(rendered)["StatefulSet", "zk"]["spec"]["template"]["spec"]


def test_each_pod_takes_its_certificate_from_a_tls_secret(helm):
    spec = pod(helm, production=True, tlsSecrets=True)
    sources = [source["secret"] for source in spec["volumes"][0]["projected"]["sources"]]
    files = {f"/run/production/{item['path']}": (one["name"], item["key"]) for one in sources for item in one["items"]}
    flags = dict(word.replace("$(POD_NAME)", "zk-1").split("=", 1) for word in spec["containers"][0]["args"])
    assert [files[flags[f"--tls-{name}"]] for name in ("cert", "key", "ca", "peer-ca")] == [
        ("zk-1-tls", "tls.crt"), ("zk-1-tls", "tls.key"), ("zk-1", "program-ca.pem"), ("zk-1", "roost-ca.pem")]


@pytest.mark.parametrize("production", [False, True])
def test_the_container_that_copies_backups_is_confined_and_cannot_make_its_pod_unready(helm, production):
    server, copier = pod(helm, production=production, offsiteSecret="456")["containers"]
    assert server["args"].count("--backup-directory=/var/lib/roost/backups") == 1
    assert (copier["image"], copier["securityContext"]) == (server["image"], server["securityContext"])
    assert copier["volumeMounts"] == server["volumeMounts"][:1]
    assert copier["envFrom"] == [{"secretRef": {"name": "456", "optional": True}}] and "envFrom" not in server
    assert not copier.keys() & {"readinessProbe", "startupProbe"}
    assert copier["livenessProbe"]["failureThreshold"] == 2**31 - 1


def test_pods_prefer_different_zones_unless_told_otherwise(helm):
    zones = {"topologyKey": "topology.kubernetes.io/zone", "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}
    assert pod(helm)["topologySpreadConstraints"] == [zones | OWN_PODS]
    own = pod(helm, topologySpreadConstraints=[RACKS, RACKS | AWAY])
    assert own["topologySpreadConstraints"] == [RACKS | OWN_PODS, RACKS | AWAY]
    assert "topologySpreadConstraints" not in pod(helm, topologySpreadConstraints=[])


def test_an_affinity_is_added_to_that_of_one_pod_per_machine(helm):
    apart = {"topologyKey": "kubernetes.io/hostname"} | OWN_PODS
    given = EVERY_VALUE["affinity"]
    for is_strict, kind, term in [(True, REQUIRED, apart), (False, PREFERRED, {"weight": 1, "podAffinityTerm": apart})]:
        terms = given["podAntiAffinity"] | {kind: [*given["podAntiAffinity"][kind], term]}
        assert pod(helm, affinity=given, onePodPerMachine=is_strict)["affinity"] == given | {"podAntiAffinity": terms}


def test_values_of_a_release_that_lacks_the_optional_ones_still_render(helm):
    """As after `helm upgrade --reuse-values`, which does not read the chart's defaults."""
    spec = pod(helm, affinity=None, topologySpreadConstraints=None, drainSeconds=None)
    assert spec["affinity"] == pod(helm)["affinity"]


@pytest.mark.parametrize("values, steps, seconds_max", [
    ({}, ["sleep 5", "roost raft"], 65), ({"drainSeconds": 40, "safeStopSeconds": 7}, ["sleep 40", "roost raft"], 47),
    ({"safeStopSeconds": 0}, ["sleep 5"], 5), ({"drainSeconds": 0, "safeStopSeconds": 0}, [], 0),
    ({"replicas": 1}, [], 0)])
def test_a_pod_waits_for_proxies_then_for_the_quorum_and_has_time_left(helm, tmp_path, values, steps, seconds_max):
    for name in ("sleep", "roost"):
        (tmp_path / name).write_text(f"#!/bin/sh\necho {name} $1\n")
        (tmp_path / name).chmod(0o755)
    spec = pod(helm, **values)
    lifecycle = spec["containers"][0].get("lifecycle")
    hook = lifecycle["preStop"]["exec"]["command"] if lifecycle else ["true"]
    said = subprocess.check_output(hook, env={"PATH": f"{tmp_path}:/usr/bin:/bin"}, text=True)
    assert said.splitlines() == steps
    assert not lifecycle or hook[1] == str(seconds_max)
    assert spec["terminationGracePeriodSeconds"] == seconds_max + 30


@pytest.mark.parametrize("values, message", [
    ({"image": "x", "affinity": {"nodeAfinity": {}}}, "nodeAfinity"),
    ({"image": "x", "topologySpreadConstraints": [{"topologyKey": "rack"}]}, "maxSkew"),
    ({}, "--set image="), ({"image": "x", "replicas": 2}, "replicas"),
    ({"image": "x", "replicaCount": 5}, "replicaCount"), ({"image": "x", "name": "1zk"}, "--set name=")])
def test_a_wrong_value_is_refused_by_name(helm, values, message):
    assert message in helm("template", "roost", CHART, values=values, code=1).stderr


class ControlPlane(Server):
    """etcd or the API server."""

    def __init__(self, directory, name, arguments):
        super().__init__(directory / name)
        self.kind, self.arguments = name, arguments

    def command(self):
        return [program("kubernetes", self.kind, PACKAGES), *self.arguments]


@pytest.fixture
def kubeconfig(tmp_path):
    """Of an API server without nodes."""
    store, peers, api = (f"127.0.0.1:{free_port()}" for _ in range(3))
    key, tokens, file = tmp_path / "accounts.key", tmp_path / "tokens.csv", tmp_path / "kubeconfig"
    subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
    tokens.write_text("secret,admin,1,system:masters\n")
    file.write_text(json.dumps({
        "clusters": [{"name": "a", "cluster": {"server": f"https://{api}", "insecure-skip-tls-verify": True}}],
        "users": [{"name": "a", "user": {"token": "secret"}}], "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}]}))
    strict = tmp_path / "admission.json"
    strict.write_text(json.dumps({
        "apiVersion": "apiserver.config.k8s.io/v1", "kind": "AdmissionConfiguration",
        "plugins": [{"name": "PodSecurity", "configuration": {
            "apiVersion": "pod-security.admission.config.k8s.io/v1", "kind": "PodSecurityConfiguration",
            "defaults": {"warn": "restricted"}}}]}))
    servers = [
        ControlPlane(tmp_path, "etcd", [
            f"--data-dir={tmp_path}/etcd/data", f"--listen-client-urls=http://{store}",
            f"--advertise-client-urls=http://{store}", f"--listen-peer-urls=http://{peers}"]),
        ControlPlane(tmp_path, "kube-apiserver", [
            f"--etcd-servers=http://{store}", f"--cert-dir={tmp_path}", "--bind-address=127.0.0.1",
            f"--secure-port={api.split(':')[1]}", "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none",
            "--service-cluster-ip-range=10.96.0.0/24", f"--token-auth-file={tokens}",
            f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}",
            f"--service-account-issuer=https://{api}", f"--admission-control-config-file={strict}"])]
    probe = ["curl", "-fsk", "-H", "Authorization: Bearer secret", f"https://{api}/readyz"]
    try:
        for server in servers:
            server.spawn()
        eventually(lambda: subprocess.run(probe, capture_output=True, check=False).returncode == 0, 120, "it is ready")
        yield file
    finally:
        for server in servers:
            print(server.log()[-2000:])
            server.discard()


def test_an_api_server_accepts_the_chart_and_its_upgrade_without_a_warning(helm, kubeconfig):
    def install(name, values, *flags, code=0):
        return helm("upgrade", "--install", name, CHART, f"--kubeconfig={kubeconfig}", *flags, values=values,
                    code=code).stderr

    assert "arning" not in install("roost", {"image": "x"})
    assert "arning" not in install("roost", {"image": "y", "replicas": 5})
    assert "has 5 servers" in install("roost", {"image": "z"}, code=1)
    kubectl = program("kubernetes", "kubectl", PACKAGES)
    subprocess.run([kubectl, f"--kubeconfig={kubeconfig}", f"--cache-dir={kubeconfig.parent}/cache", "scale",
                    "statefulset", "roost", "--replicas=3"], check=True)
    install("roost", {"image": "z"})
    install("roost", {"image": "z", "replicas": 5}, "--force-conflicts")
    assert "arning" not in install("single", {"image": "x", "replicas": 1})
    assert "arning" not in install("full", EVERY_VALUE)
    host = {"image": "x", "volumes": [{"name": "host", "hostPath": {"path": "/"}}]}
    assert "PodSecurity" in install("loose", host), "the server's warnings do not show"
