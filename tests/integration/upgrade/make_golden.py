"""Fills brokers of one release, whose command is $VARVE, and writes their archives.

usage: make_golden.py VERSION [KIND..]
"""

import os
import subprocess
import sys
import tarfile
from unittest import mock

from common import TIMEOUT, make_consumer, make_producer, send
from confluent_kafka import TopicPartition
from stored import ADMIN_PASSWORD, JOBS, USER_PASSWORD, Stored, history, orders, site_of
from varve_cluster import varve
from varve_server import wait_until


def add_topics(site):
    tiered = ["remote.storage.enable=true", "local.retention.bytes=1", "segment.bytes=16384"]
    for topic, flags in [("orders", ["--partitions", 2]), ("payments", []), ("jobs", []),
                         ("history", [f"--config={one}" for one in tiered])]:
        site.varve("topic create", topic, "--config", "retention.ms=-1", *flags)


def add_user(site):
    with mock.patch.dict(os.environ, VARVE_NEW_PASSWORD=USER_PASSWORD):
        site.varve("user create", "billing")
    site.varve("acl create", "--principal", "billing", "--operation", "read", "--topic", "orders")


def add_history(site):
    producer = make_producer(site.address, enable_idempotence=True, batch_size=3000)
    assert not send(producer, "history", history())
    wait_until(lambda: all(site.local_starts("history")), "records that only the store has")


def add_orders(site):
    for n in range(0, 12, 2):  # a log takes a lease of the journal after a few syncs
        for partition in (0, 1):
            site.produce("orders", partition, orders(partition, n, n + 2))
    site.varve("group reset", "billing", "--topic", "orders", "--to", 5)


def add_transactions(site):
    """One is committed, one aborted and one open. Returns their producer."""
    producer = make_producer(site.address, transactional_id="payer", transaction_timeout_ms=600_000)
    producer.init_transactions(TIMEOUT)
    consumer = make_consumer(site.address, "billing")
    for offset, value, end in [(7, b"committed", producer.commit_transaction),
                               (8, b"aborted", producer.abort_transaction), (9, b"open", None)]:
        producer.begin_transaction()
        assert not send(producer, "payments", [value])
        producer.send_offsets_to_transaction([TopicPartition("orders", 1, offset)],
                                             consumer.consumer_group_metadata(), TIMEOUT)
        if end:
            end(TIMEOUT)
    consumer.close()
    return producer


def add_jobs(site, stored):
    site.produce("jobs", 0, [{"value": f"job {n}"} for n in range(JOBS)])
    if stored.has("0.4"):
        site.varve("queue create", "jobs", "--backoff", "30s")
        site.varve("queue work", "jobs", "--max", JOBS, "--",
                   "sh", "-c", "exit $((VARVE_JOB_OFFSET % 2))")
    else:
        delay = ["share.redelivery.backoff.ms=30000"] if stored.has("0.3") else []
        subprocess.run(["java", "-XX:TieredStopAtLevel=1", "ReleaseOddJobs", site.address,
                        ADMIN_PASSWORD, str(JOBS), "share.auto.offset.reset=earliest", *delay],
                       check=True, timeout=TIMEOUT)


def import_at_level_1(site):
    """Release 0.4 imports a broker at that level, and can hold it there."""
    first, *others = site.nodes
    first.arguments = []
    first.start().stop()
    varve("node", "import", first.directory, first.peer, "--yes")
    first.configure("--peers", first.peer)
    for node in others:
        node.configure("--join", first.peer)
    for node in site.nodes:
        node.settings["cluster.auto_upgrade"] = "false"
        node.start()
    wait_until(lambda: all(len(row["replicas"]) == 3
                           for row in site.cluster.partitions("--internal")), "three voters")
    site.cluster.wait_healthy()
    assert "protocol level 1" in site.cluster.admin("node", "list").stdout


def make(stored):
    with site_of(stored) as site:
        site.store.mkdir()
        (site.root / "keys").touch(0o600)
        (site.root / "keys").write_text(f"1 {bytes(range(32)).hex()}\n")
        if stored.kind == "level-1":
            import_at_level_1(site)
        else:
            site.start()
        for add in (add_topics, add_user, add_history, add_orders):
            add(site)
        if stored.has("0.2"):
            add_jobs(site, stored)
        producer = add_transactions(site)
        if site.cluster:
            site.cluster.wait_healthy()
        first, *others = site.nodes
        first.kill() if stored.kind == "killed" else first.stop()
        for node in others:
            node.kill()
        del producer
        stored.archive.parent.mkdir(exist_ok=True)
        with tarfile.open(stored.archive, "w:xz") as archive:
            for entry in sorted(site.root.iterdir()):
                archive.add(entry, entry.name)
    print(f"{stored.archive.name}: {stored.archive.stat().st_size} bytes")


if __name__ == "__main__":
    release, *kinds = sys.argv[1:]
    for kind in kinds or ["stopped", "killed", "cluster"] + ["level-1"] * (release == "0.4"):
        make(Stored(release, kind))
