"""kcat."""

import json
import os
import subprocess
import tempfile
import unittest

from common import CODECS, ServerTest, create_topic, kcat, stored_codec

LINES = "".join(f"line {number} of a text that compresses well\n" for number in range(500))


class Kcat(ServerTest):
    def consume(self, topic, *arguments):
        return kcat(self.address, "-C", "-t", topic, "-e", "-q", *arguments,
                    config={"fetch.wait.max.ms": 10}).stdout

    def test_every_codec(self):
        for codec in CODECS:
            with self.subTest(codec):
                kcat(self.address, "-P", "-t", codec, text=LINES,
                     config={"compression.codec": codec, "linger.ms": 200})
                self.assertEqual(self.consume(codec), LINES)
                self.assertEqual(stored_codec(self.address, codec), codec)

    def test_keys_headers_and_nulls(self):
        kcat(self.address, "-P", "-t", self.name, "-K:", "-Z", "-H", "a=1", "-H", "b",
             text="k:v\ngone:\n")
        self.assertEqual(self.consume(self.name, "-Z", "-f", "%o %k %s %h\n"),
                         "0 k v a=1,b=NULL\n1 gone NULL a=1,b=NULL\n")

    def test_offsets(self):
        kcat(self.address, "-P", "-t", self.name, text="a\nb\nc\n")
        self.assertEqual(self.consume(self.name, "-o", "-1"), "c\n")
        self.assertEqual(self.consume(self.name, "-o", "1", "-c", "1"), "b\n")
        self.assertIn("offset 0", kcat(self.address, "-Q", "-t", f"{self.name}:0:1").stdout)

    def test_group_continues_at_its_offsets(self):
        create_topic(self.address, self.name, 3)

        def read():
            return sorted(kcat(self.address, "-G", self.name, "-e", "-q", self.name,
                               config={"auto.offset.reset": "earliest"}).stdout.splitlines())

        kcat(self.address, "-P", "-t", self.name, text=LINES)
        self.assertEqual(read(), sorted(LINES.splitlines()))
        kcat(self.address, "-P", "-t", self.name, text="later\n")
        self.assertEqual(read(), ["later"])

    def test_transaction(self):
        kcat(self.address, "-P", "-t", self.name, text="a\nb\n", config={"transactional.id": "k"})
        self.assertEqual(self.consume(self.name), "a\nb\n")

    def test_metadata(self):
        create_topic(self.address, self.name, 2)
        metadata = json.loads(kcat(self.address, "-L", "-J", "-t", self.name).stdout)
        self.assertEqual(metadata["brokers"], [{"id": 1, "name": self.address}])
        self.assertEqual([one["leader"] for one in metadata["topics"][0]["partitions"]], [1, 1])


@unittest.skipUnless("VARVE_EXAMPLE_BROKER" in os.environ, "the examples are not built")
class EmbeddedBroker(unittest.TestCase):
    def test_native_and_kafka_clients_read_each_other(self):
        directory = self.enterContext(tempfile.TemporaryDirectory())
        command = [os.environ["VARVE_EXAMPLE_BROKER"], directory, "127.0.0.1:0"]
        example = self.enterContext(subprocess.Popen(command, stdout=subprocess.PIPE, text=True))
        self.addCleanup(example.kill)
        address = example.stdout.readline().split()[-1]
        greetings = [codec + "!" * 100 + "\n" for codec in CODECS]
        for codec, greeting in zip(CODECS, greetings):
            kcat(address, "-P", "-t", "greetings", "-K:", "-H", "by=kcat", text="key:" + greeting,
                 config={"compression.codec": codec})
            self.assertEqual(example.stdout.readline(), greeting)
        replies = kcat(address, "-C", "-t", "replies", "-c", str(len(CODECS)), "-f", "%k %s\n")
        self.assertEqual(replies.stdout, "".join("key " + greeting for greeting in greetings))


if __name__ == "__main__":
    unittest.main()
