"""All gateways of one broker share its records, users and ACLs."""

import base64
import http.client
import json
import socket
import unittest
from datetime import datetime

import confluent_kafka as confluent
import grpc
from varve_grpc import Client
from varve_server import TIMEOUT, Server, wait_until

LISTENERS = ["--grpc", "127.0.0.1:0", "--http", "127.0.0.1:0", "--json-tcp", "127.0.0.1:0"]
USERS = {"auth.users.admin": "admin secret", "auth.users.eve": "eve secret",
         "auth.super_users": "admin"}

# The key, the value, the headers and the timestamp.
RECORD = (b"\x00\xff\xfekey", b"value \x80", [("a", b"\xc3\x28"), ("a", b"text"), ("none", None)],
          1709209800250)


class Denied(Exception):
    pass


class Gateway:
    def __init__(self, server, user):
        self.server, self.user, self.password = server, user, f"{user} secret"


class Kafka(Gateway):
    def config(self):
        return {"bootstrap.servers": self.server.address, "security.protocol": "SASL_PLAINTEXT",
                "sasl.mechanism": "PLAIN", "sasl.username": self.user,
                "sasl.password": self.password, "log_level": 2}

    @staticmethod
    def check(error):
        if error and error.code() == confluent.KafkaError.TOPIC_AUTHORIZATION_FAILED:
            raise Denied
        if error:
            raise confluent.KafkaException(error)

    def write(self, topic, key, value, headers, timestamp):
        producer, errors = confluent.Producer(self.config()), []
        producer.produce(topic, value, key, headers=headers, timestamp=timestamp,
                         on_delivery=lambda error, _: errors.append(error))
        producer.flush(TIMEOUT)
        self.check(errors[0])

    def read(self, topic):
        consumer = confluent.Consumer({**self.config(), "group.id": "unused",
                                       "enable.auto.commit": False, "fetch.wait.max.ms": 50})
        try:
            self.check(consumer.list_topics(topic, TIMEOUT).topics[topic].error)
            consumer.assign([confluent.TopicPartition(topic, 0, 0)])
            (message,) = wait_until(lambda: consumer.consume(1, 0.1), "a record")
            self.check(message.error())
            return message.key(), message.value(), message.headers(), message.timestamp()[1]
        finally:
            consumer.close()


class Grpc(Gateway):
    def call(self, method, **fields):
        with Client(self.server, f"{self.user}:{self.password}") as client:
            try:
                return getattr(client, method)(**fields)
            except grpc.RpcError as error:
                if error.code() == grpc.StatusCode.PERMISSION_DENIED:
                    raise Denied from error
                raise

    def write(self, topic, key, value, headers, timestamp):
        self.call("Produce", topic=topic, records=[{
            "key": key, "value": value, "timestamp_ms": timestamp,
            "headers": [{"name": name, "value": data} for name, data in headers]}])

    def read(self, topic):
        (record,) = self.call("Consume", topic=topic).records
        headers = [(h.name, h.value if h.HasField("value") else None) for h in record.headers]
        return record.key, record.value, headers, record.timestamp_ms


def to_json(data):
    return None if data is None else {"base64": base64.b64encode(data).decode()}


def from_json(value):
    if isinstance(value, dict):
        return base64.b64decode(value["base64"])
    return None if value is None else value.encode()


class Http(Gateway):
    def call(self, method, path, body=None):
        login = base64.b64encode(f"{self.user}:{self.password}".encode()).decode()
        connection = http.client.HTTPConnection(self.server.addresses["http"], timeout=TIMEOUT)
        try:
            connection.request(method, path, body, {"Authorization": "Basic " + login})
            response = connection.getresponse()
            reply = json.load(response)
        finally:
            connection.close()
        if response.status == 403 and reply["error"]["code"] == "access_denied":
            raise Denied
        assert response.status < 300, reply
        return reply

    def write(self, topic, key, value, headers, timestamp):
        self.call("POST", f"/v1/topics/{topic}/records", json.dumps({
            "key": to_json(key), "value": to_json(value), "timestamp": timestamp,
            "headers": [{"name": name, "value": to_json(data)} for name, data in headers]}))

    def read(self, topic):
        (record,) = self.call("GET", f"/v1/topics/{topic}/partitions/0/records")["records"]
        headers = [(one["name"], from_json(one["value"])) for one in record["headers"]]
        timestamp = round(datetime.fromisoformat(record["timestamp"]).timestamp() * 1000)
        return from_json(record["key"]), from_json(record["value"]), headers, timestamp


class JsonTcp(Gateway):
    def call(self, **request):
        address = self.server.addresses["json-tcp"].split(":")
        with socket.create_connection(address, TIMEOUT) as peer, peer.makefile() as replies:
            for one in ({"action": "login", "user": self.user, "password": self.password}, request):
                peer.sendall(json.dumps(one).encode() + b"\n")
                reply = json.loads(replies.readline())
                if reply["status"] != "ok" and reply["error"]["code"] == "access_denied":
                    raise Denied
                assert reply["status"] == "ok", reply
        return reply

    def write(self, topic, *_):
        self.call(action="write", topic=topic, message="text")

    def read(self, topic):
        return self.call(action="read", topic=topic)["messages"]


class Gateways(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.server = cls.enterClassContext(Server(USERS, LISTENERS))

    def test_a_record_reads_back_equal_through_every_gateway(self):
        gateways = [kind(self.server, "admin") for kind in (Kafka, Grpc, Http)]
        for writer in gateways:
            topic = type(writer).__name__
            writer.write(topic, *RECORD)
            for reader in gateways:
                with self.subTest(writer=topic, reader=type(reader).__name__):
                    self.assertEqual(reader.read(topic), RECORD)

    def test_every_gateway_denies_an_unauthorized_principal(self):
        for kind in (Kafka, Grpc, Http, JsonTcp):
            with self.subTest(kind.__name__):
                topic = "private-" + kind.__name__
                admin, eve = kind(self.server, "admin"), kind(self.server, "eve")
                admin.write(topic, *RECORD)
                self.assertTrue(admin.read(topic))
                self.assertRaises(Denied, eve.read, topic)
                self.assertRaises(Denied, eve.write, topic, *RECORD)
                self.assertRaises(Denied, eve.write, "new", *RECORD)
                judge = Grpc(self.server, "admin")
                self.assertEqual(judge.call("Consume", topic=topic).end_offset, 1)
                self.assertNotIn("new", [one.name for one in judge.call("ListTopics").topics])


if __name__ == "__main__":
    unittest.main()
