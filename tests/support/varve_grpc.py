"""Generates the Python stubs of varve.v1 into a temporary folder, and connects to `varve serve`."""

import atexit
import base64
import importlib
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import grpc
from varve_server import TIMEOUT

ROOT = Path(__file__).resolve().parents[2]
GENERATED = tempfile.mkdtemp(prefix="varve-stubs-")
atexit.register(shutil.rmtree, GENERATED)
subprocess.run(["protoc", f"-I{ROOT}/proto", f"--python_out={GENERATED}", f"--grpc_out={GENERATED}",
                f"--plugin=protoc-gen-grpc={shutil.which('grpc_python_plugin')}",
                "varve/v1/broker.proto"], check=True)
sys.path.insert(0, GENERATED)
pb = importlib.import_module("varve.v1.broker_pb2")
stubs = importlib.import_module("varve.v1.broker_pb2_grpc")


class Client:
    """`client.Produce(topic="a")` builds the request and calls the method."""

    def __init__(self, server, login=None, credentials=None, options=()):
        address = server.addresses["grpc"]
        options = [("grpc.enable_http_proxy", 0), ("grpc.use_local_subchannel_pool", 1), *options]
        self.channel = (grpc.secure_channel(address, credentials, options) if credentials
                        else grpc.insecure_channel(address, options))
        self.stub = stubs.BrokerStub(self.channel)
        self.metadata = []
        if login:
            encoded = base64.b64encode(login.encode()).decode()
            self.metadata = [("authorization", "Basic " + encoded)]

    def call(self, method, request):
        return getattr(self.stub, method)(request, timeout=TIMEOUT, metadata=self.metadata)

    def __getattr__(self, method):
        request = getattr(pb, method.removesuffix("Stream") + "Request")
        return lambda **fields: self.call(method, request(**fields))

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.channel.close()
