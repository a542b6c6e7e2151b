"""Gives each step of the production guide to one bash session, and checks what it has achieved."""

import re
import ssl
import subprocess
import tempfile
import unittest
from pathlib import Path

from machines import ROOT, Machines
from varve_cluster import json_lines
from varve_server import wait_until

GUIDE = (ROOT / "docs/operations/production.md").read_text()
TLS = (ROOT / "docs/operations/security.md").read_text().split("### Create certificates\n")[1]
CERTIFICATE_FUNCTIONS = re.findall(r"```sh\n(.*?)```", TLS, re.S)[0]
NODES = [f"db{number}.example.com" for number in range(1, 5)]


class Guide(unittest.TestCase):
    def setUp(self):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.machines = Machines(folder, sorted(set(re.findall(r"\w+\.example\.com", GUIDE))))
        self.addCleanup(self.machines.close)
        self.home = folder / "home"
        self.home.mkdir()
        self.bash = self.enterContext(subprocess.Popen(
            ["bash", "-euo", "pipefail"], stdin=subprocess.PIPE, text=True, bufsize=1,
            cwd=self.home, env=self.machines.environment))
        self.addCleanup(self.bash.kill)

    def enter(self, commands):
        """Returns the standard output."""
        output, errors, done = (self.home / name for name in (".output", ".errors", ".done"))
        self.bash.stdin.write(f"{{\n{commands}\n}} </dev/null >{output} 2>{errors}; : >{done}\n")

        def has_finished():
            self.machines.assert_no_failed_service()
            if self.bash.poll() is not None:
                self.fail(f"a command failed:\n{commands}\n{errors.read_text()}")
            return done.exists()

        wait_until(has_finished, commands, timeout=300, pause=0.1)
        done.unlink()
        return output.read_text()

    def test_every_step(self):
        checks = {"Start the nodes": self.check_nodes, "Add an application": self.check_application,
                  "Monitor": self.check_metrics, "Back up": self.check_backup,
                  "Renew the certificates": self.check_certificates,
                  "Restart or upgrade": self.check_restart,
                  "Replace a lost node": self.check_replacement,
                  "Rehearse a restore": self.check_restore}
        try:
            for step in re.split(r"^## \d+\. ", GUIDE, flags=re.M)[1:]:
                title = step.splitlines()[0]
                print("==", title)
                if title == "Create the certificates":
                    self.enter(CERTIFICATE_FUNCTIONS)
                if title == "Replace a lost node":
                    self.lose(NODES[-1])
                self.output = self.enter("".join(re.findall(r"```sh\n(.*?)```", step, re.S)))
                if title in checks:
                    with self.subTest(title):
                        checks.pop(title)()
        except Exception:
            for host, log in self.machines.logs().items():
                notable = re.findall(r".*\"(?:warn|error|waiting)\".*|^[^{].*", log, re.M)
                print(f"--- {host}", *notable[-10:], sep="\n")
            raise
        self.assertEqual(list(checks), [], "the guide lacks these steps")

    def events(self, name):
        return [event for log in self.machines.logs().values()
                for event in json_lines(log.rpartition("\n")[0]) if event["event"] == name]

    def nodes(self):
        return {row["address"].split(":")[0]: row
                for row in json_lines(self.enter("varve node list $peers --json"))}

    def lose(self, host):
        self.enter(f"ssh root@{host} systemctl kill --signal=KILL varve")
        wait_until(lambda: self.nodes()[host]["health"] == "down", "the node to be down", pause=1)

    def wait_replicated(self, address):
        command = f"varve partition list {address} --topic orders --json"
        wait_until(lambda: [len(row["in_sync"]) for row in json_lines(self.enter(command))]
                   == [3] * 6, "three replicas of each partition", pause=1)

    def check_nodes(self):
        self.assertEqual({host: row["rack"] for host, row in self.nodes().items()},
                         {host: f"zone-{zone}" for host, zone in zip(NODES, "abcd")})
        self.assertEqual(self.events("security_warning") + self.events("unknown_variable"), [])

    def check_application(self):
        self.assertEqual(self.output.splitlines()[-1], "paid")
        self.assertRegex(self.enter("! as shop topic delete orders 2>&1"), "(?i)authoriz")
        self.assertTrue([event for event in self.events("audit")
                         if "shop" in event["resource"] and event["principal"] == "User:admin"])

    def check_metrics(self):
        pages = "".join((self.home / f"{host}.metrics").read_text() for host in NODES)
        exported = set(re.findall(r"^varve_\w+", pages, re.M))
        self.assertEqual(set(re.findall(r"`(varve_\w+)`", GUIDE)) - exported, set())

    def check_backup(self):
        """As cron runs it: in another folder, and without the session's variables."""
        first = (self.home / "latest").read_text()
        self.enter('sleep 1; env -i -C / PATH="$PATH" "$PWD/back-up"')
        self.assertNotEqual((self.home / "latest").read_text(), first)
        self.assertIn("intact", self.enter('varve verify "$(cat latest)"').splitlines())

    def check_certificates(self):
        for host in NODES:
            for port, name in [(9092, "clients"), (8080, "clients"), (7400, "cluster")]:
                renewed = (self.home / host / f"{name}.pem").read_text()
                wait_until(lambda: ssl.get_server_certificate((host, port)) == renewed,
                           f"the new certificate at {host}:{port}", pause=1)
        self.assertEqual(len(self.events("starting")), len(NODES))

    def check_restart(self):
        self.assertEqual(len(self.events("stopped")), len(NODES))
        self.enter("echo shipped | as shop produce orders")
        self.assertEqual(self.enter("as shop consume orders --group billing"), "shipped\n")

    def check_replacement(self):
        self.assertCountEqual(self.nodes(), [*NODES[:-1], "db5.example.com"])
        self.wait_replicated("$peers")
        self.assertCountEqual(self.enter("as shop consume orders").split(), ["paid", "shipped"])

    def check_restore(self):
        self.wait_replicated("$first:7400")
        restored = "orders --broker $first:9092"
        self.assertEqual(self.enter(f"as shop consume {restored}"), "paid\n")
        self.enter(f"echo returned | as shop produce {restored}")
        self.assertEqual(self.enter(f"as shop consume {restored} --group billing"), "returned\n")


if __name__ == "__main__":
    unittest.main()
