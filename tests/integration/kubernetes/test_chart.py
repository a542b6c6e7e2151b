"""What the chart renders. It binds fixed ports on all addresses, so it needs a private network."""

import os
import socket
import subprocess
import tempfile
import unittest
from pathlib import Path

import yaml
from control_plane import run
from varve_server import wait_until

CHART = Path(__file__).parents[3] / "packaging/helm/varve"


def template(values, **options):
    return run("helm", "template", "events", CHART, "--values", "-",
               text=yaml.safe_dump({"insecure": True, **values}), **options)


def render(**values):
    return {one["kind"]: one for one in yaml.safe_load_all(template(values).stdout) if one}


def pod_of(resources):
    return resources["StatefulSet"]["spec"]["template"]["spec"]


def accepts(host, port):
    try:
        socket.create_connection((host, port)).close()
    except ConnectionRefusedError:
        return False
    return True


class Chart(unittest.TestCase):
    def test_brokers_have_their_own_account(self):
        role = {"eks.amazonaws.com/role-arn": "role"}
        resources = render(serviceAccount={"annotations": role})
        account = resources["ServiceAccount"]["metadata"]
        self.assertEqual((account["name"], account["annotations"]), ("events", role))
        self.assertEqual(pod_of(resources)["serviceAccountName"], "events")

    def test_an_existing_account_is_used(self):
        for value, name in [({"create": False, "name": "mine"}, "mine"), (None, "default")]:
            resources = render(serviceAccount=value)
            self.assertNotIn("ServiceAccount", resources)
            self.assertEqual(pod_of(resources)["serviceAccountName"], name)

    def test_the_token_is_mounted_only_on_request(self) -> None:
        for account, is_mounted in [({}, False), (None, False), ({"mountToken": True}, True)]:
            self.assertIs(pod_of(render(serviceAccount=account))["automountServiceAccountToken"],
                          is_mounted)

    def test_values_that_an_earlier_chart_lacked_have_their_defaults(self) -> None:
        self.assertEqual(pod_of(render(stopWaitSeconds=None, autoUpgrade=None)), pod_of(render()))
        self.assertNotIn("AUTO_UPGRADE", template({}).stdout)  # release 0.3 refuses it

    def test_the_hook_gives_up_only_at_its_bounds(self) -> None:
        """Scripts stand in for the clock, for DNS, and for a cluster that always refuses."""
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        scripts = {"varve": '[ "$2" = list ] && echo "$ANSWER"', "date": 'cat "$CLOCK"',
                   "sleep": 'now=$(cat "$CLOCK"); echo $((now + 10)) >"$CLOCK"',
                   "getent": 'echo "$NAMES" | grep -qx "$2"'}
        for name, script in scripts.items():
            (folder / name).write_text(f"#!/bin/sh\n{script}\n")
            (folder / name).chmod(0o700)
        pod = pod_of(render(stopWaitSeconds=200))
        self.assertEqual(pod["terminationGracePeriodSeconds"], 260)
        clock = folder / "clock"
        names = "kubernetes.default.svc\npod"
        for answer, known, waited in [
                ('{"address":"pod:1","health":"up"}\n{"health":"no-majority"}', names, 200),
                ("cannot connect", names, 200), ("cannot resolve", "", 200),
                ("cannot resolve", "kubernetes.default.svc", 30),
                ('{"address":"pod:1","health":"no-majority"}', names, 30),
                ("pod:1 is not ready: it waits", names, 30)]:
            clock.write_text("0")
            subprocess.run(pod["containers"][0]["lifecycle"]["preStop"]["exec"]["command"], env={
                "PATH": f"{folder}:{os.environ['PATH']}", "CLOCK": str(clock), "ANSWER": answer,
                "NAMES": known, "VARVE_CLUSTER_ADVERTISE": "pod:1"})
            self.assertEqual(int(clock.read_text()), waited, (answer, known))

    def test_mutual_tls_needs_a_certificate_for_the_operator(self):
        for config in ({"tls": {"client_certificates": "required"}},
                       {"tls.client_certificates": "required"}):
            refused = template({"config": config, "operator": {"enabled": True}}, check=False)
            self.assertIn("operator.clientTls", refused.stderr)
            self.assertIn("Deployment",
                          render(config=config, operator={"enabled": True, "clientTls": "mine"}))

    def test_a_pod_listens_on_the_families_of_its_addresses(self):
        container = pod_of(render())["containers"][0]
        self.assertIn({"name": "POD_IPS",
                       "valueFrom": {"fieldRef": {"fieldPath": "status.podIPs"}}}, container["env"])
        for addresses in ("127.0.0.1", "::1", "127.0.0.1,::1"):
            with self.subTest(addresses):
                self.start(container, addresses)
                for port in (one["containerPort"] for one in container["ports"]):
                    for host in addresses.split(","):
                        wait_until(lambda: accepts(host, port), f"port {port} of {host}")
                    self.assertEqual(accepts("::1", port), "::1" in addresses)
            self.doCleanups()

    def start(self, container, addresses):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        environment = {one["name"]: one.get("value", "").replace("$(POD_NAME)", "events-0")
                       for one in container["env"]}
        environment.update(PATH=os.environ["PATH"], POD_NAME="events-0", POD_IPS=addresses,
                           VARVE_CONFIG="", VARVE_LOG_LEVEL="error")
        command = [word.replace("/var/lib/varve", folder) for word in container["command"]]
        self.addCleanup(self.enterContext(subprocess.Popen(command, env=environment)).kill)
