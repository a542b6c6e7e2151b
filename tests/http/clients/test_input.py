"""Records as people and the clients of Kafka's REST proxies send them."""

import json
import os
import subprocess
import unittest

from common import LISTENERS, GatewayTest, lines
from varve_cluster import Cluster
from varve_server import TIMEOUT

RECORDS = "/v1/topics/t/records"
EXACT = '{"id":123456789012345678901234567890,"amounts":[1.10,-0,1E+2,0.1234567890123456789012]}'


def proxy(name):
    return {"Content-Type": f"application/vnd.kafka{name}+json; charset=utf-8"}


class Input(GatewayTest):
    def test_one_node(self):
        self.serve()
        self.check_all()

    def test_a_cluster(self):
        usage = subprocess.check_output([os.environ["VARVE"], "serve", "--help"], text=True)
        if "--peers" not in usage:
            self.skipTest("the command is built without clusters")
        self.server = self.enterContext(Cluster(3, LISTENERS)).nodes[0]
        self.check_all()

    def check_all(self):
        self.create("t", 3)
        for check in (self.check_refusals, self.check_values, self.check_proxy_formats,
                      self.check_partitions, self.check_copies, self.check_metadata):
            with self.subTest(check.__name__):
                check()

    def stored(self, body, headers=None):
        [at] = self.call("POST", RECORDS, body, headers)["records"]
        [record] = self.page("t", f"from={at['offset']}", at["partition"])["records"]
        return record

    def placed(self, body, path=RECORDS):
        return [one["partition"] for one in self.call("POST", path, body)["records"]]

    def check_refusals(self):
        path = "/v1/topics/new/records"
        good = {"value": "YQ=="}
        for status, code, field, body, headers in [
                (404, "unknown_partition", "records[1].partition",
                 [good, {**good, "partition": 1}], None),
                (400, "invalid_record", "records[0].partition", {**good, "partition": "0"}, None),
                (400, "invalid_request", "records", {"records": good}, None),
                (400, "invalid_request", "records", b'{"records":[],"records":[]}', None),
                (400, "invalid_request", "value_schema", {"value_schema": "", "records": []}, None),
                (400, "invalid_json", None, b'{"records":[{"value":1}]', None),
                (400, "invalid_json", None, lines([{"records": [good]}] * 2), None),
                (400, "invalid_record", "records[1].value",
                 {"records": [good, {"value": "a b"}]}, proxy(".binary.v2")),
                (400, "invalid_record", "records[0].value",
                 {"records": [{"value": {}}]}, proxy(".text.v2")),
                (415, "unsupported_encoding", "Content-Type",
                 {"records": [good]}, proxy(".avro.v2"))]:
            self.refused(status, code, "POST", path, body, headers, field=field)
        write = '{"action":"write","message":"a"}\r\n' * 2
        for name in ("UTF-16LE", "UTF-16BE", "UTF-32LE", "UTF-32BE"):
            for target, body, code in [(path, '{"value":"a"}', "invalid_record"),
                                       ("/v1/topics", '{"name":"new"}', "invalid_json")]:
                self.assertIn("as UTF-8", self.refused(415, "unsupported_encoding", "POST", target,
                                                       ("\ufeff" + body).encode(name)))
                self.refused(400, code, "POST", target, body.encode(name))
            [reply] = self.raw(("\ufeff" + write).encode(name), "json-tcp").splitlines()
            self.assertIn("as UTF-8", json.loads(reply)["error"]["message"])
        self.assertEqual([one["name"] for one in self.call("GET", "/v1/topics")["topics"]], ["t"])

    def check_values(self):
        record = '{"key": 1.0, "value": %s}' % EXACT.replace(",", " ,\r\n")
        for form in ["%s", "[%s]", '\ufeff { "records" : [ %s ] }\n']:
            read = self.stored((form % record).encode())
            self.assertEqual((read["key"], read["value"]), ("1.0", EXACT))
        self.assertEqual(self.stored({"value": {"records": []}})["value"], '{"records":[]}')
        self.assertEqual(self.placed({"records": []}), [])

    def check_proxy_formats(self):
        record = {"key": "YQ==", "value": None, "headers": [{"key": "h", "value": "Yg=="}]}
        for name, key in [(".json.v2", '"YQ=="'), (".text.v2", "YQ=="), (".Binary.v1", "a"),
                          (".v2", "a"), ("", "a")]:
            read = self.stored({"records": [record]}, proxy(name))
            self.assertEqual((read["key"], read["value"], read["headers"]),
                             (key, None, [{"name": "h", "value": "b"}]))
            self.assertEqual(self.stored({"value": "YQ=="}, proxy(name))["value"], "YQ==")
        read = self.stored({"records": [{"value": {"base64": "YQ=="}}]}, proxy(".json.v2"))
        self.assertEqual(read["value"], '{"base64":"YQ=="}')

    def check_partitions(self):
        [by_key] = self.placed({"key": "k", "value": ""})
        records = [{"key": "k", "value": "", "partition": n} for n in (2, 0, 1, None, -1)]
        self.assertEqual(self.placed(records), [2, 0, 1, by_key, by_key])
        self.assertEqual(self.placed(records, RECORDS + "?partition=1"), [1] * 5)
        printed = subprocess.check_output(
            [os.environ["VARVE"], "produce", "t", "--json", "-b", self.server.address],
            input=lines(records), timeout=TIMEOUT)
        self.assertEqual([int(n) for n in printed.split()[::2]], [2, 0, 1, by_key, by_key])

    def check_copies(self):
        self.produce("t", ["copied"], partition=2)
        page = self.page("t", "from=-1", partition=2)
        for body in (page, page["records"]):
            self.assertEqual(self.placed(body, "/v1/topics/copy/records"), [0])
        self.assertEqual(self.values("copy"), ["copied"] * 2)

    def check_metadata(self):
        write = '{"action":"write","message":"a","metadata": %s }\n' % EXACT
        self.raw(write.encode(), "json-tcp")
        self.assertEqual(self.page("logs")["records"][0]["headers"][0]["value"], EXACT)
        # Other clients may store anything in the header.
        self.call("POST", "/v1/topics/logs/records",
                  [{"value": "", "headers": {"metadata": text}}
                   for text in ("\ufeff" + EXACT.replace(",", ",\n"), '1},{"a":2')])
        [reply] = self.raw(b'{"action":"read"}\n', "json-tcp").decode().splitlines()
        self.assertEqual(reply.count(f'"metadata":{EXACT}}}'), 2)
        self.assertEqual(json.loads(reply)["messages"][2]["metadata"], '1},{"a":2')


if __name__ == "__main__":
    unittest.main()
