"""Adds Java clients with Kafka 4's protocols to the workload of the fault and upgrade suites.

Two members of a group copy "source" to "copy" in transactions, while one of them keeps changing
its subscription. A share consumer accepts and releases the records of "source".
"""

from common import create_topic, read_all
from jvm import Jvm
from varve_server import wait_until
from workload import (PARTITIONS, SMALL_SEGMENTS, Workload, acknowledged_positions, positions,
                      values_by_partition)

FEATURES = {"group.version": 1, "share.version": 1, "transaction.version": 2}


class JavaWorkload(Workload):
    def __init__(self, cluster):
        super().__init__(cluster)
        create_topic(self.address, "copy", PARTITIONS, SMALL_SEGMENTS, replicas=3)
        create_topic(self.address, "idle", replicas=3)
        self.jvm = Jvm(cluster.nodes[0].root / "java.log", "Workload", self.address)

    def _ask(self, command):
        self.jvm.send(command=command)
        state = self.jvm.receive()
        assert not state["errors"], "\n".join([self._log(), *state["errors"]])
        return state

    def _log(self):
        return self.jvm.log.read_text()[-5000:]

    def _wait(self, condition, what):
        try:
            wait_until(lambda: condition(self._ask("progress")), what, pause=0.1)
        except TimeoutError as error:
            raise TimeoutError(f"{error}: {self._ask('progress')}\n{self._log()}") from None

    def offered_features(self):
        """For each node, those of FEATURES that it offers."""
        return [{name for name, level in FEATURES.items() if levels.get(name, 0) >= level}
                for levels in self._ask("describe")["features"]]

    def wait_for_progress(self):
        before = self._ask("progress")
        super().wait_for_progress()
        self._wait(lambda now: all(now[name] > before[name] for name in ("commits", "accepted")),
                   f"the Java clients to advance from {before}")
        self._ask("rebalance")  # which the next fault interrupts

    def check(self, test):
        first = self._ask("describe")
        test.assertEqual(first["group_type"], "CONSUMER")
        wait_until(lambda: self._ask("describe")["epoch"] > first["epoch"] + 3,
                   "a new epoch for each transaction", pause=1)
        summary = super().check(test)
        source = acknowledged_positions(self.acknowledged["source"])
        self._wait(lambda now: now["processed"] == len(source), f"{len(source)} deliveries")
        self._wait(lambda _: len(self._copy()) >= len(source), "the end of the Java copy")
        test.assertTrue(values_by_partition(self._copy()) == values_by_partition(source),
                        "'copy' is not an exact copy of 'source'")
        state = self._ask("progress")
        return (f"{summary}; Java: {state['commits']} transactions, "
                f"{state['accepted']} confirmed acknowledgements")

    def _copy(self):
        return positions(read_all(self.address, "copy", PARTITIONS))

    def close(self):
        self.jvm.close()
        super().close()
