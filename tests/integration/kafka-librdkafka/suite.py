"""Runs the tests of expected.txt, each against a server of its own, and compares the outcomes.

usage: suite.py LIBRDKAFKA_DIRECTORY [PREFIX..]

QUICK=1 selects librdkafka's quick mode, which leaves out parts of the tests. The output of each
test is kept in LIBRDKAFKA_DIRECTORY/results.
"""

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
from varve_server import Server

HERE = Path(__file__).resolve().parent
PARALLEL = int(os.environ.get("PARALLEL", 6))  # the tests mostly wait
TIMEOUT = 1800

# The brokers that librdkafka's tests assume.
SETTINGS = {"topics.default_partitions": 4, "groups.initial_rebalance_delay": "3s"}
PROFILES = {
    "default": {},
    "noautocreate": {"topics.auto_create": "false"},
    "sasl": {"auth.users.user": "secret"},
    "acls": {},  # see allow_everything
}
SASL_CLIENT = ["security.protocol=sasl_plaintext", "sasl.mechanisms=SCRAM-SHA-256",
               "sasl.username=user", "sasl.password=secret"]

SUMMARY_ROW = re.compile(r"^\|\S* (\d{4}\w+) +\| +(\w+) ", re.MULTILINE)
OUTCOMES = {"PASSED": "passed", "SKIPPED": "skipped"}

# One start of the test runner, which runs all tests that have the number.
Run = namedtuple("Run", "number part profile")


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


def execute(source, run, log):
    with Server({**SETTINGS, **PROFILES[run.profile]}) as server, log.open("w") as output:
        if run.profile == "acls":
            allow_everything(server)
        config = server.root / "test.conf"
        lines = [f"bootstrap.servers={server.address}", "test.topic.random=true"]
        config.write_text("\n".join(lines + (SASL_CLIENT if run.profile == "sasl" else [])) + "\n")
        # Like Kafka 4, varve has dropped the message formats from before 0.11.
        environment = {**os.environ, "TEST_KAFKA_VERSION": "4.0.0", "TESTS": run.number,
                       "RDKAFKA_TEST_CONF": str(config), "KAFKA_PATH": str(HERE),
                       "BROKERS": server.address,
                       "LD_LIBRARY_PATH": f"{source}/src:{source}/src-cpp"}
        if run.part:
            environment["SUBTESTS"] = run.part
        if run.profile == "noautocreate":
            environment["TEST_SCENARIO"] = run.profile
        quick = ["-Q"] if os.environ.get("QUICK") else []
        # -L leaves out the tests that use no broker.
        subprocess.call(["timeout", str(TIMEOUT), "./test-runner", "-L", "-p1", *quick],
                        cwd=source / "tests", env=environment, stdout=output, stderr=output)
        output.write(server.log())


def run_tests(source, run, expected):
    """Returns the outcome of each name in `expected`, and prints it."""
    log = source / "results" / ("-".join(filter(None, run)) + ".log")
    started = time.monotonic()
    execute(source, run, log)
    rows = dict(SUMMARY_ROW.findall(log.read_text(errors="replace")))
    outcomes = {name: OUTCOMES.get(rows.get(name.split("/")[0]), "failed") for name in expected}
    for name, outcome in outcomes.items():
        note = "" if outcome == expected[name] else f"  UNEXPECTED: see {log}"
        print(f"{name:58} {outcome:8} {time.monotonic() - started:4.0f} s{note}", flush=True)
    return outcomes


def read_runs(prefixes):
    """Maps each Run to the expected outcomes of its tests."""
    runs = defaultdict(dict)
    for line in (HERE / "expected.txt").read_text().splitlines():
        words = line.split("#")[0].split()
        if words and words[0].startswith(prefixes or ""):
            name, outcome, profile = (*words, "default")[:3]
            runs[Run(name[:4], name.partition("/")[2], profile)][name] = outcome
    return runs


def main(source, *prefixes):
    source = Path(source).resolve()
    (source / "results").mkdir(exist_ok=True)
    runs = read_runs(prefixes)
    with ThreadPoolExecutor(PARALLEL) as pool:
        results = dict(zip(runs, pool.map(lambda run: run_tests(source, run, runs[run]), runs)))
    # Some tests assert times of a few milliseconds, which the parallel ones disturb.
    for run in [run for run in runs if results[run] != runs[run]]:
        print("once more, alone:")
        results[run] = run_tests(source, run, runs[run])
    outcomes = {name: outcome for result in results.values() for name, outcome in result.items()}
    for what, is_part in (("tests", False), ("parts of tests", True)):
        counts = Counter(outcome for name, outcome in outcomes.items() if ("/" in name) == is_part)
        print(f"{what}:", ", ".join(f"{n} {outcome}" for outcome, n in counts.most_common()))
    return 0 if results and results == runs else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
