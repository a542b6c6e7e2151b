"""A transactional copy has no loss and no duplicate while the server and the client are killed.

$KILLS is the number of kills, and $SEED selects their moments.
"""

import os
import random
import time
import unittest

from common import Copier, create_topic, make_consumer, make_producer, read_all, send
from confluent_kafka import TopicPartition
from varve_server import TIMEOUT, Server, wait_until

PARTITIONS = 3
RECORDS_PER_ROUND = 60  # per partition


def by_partition(messages):
    return [[message.value() for message in messages if message.partition() == index]
            for index in range(PARTITIONS)]


class ExactlyOnce(unittest.TestCase):
    def test_copy_across_kills(self):
        kills = int(os.environ.get("KILLS", 4))
        chance = random.Random(int(os.environ.get("SEED", 1)))
        server = self.enterContext(Server())
        for topic in ("source", "target"):
            create_topic(server.address, topic, PARTITIONS)
        feeder = make_producer(server.address, enable_idempotence=True)
        copier = Copier(server.address, server.root)
        self.addCleanup(copier.kill)

        expected = [[] for _ in range(PARTITIONS)]
        for kill in range(kills):
            commits = copier.commits()
            for index, values in enumerate(expected):
                more = [b"%d:%d" % (index, len(values) + n) for n in range(RECORDS_PER_ROUND)]
                self.assertEqual(send(feeder, "source", more, partition=index), [])
                values += more
            wait_until(lambda: copier.commits() > commits, "a transaction")
            time.sleep(chance.uniform(0, 0.03))
            if kill % 2 == 0:
                server.kill()
                server.start()
            else:
                copier.kill()

        observer = make_consumer(server.address, "copier", isolation_level="read_uncommitted")
        sources = [TopicPartition("source", index) for index in range(PARTITIONS)]

        def has_finished():
            copier.commits()
            return all(one.offset == kills * RECORDS_PER_ROUND
                       for one in observer.committed(sources, TIMEOUT))

        wait_until(has_finished, "the end of the copy", TIMEOUT + 10 * kills)
        copier.kill()
        make_producer(server.address, transactional_id="copier").init_transactions(TIMEOUT)
        self.assertEqual(by_partition(read_all(server.address, "target", PARTITIONS)), expected)
        written = read_all(server.address, "target", PARTITIONS, isolation_level="read_uncommitted")
        copied = PARTITIONS * kills * RECORDS_PER_ROUND
        print(f"{kills} kills: {copied} records copied, {len(written) - copied} aborted")


if __name__ == "__main__":
    unittest.main()
