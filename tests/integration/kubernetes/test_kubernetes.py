"""Installs the chart with mutual TLS and the operator, then scales it and manages topics."""

import json
import sys
import tempfile
import unittest
from pathlib import Path

from control_plane import NAMESPACE, ControlPlane, get, kubectl, run
from kubelet import Kubelet, publish_names
from varve_server import wait_until

CHART = Path(__file__).parents[3] / "packaging/helm/varve"
RELEASE = "events"
DOMAIN = f"{RELEASE}-nodes.{NAMESPACE}.svc"
RECORDS = "".join(f"record {number}\n" for number in range(100))


def wait_for(condition, what):
    return wait_until(condition, what, timeout=300, pause=1)


def helm(*arguments, **options):
    return run("helm", "--namespace", NAMESPACE, *arguments, **options)


def condition_of(kind, name):
    """The Ready condition, if it describes the present specification."""
    resource = get(kind, name)
    conditions = resource.get("status", {}).get("conditions", [{}])
    is_current = conditions[0].get("observedGeneration") == resource["metadata"]["generation"]
    return conditions[0] if is_current else {}


def wait_reason(kind, name, reason):
    def found():
        condition = condition_of(kind, name)
        return condition.get("reason") == reason and condition

    return wait_for(found, f"{kind} {name} to be {reason}")


def apply_topic(name, reason="Ready", **spec):
    kubectl("apply", "-f", "-", text=json.dumps({
        "apiVersion": "varve.dev/v1alpha1", "kind": "VarveTopic", "metadata": {"name": name},
        "spec": {"cluster": RELEASE, **spec}}))
    return wait_reason("varvetopic", name, reason)


def scale(replicas, reason="Ready"):
    kubectl("scale", "varvecluster", RELEASE, f"--replicas={replicas}")
    return wait_reason("varvecluster", RELEASE, reason)


