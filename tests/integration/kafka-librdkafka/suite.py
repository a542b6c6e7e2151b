"""Runs the tests of expected.txt, each against a server of its own, and compares the outcomes.

usage: suite.py LIBRDKAFKA_DIRECTORY [PREFIX..]

QUICK=1 selects librdkafka's quick mode, which leaves out parts of the tests. ONCE=1 does not
repeat a test with an unexpected outcome. The output of each test is kept in
LIBRDKAFKA_DIRECTORY/results; that of a repetition ends in ".again.log".
"""

import contextlib
import os
import re
import subprocess
import sys
import time
from collections import Counter, defaultdict, namedtuple
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from kafka import KafkaAdminClient
from kafka.admin import ACL, ACLOperation, ACLPermissionType, ResourcePattern, ResourceType
from varve_cluster import Cluster
from varve_server import Server

HERE = Path(__file__).resolve().parent
PARALLEL = int(os.environ.get("PARALLEL", 16))  # the tests mostly wait
TIMEOUT = 1800
PROTOCOLS = ["classic", "consumer"]

# The brokers that librdkafka's tests assume.
SETTINGS = {"topics.default_partitions": 4, "groups.initial_rebalance_delay": "3s"}
PROFILES = {
    "default": {},
    "noautocreate": {"topics.auto_create": "false"},
    "sasl": {"auth.users.user": "secret"},
    "acls": {"auth.acls": "false"},  # see allow_everything
    "reauth": {"auth.users.user": "secret", "kafka.session_lifetime_max": "10s"},
    "racks": {},  # see start_broker
}
SASL_CLIENT = ["security.protocol=sasl_plaintext", "sasl.mechanisms=SCRAM-SHA-256",
               "sasl.username=user", "sasl.password=secret"]

SUMMARY_ROW = re.compile(r"^\|\S* (\d{4}\w+) +\| +(\w+) ", re.MULTILINE)
OUTCOMES = {"PASSED": "passed", "SKIPPED": "skipped", "CRASHED": "crashed"}

# One start of the test runner, which runs all tests that have the number.
Run = namedtuple("Run", "number part profile protocol")


def allow_everything(server):
    """Enforces ACLs for tests that deny something and expect that the rest is allowed."""
    resources = [ResourcePattern(ResourceType.TOPIC, "*"), ResourcePattern(ResourceType.GROUP, "*"),
                 ResourcePattern(ResourceType.CLUSTER, "kafka-cluster")]
    admin = KafkaAdminClient(bootstrap_servers=server.address)
    admin.create_acls([ACL("User:*", "*", ACLOperation.ALL, ACLPermissionType.ALLOW, resource)
                       for resource in resources])
    admin.close()
    server.stop()
    server.settings["auth.acls"] = "true"
    server.start()


@contextlib.contextmanager
def start_broker(profile):
    settings = {**SETTINGS, **PROFILES[profile]}
    if profile == "racks":
        with Cluster(3, settings) as cluster:
            for node in cluster.nodes:
                node.settings["cluster.rack"] = f"RACK{cluster.id_of(node)}"
                node.stop()
                node.start()
            cluster.wait_healthy()
            yield cluster.nodes[0]
    else:
        with Server(settings) as server:
            if profile == "acls":
                allow_everything(server)
            yield server


def execute(source, run, log):
    with log.open("w") as output, start_broker(run.profile) as server:
        config = server.root / "test.conf"
        # The runner's own multiplier when it runs five tests at a time, which is its default.
        lines = [f"bootstrap.servers={server.address}", "test.topic.random=true",
                 "test.timeout.multiplier=2.7"]
        if "auth.users.user" in server.settings:
            lines += SASL_CLIENT
        config.write_text("\n".join(lines) + "\n")
        # Like Kafka 4, varve has dropped the message formats from before 0.11.
        environment = {**os.environ, "TEST_KAFKA_VERSION": "4.2.0", "TESTS": run.number,
                       "RDKAFKA_TEST_CONF": str(config), "KAFKA_PATH": str(HERE),
                       "BROKERS": server.address, "TEST_CONSUMER_GROUP_PROTOCOL": run.protocol,
                       "LD_LIBRARY_PATH": f"{source}/src:{source}/src-cpp"}
        if run.part:
            environment["SUBTESTS"] = run.part
        if run.profile == "noautocreate":
            environment["TEST_SCENARIO"] = run.profile
        quick = ["-Q"] if os.environ.get("QUICK") else []
        # -L leaves out the tests that use no broker.
        runner = ["./test-runner", "-L", "-p1", *quick]
        subprocess.call(["timeout", "--foreground", str(TIMEOUT), *runner],
                        cwd=source / "tests", env=environment, stdout=output, stderr=output)
        output.write(server.log())


def run_tests(source, run, expected, suffix=".log"):
    """Returns the outcome of each name in `expected`, and prints it."""
    log = source / "results" / ("-".join(filter(None, run)) + suffix)
    started = time.monotonic()
    try:
        execute(source, run, log)
        rows = dict(SUMMARY_ROW.findall(log.read_text(errors="replace")))
    except RuntimeError as error:
        print(error)
        rows = {name.split("/")[0]: "CRASHED" for name in expected}
    seconds = time.monotonic() - started
    outcomes = {name: OUTCOMES.get(rows.get(name.split("/")[0]), "failed") for name in expected}
    for name, outcome in outcomes.items():
        if expected[name] == "either" and outcome in ("passed", "failed"):
            outcomes[name] = "either"
        note = "" if outcomes[name] == expected[name] else f"  UNEXPECTED: see {log}"
        print(f"{name:50} {run.protocol:9} {outcome:8} {seconds:4.0f} s{note}", flush=True)
    return outcomes


def read_runs(prefixes):
    """Maps each Run to the expected outcomes of its tests."""
    runs = defaultdict(dict)
    for line in (HERE / "expected.txt").read_text().splitlines():
        words = line.split("#")[0].split()
        if words and words[0].startswith(prefixes or ""):
            name, *outcomes, profile = (*words, "default")[:4]
            for protocol, outcome in zip(PROTOCOLS, outcomes):
                if outcome != "-" and os.environ.get("PROTOCOL", protocol) == protocol:
                    runs[Run(name[:4], name.partition("/")[2], profile, protocol)][name] = outcome
    return dict(sorted(runs.items(), reverse=True))  # the longest tests have high numbers


def main(source, *prefixes):
    source = Path(source).resolve()
    (source / "results").mkdir(exist_ok=True)
    runs = read_runs(prefixes)
    with ThreadPoolExecutor(PARALLEL) as pool:
        results = dict(zip(runs, pool.map(lambda run: run_tests(source, run, runs[run]), runs)))
    # Some tests assert times of a few milliseconds, which the parallel ones disturb.
    for run in [run for run in runs if results[run] != runs[run] and not os.environ.get("ONCE")]:
        print("once more, alone:")
        results[run] = run_tests(source, run, runs[run], ".again.log")
    counts = defaultdict(Counter)
    for run, outcomes in results.items():
        counts[f"{run.protocol}, {'parts' if run.part else 'tests'}:"].update(outcomes.values())
    for what, count in sorted(counts.items()):
        print(what, ", ".join(f"{n} {outcome}" for outcome, n in count.most_common()))
    return 0 if results and results == runs else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
