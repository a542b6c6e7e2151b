"""grpcurl, and the examples in Go and Java, as docs/broker/grpc.md shows them."""

import json
import os
import subprocess
import tempfile
import unittest
from pathlib import Path

from varve_server import Server

ROOT = Path(__file__).resolve().parents[3]
PROTOC = ["protoc", f"-I{ROOT}/proto", "varve/v1/broker.proto"]
JARS = ("grpc-api grpc-context grpc-core grpc-netty grpc-protobuf grpc-protobuf-lite grpc-stub "
        "protobuf guava perfmark-api geronimo-annotation-1.3-spec netty-buffer netty-codec "
        "netty-codec-http netty-codec-http2 netty-common netty-handler netty-handler-proxy "
        "netty-resolver netty-transport").split()


def run(*command, **variables):
    direct = {key: value for key, value in os.environ.items()
              if not key.lower().endswith("_proxy") and "JAVA_" not in key}
    return subprocess.check_output(command, env={**direct, **variables}, text=True, timeout=900)


class Clients(unittest.TestCase):
    def setUp(self):
        self.address = self.enterContext(Server({}, ["--grpc", "127.0.0.1:0"])).addresses["grpc"]
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def assert_example(self, language, *command):
        for offset in range(2):
            self.assertEqual(run(*command, self.address, "greetings"),
                             f"{offset} greeting hello from {language}\n")

    def test_grpcurl(self):
        def grpcurl(method, request, *flags):
            return json.loads(run("grpcurl", "-plaintext", *flags, "-d", json.dumps(request),
                                  self.address, method))

        self.assertIn("varve.v1.Broker\n", run("grpcurl", "-plaintext", self.address, "list"))
        grpcurl("varve.v1.Broker/Produce", {"topic": "orders", "records": [{"value": "aGk="}]})
        page = grpcurl("varve.v1.Broker/Consume", {"topic": "orders"})
        self.assertEqual((page["records"][0]["value"], page["next_offset"]), ("aGk=", "1"))
        health = grpcurl("grpc.health.v1.Health/Check", {}, "-import-path", "/usr/share/grpc-proto",
                         "-proto", "grpc/health/v1/health.proto")
        self.assertEqual(health, {"status": "SERVING"})

    def test_go(self):
        sources, program = self.folder / "src", self.folder / "client"
        sources.mkdir()
        run(*PROTOC, f"--go_out={sources}", f"--go-grpc_out={sources}")
        run("go", "build", "-o", program, ROOT / "examples/grpc/client.go", GO111MODULE="off",
            CGO_ENABLED="0", GOPATH=f"{self.folder}:/usr/share/gocode",
            GOCACHE=os.environ["VARVE_TOOLS"] + "/go-cache")
        self.assert_example("Go", program)

    def test_java(self):
        run(*PROTOC, "--plugin=protoc-gen-grpc=/usr/bin/grpc_java_plugin",
            f"--java_out={self.folder}", f"--grpc_out={self.folder}")
        path = ":".join([str(self.folder), *(f"/usr/share/java/{jar}.jar" for jar in JARS)])
        run("javac", "-cp", path, "-d", self.folder, ROOT / "examples/grpc/Client.java")
        self.assert_example("Java", "java", "-cp", path, "Client")


if __name__ == "__main__":
    unittest.main()
