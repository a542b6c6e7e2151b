"""Line-delimited JSON over TCP."""

import json
import unittest

from common import GatewayTest, lines


def write(message, **fields):
    return {"action": "write", "message": message, **fields}


def read(**fields):
    return {"action": "read", **fields}


class JsonOverTcp(GatewayTest):
    def messages(self, **fields):
        found, cursor = [], None
        while True:
            [reply] = self.talk(read(cursor=cursor, **fields))
            found += [one["message"] for one in reply["messages"]]
            if (cursor := reply["cursor"]) is None:
                return found

    def test_fields_and_their_record(self):
        self.serve()
        empty, full, bare, got = self.talk(
            read(), write("é\n", level="warn", timestamp=7, metadata={"a": [1]}), write(""), read())
        self.assertEqual(empty["messages"], [])
        self.assertEqual((full["offset"], full["timestamp"], bare["offset"]), (0, 7, 1))
        self.assertEqual(got["messages"], [
            {"partition": 0, "offset": 0, "timestamp": 7, "level": "warn", "message": "é\n",
             "metadata": {"a": [1]}},
            {"partition": 0, "offset": 1, "timestamp": bare["timestamp"], "level": None,
             "message": "", "metadata": None}])
        self.assertEqual(self.page("logs")["records"][0]["headers"],
                         [{"name": "level", "value": "warn"},
                          {"name": "metadata", "value": '{"a":[1]}'}])

    def test_ranges_are_half_open_and_times_out_of_order(self):
        self.serve({"topics.default_partitions": 3})
        times = [300, 100, 200, 0, 199, 500, 100, 150, 99]
        self.talk(*(write(str(time), timestamp=time, key=str(time)) for time in times))
        for start, end in [(100, 200), (0, 1), (200, 200), (0, 501), (501, 900)]:
            for most in (1, 1000):
                found = self.messages(start_ts=start, end_ts=end, max=most)
                self.assertEqual(sorted(map(int, found)),
                                 sorted(time for time in times if start <= time < end))

    def test_the_reply_has_the_stored_timestamp(self):
        self.serve()
        self.create("t", 1, {"message.timestamp.type": "LogAppendTime"})
        written, got = self.talk(write("a", topic="t", timestamp=5), read(topic="t"))
        self.assertEqual(written["timestamp"], got["messages"][0]["timestamp"])
        self.assertGreater(written["timestamp"], 5)

    def test_piped_input_is_answered_in_order(self):
        self.serve()
        replies = self.raw(lines(write(str(n)) for n in range(600)), "json-tcp").splitlines()
        self.assertEqual([json.loads(line)["offset"] for line in replies], list(range(600)))
        self.assertEqual(self.messages(max=250), [str(n) for n in range(600)])

    def test_lines_that_arrive_together_have_their_own_answers(self):
        self.serve()
        self.create("many", 3)
        self.create("keyed", 1, {"cleanup.policy": "compact"})
        self.create("small", 1, {"max.message.bytes": "300"})
        requests = [write(f"{n}" + "x" * (400 if n == 17 else 40), timestamp=n,
                          topic=["many", "keyed", "small"][n % 3],
                          key=None if n == 31 else str(n), ack="os" if n % 20 == 0 else "disk")
                    for n in range(60)]
        replies = self.talk(*requests)
        self.assertEqual({n: (one["error"]["code"], one["error"]["field"])
                          for n, one in enumerate(replies) if one["status"] != "ok"},
                         {17: ("message_too_large", "message"), 31: ("invalid_record", "key")})
        expected = {}
        for request, reply in zip(requests, replies, strict=True):
            if reply["status"] == "ok":
                values = expected.setdefault((request["topic"], reply["partition"]), [])
                self.assertEqual((reply["topic"], reply["offset"], reply["timestamp"]),
                                 (request["topic"], len(values), request["timestamp"]))
                values.append(request["message"])
        self.assertEqual(len(expected), 5)
        for (topic, partition), values in expected.items():
            self.assertEqual(self.values(topic, partition=partition), values)

    def test_a_request_that_waits_for_earlier_writes_keeps_its_fields(self):
        self.serve()
        self.create("old")
        *written, got = self.talk(
            write("a", topic="old"), write("b", topic="new", metadata=[1.5]),
            write("c" * 70_000, topic="old"), write("d", topic="new"), read(topic="new", max=1))
        self.assertEqual([(one["topic"], one["offset"]) for one in written],
                         [("old", 0), ("new", 0), ("old", 1), ("new", 1)])
        self.assertEqual([(one["message"], one["metadata"]) for one in got["messages"]],
                         [("b", [1.5])])

    def test_a_changed_setting_applies_to_the_next_write(self):
        self.serve()
        self.create("t")
        self.assertEqual(self.talk(write("x" * 400, topic="t"))[0]["status"], "ok")
        self.call("POST", "/v1/topics/t/config", {"config": {"max.message.bytes": "300"}},
                  status=204)
        replies = self.talk(write("x" * 400, topic="t"), write("x", topic="t"))
        self.assertEqual((replies[0]["error"]["field"], replies[1]["offset"]), ("message", 1))

    def test_errors_keep_the_connection(self):
        self.serve()
        bad = [({}, "action"), ({"action": "unknown"}, "action"), ({"action": "write"}, "message"),
               (write(1), "message"), (write("", timestamp=1.5), "timestamp"),
               (write("", z=1, levle="x", y=2), "levle"), (write("", topic="a/b"), "topic"),
               (read(start_ts=2, end_ts=1), "end_ts"), (read(cursor="x"), "cursor")]
        replies = self.talk(*(request for request, _ in bad))
        self.assertEqual([one["error"]["field"] for one in replies], [field for _, field in bad])
        replies = self.raw(b"\xff\n\r\n" + b"[" * 9999 + b'\n{"action":"read"}\r\n', "json-tcp")
        self.assertEqual([json.loads(line)["status"] for line in replies.splitlines()],
                         ["error", "error", "ok"])
        self.assertEqual(self.call("GET", "/v1/topics"), {"topics": []})

    def test_the_last_line_needs_no_newline_but_must_be_whole(self):
        self.serve()
        for cut, status in [(1, "ok"), (2, "error")]:
            replies = self.raw(lines([write("a"), write("b")])[:-cut], "json-tcp").splitlines()
            self.assertEqual([json.loads(line)["status"] for line in replies], ["ok", status])
        self.assertEqual(self.messages(), ["a", "b", "a"])

    def test_long_lines_and_http_close_the_connection(self):
        self.serve({"json_tcp.request_bytes_max": "1KiB"})
        for start in [b" " * 1025, b" " * 40_000, b"POST / HTTP/1.1\r\n\r\n"]:
            [reply] = self.raw(start + lines([write("a")] * 2), "json-tcp").splitlines()
            self.assertEqual(json.loads(reply)["status"], "error")
        self.assertEqual(self.messages(), [])


if __name__ == "__main__":
    unittest.main()