class Kubernetes(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.addClassCleanup(cls.print_logs)
        publish_names(cls.folder, RELEASE)
        control_plane = ControlPlane(cls.folder)
        cls.addClassCleanup(control_plane.stop)
        control_plane.start()
        for name in ("nodes", "clients"):
            cls.create_tls_secret(name)
        (cls.folder / "password").write_text("secret")
        kubectl("create", "secret", "generic", "admin", f"--from-file={cls.folder}/password")
        cls.stopped = {}
        cls.kubelet = Kubelet(control_plane, cls.note_stop)
        cls.addClassCleanup(cls.kubelet.stop)
        helm("install", RELEASE, CHART, "--set", "operator.enabled=true,minReadySeconds=0",
             "--set", "autoUpgrade=false", "--set",
             "secrets.clusterTls=nodes,secrets.clientTls=clients,secrets.adminPassword=admin",
             "--set", "operator.clientTls=clients,config.tls.client_certificates=required",
             "--set", "extraEnv[0].name=VARVE_TLS_AUTHORITY,extraEnv[0].value=/trust/ca.crt",
             "--set", "extraVolumes[0].name=trust,extraVolumes[0].secret.secretName=clients",
             "--set", "extraVolumeMounts[0].name=trust,extraVolumeMounts[0].mountPath=/trust")
        wait_reason("varvecluster", RELEASE, "Ready")

    @classmethod
    def print_logs(cls):
        for log in sorted(cls.folder.glob("pod-*.log")):
            print(f"--- {log.name}", *log.read_text().splitlines()[-12:], sep="\n", file=sys.stderr)

    @classmethod
    def create_tls_secret(cls, name):
        folder = cls.folder / name
        folder.mkdir()
        request = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt",
                   "ec_paramgen_curve:P-256", "-nodes"]
        run(*request, "-subj", f"/CN={name}", "-keyout", cls.folder / f"{name}.key", "-out",
            folder / "ca.crt")
        run(*request, "-subj", "/CN=varve", "-addext", f"subjectAltName=DNS:*.{DOMAIN}", "-CA",
            folder / "ca.crt", "-CAkey", cls.folder / f"{name}.key", "-keyout", folder / "tls.key",
            "-out", folder / "tls.crt")
        kubectl("create", "secret", "generic", name, f"--from-file={folder}")

    @classmethod
    def nodes(cls):
        folder = cls.folder / "nodes"
        addresses = ",".join(f"{RELEASE}-{number}.{DOMAIN}:7400" for number in range(3))
        listed = run("varve", "node", "list", addresses, "--json", "--certificate",
                     folder / "tls.crt", "--key", folder / "tls.key", "--authority",
                     folder / "ca.crt")
        return {row["address"].split(".")[0]: row
                for row in map(json.loads, listed.stdout.splitlines())}

    @classmethod
    def note_stop(cls, pod):
        cls.stopped[pod] = cls.nodes().get(pod)

    def client(self, *arguments, **options):
        return run("varve", *arguments, "--broker", f"{RELEASE}-1.{DOMAIN}:9092", "--tls-ca",
                   self.folder / "clients/ca.crt", "--user", "admin", "--password-file",
                   self.folder / "password", "--tls-cert", self.folder / "clients/tls.crt",
                   "--tls-key", self.folder / "clients/tls.key",
                   "--timeout", "60s", **options).stdout

    def describe(self, topic):
        return json.loads(self.client("topic", "describe", topic, "--json"))

    def assert_has_records(self, topic):
        self.assertCountEqual(self.client("consume", topic).splitlines(), RECORDS.splitlines())

    def test_the_chart_checks_its_values(self):
        helm("lint", "--strict", CHART, "--set", "insecure=true")
        for values, cause in [("replicas=3", "secrets."), ("insecure=true,replicas=2", "replicas"),
                              ("insecure=true,replcas=4", "replcas")]:
            refused = helm("template", "other", CHART, "--set", values, check=False)
            self.assertIn(cause, refused.stderr)
        for values in ("antiAffinity=preferred", "operator.enabled=true"):
            plain = helm("template", "other", CHART, "--set", "insecure=true," + values).stdout
            kubectl("apply", "--dry-run=server", "--validate=strict", "-f", "-", text=plain)
        wait_for(lambda: get("pdb", RELEASE)["status"]["disruptionsAllowed"] == 1, "the budget")

    def test_the_notes_warn_of_missing_racks(self):
        self.assertIn("topology.kubernetes.io/zone", helm("get", "notes", RELEASE).stdout)

    def hook_output(self, pod: str) -> str:
        log = self.folder / f"hook-{pod}.log"
        return log.read_text() if log.exists() else ""

    def test_a_rolling_update_waits_for_a_node_that_is_down_and_keeps_records(self) -> None:
        first, last = f"{RELEASE}-0", f"{RELEASE}-2"
        apply_topic("rolling", partitions=3)
        self.stopped.clear()
        self.kubelet.lost.add(first)
        self.addCleanup(self.kubelet.lost.clear)
        wait_for(lambda: first not in self.kubelet.running, "the first pod to end")
        wait_for(lambda: self.nodes()[first]["health"] == "down", "the first pod to be down")
        helm("upgrade", RELEASE, CHART, "--reuse-values", "--set", "config.log.level=info")
        # The StatefulSet does this itself before Kubernetes 1.37.
        kubectl("delete", "pod", last, "--wait=false")
        # That takes longer than the hook waits for a node that serves nothing.
        wait_for(lambda: self.stopped or self.hook_output(last).count("is needed") > 30, "refusals")
        self.assertEqual(self.stopped, {})
        self.client("produce", "rolling", text=RECORDS)

        self.kubelet.lost.clear()
        wait_for(lambda: len(self.stopped) == 3, "each pod to restart")
        wait_reason("varvecluster", RELEASE, "Ready")
        wait_for(lambda: get("statefulset", RELEASE)["status"].get("readyReplicas") == 3, "3 pods")
        for pod in self.stopped:
            self.assertIn("can be stopped", self.hook_output(pod))
        self.assert_has_records("rolling")

    def test_the_nodes_hold_an_upgrade(self) -> None:
        wait_for(lambda: all(node["auto_upgrade"] is False for node in self.nodes().values()),
                 "the nodes' versions")

    def test_scaling_decommissions_before_it_removes_a_pod(self):
        last = f"{RELEASE}-3"
        apply_topic("scaled", partitions=8)
        self.client("produce", "scaled", text=RECORDS)
        for _ in range(2):  # the second time, the pod finds its old volume
            scale(4)
            self.assertGreater(self.nodes()[last]["replicas"], 0)
            self.stopped.clear()
            scale(3)
            node = wait_for(lambda: self.stopped.get(last), "the pod to stop")
            self.assertEqual((node["state"], node["replicas"]), ("decommissioned", 0))
            self.assert_has_records("scaled")
        self.assertNotIn("deletionTimestamp", get("pvc", f"data-{last}")["metadata"])

        self.assertIn("use 3 to", scale(0, "Invalid")["message"])
        self.assertEqual(get("statefulset", RELEASE)["spec"]["replicas"], 3)
        scale(3)

    def test_topics_are_created_changed_and_deleted(self):
        apply_topic("orders", partitions=2, replicas=2, config={"retention.ms": "7d"})
        topic = self.describe("orders")
        self.assertEqual((len(topic["partitions"]), topic["replication_factor"], topic["configs"]),
                         (2, 2, {"retention.ms": "604800000"}))
        self.client("produce", "orders", text=RECORDS)
        kubectl("delete", "varvetopic", "orders")
        apply_topic("orders", config={"retention.ms": "7d"})  # takes it over, and names no count
        topic = self.describe("orders")
        self.assertEqual((len(topic["partitions"]), topic["replication_factor"]), (2, 2))
        apply_topic("orders", partitions=3, replicas=3, config={"write.quorum": 3})
        wait_for(lambda: self.describe("orders")["replication_factor"] == 3, "a third replica")
        topic = self.describe("orders")
        self.assertEqual((len(topic["partitions"]), topic["configs"]), (3, {"write.quorum": "3"}))

        kubectl("delete", "varvetopic", "orders")
        self.assert_has_records("orders")
        apply_topic("orders", partitions=3, deletionPolicy="Delete")
        kubectl("delete", "varvetopic", "orders")
        # The node that answers may apply the deletion after the one that confirmed it.
        wait_for(lambda: "orders" not in self.client("topic", "list"), "the topic to go")

    def test_invalid_topics_get_a_condition_and_delete_nothing(self):
        valid = {"partitions": 2, "deletionPolicy": "Delete"}
        apply_topic("kept", **valid)
        self.client("produce", "kept", text=RECORDS)
        apply_topic("twin", "Conflict", topicName="kept", **valid)
        kubectl("delete", "varvetopic", "twin")
        apply_topic("lost", "ClusterNotFound", cluster="other")
        apply_topic("flag", "Invalid", topicName="--help")
        brief = {"retention.ms": 1}
        for change, reason, cause in [
                ({"partitions": 1, "config": brief}, "Invalid", "cannot be removed"),
                ({"replicas": 9, "config": brief}, "Invalid", "spec.replicas"),
                ({"config": {**brief, "no.such.key": 1}}, "Failed", "no.such.key"),
                ({"topicName": "renamed"}, "Invalid", "cannot be changed")]:
            condition = apply_topic("kept", reason, **{**valid, **change})
            self.assertEqual(condition["status"], "False")
            self.assertIn(cause, condition["message"])
        kubectl("delete", "varvetopic", "kept", "lost", "flag")
        self.assertEqual(self.describe("kept")["configs"], {})
        self.assert_has_records("kept")


if __name__ == "__main__":
    unittest.main()
