"""The commands' contract for `varve topic trim`."""

import json
import os
import subprocess
import unittest
from pathlib import Path

import confluent_kafka
from broker import Broker, Topic, situations_of
from table import table
from varve_server import TIMEOUT

rows = situations_of("commands")
ON_SMALL_DISK = ["unshare", "--map-root-user", "--mount", "sh", "-c",
                 'mount -t tmpfs -o size=256m disk "$0" && exec "$@"']


class TopicTrim(rows.Command):
    not_applicable = {
        "plan_says_when_it_splits_a_batch": "it deletes the oldest records, and undoes no change",
        "going_back_uses_the_append_time_unless_told": "it does not go back",
        "point_before_the_data_is_refused": "a nightly trim may find nothing to delete",
        "reading_succeeds_on_a_read_only_mount": "it always writes",
        "waits_for_another_writer": "it takes no lock; the broker is the only writer",
        **dict.fromkeys(["key_leaves_a_plain_log_plain", "encrypted_log_stays_encrypted",
                         "root_keeps_owner_and_mode"],
                        "it takes no key and opens no file; the broker does the work")}

    def fill(self, gaps=False, broker=None):
        self.topic = Topic(broker or Broker.shared(), {"retention.ms": -1})
        if not gaps:
            self.topic.append([{"value": f"record {number}", "timestamp": rows.timestamp_of(number)}
                               for number in range(rows.RECORDS)])
            return
        producer = confluent_kafka.Producer({"bootstrap.servers": self.topic.broker.kafka,
                                             "transactional.id": self.topic.name, "log_level": 0})
        producer.init_transactions(TIMEOUT)
        for number in range(rows.RECORDS):
            producer.begin_transaction()
            producer.produce(self.topic.name, f"record {number}")
            producer.commit_transaction(TIMEOUT)

    def run(self, point=None, *flags):
        return self.topic.broker.varve("topic", "trim", self.topic.name, "--json", *flags,
                                       "--before", rows.MIDDLE if point is None else point)

    def offsets(self):
        return [record["offset"] for record in self.topic.records()]

    def promised(self, dry_run, offsets):
        start = json.loads(dry_run.stdout)["new_start_offset"]
        return [offset for offset in offsets if offset >= start]

    def delete_first(self, count):
        self.topic.trim(count)

    def obstruct(self):
        self.topic.configure({"cleanup.policy": "compact", "min.compaction.lag.ms": 2 ** 50})

    def fill_on_full_disk(self):
        if subprocess.run([*ON_SMALL_DISK, "/mnt", "true"], check=False).returncode != 0:
            self.case.skipTest("this system does not let a user mount a file system")
        broker = Broker.private(self.case, wrapper=ON_SMALL_DISK)
        self.fill(broker=broker)
        disk = Path(f"/proc/{broker.process.pid}/root{broker.root}")
        with open(disk / "ballast", "wb", buffering=0) as ballast:
            while (space := os.fstatvfs(ballast.fileno())).f_bavail:
                os.posix_fallocate(ballast.fileno(), os.fstat(ballast.fileno()).st_size,
                                   space.f_bavail * space.f_frsize)


Commands = table(rows.SITUATIONS, [TopicTrim])

if __name__ == "__main__":
    unittest.main()
