"""MinIO, moto, Azurite and a proxy that injects faults. All of them listen on loopback only."""

import base64
import contextlib
import hashlib
import hmac
import json
import os
import random
import socket
import socketserver
import subprocess
import sys
import tempfile
import threading
import urllib.parse
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "support"))
from varve_server import wait_until  # noqa: E402

S3_KEY, S3_SECRET = "testkey", "test/secret+123"
AZURE_KEY = base64.b64encode(b"a key for tests only").decode()


def use_environment(variables):
    """Replaces all cloud settings of this process, so that none of the user's is ever used."""
    for name in list(os.environ):
        if name.startswith(("AWS_", "AZURE_", "MINIO_", "MOTO_", "STORAGE_EMULATOR")):
            del os.environ[name]
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull,
                      AWS_SHARED_CREDENTIALS_FILE=os.devnull, no_proxy="*", **variables)


def curl(*arguments):
    command = ["curl", "-q", "--silent", "--fail", "--noproxy", "*", "--max-time", "30", *arguments]
    return subprocess.run(command, stdout=subprocess.DEVNULL, check=False).returncode == 0


class Service:
    """A server with an empty bucket called "bucket"."""

    stderr = None

    def __init__(self):
        self.folder = tempfile.TemporaryDirectory(prefix="varve-")
        with socket.create_server(("127.0.0.1", 0)) as probe:
            self.port = probe.getsockname()[1]
        use_environment({})
        command, variables = self.command()
        self.process = subprocess.Popen(command, env={**os.environ, **variables},
                                        cwd=self.folder.name, stdout=subprocess.DEVNULL,
                                        stderr=self.stderr)
        try:
            wait_until(lambda: self.process.poll() is not None or self.create_bucket(), command[0])
            assert self.process.poll() is None, f"{command[0]} has exited"
        except BaseException:
            self.close()
            raise

    def close(self):
        self.process.kill()
        self.process.wait()
        self.folder.cleanup()


class Minio(Service):
    url = "s3://bucket"
    wrong_key = {"AWS_SECRET_ACCESS_KEY": "a-wrong-secret"}

    def command(self):
        return (["minio", "server", "--quiet", "--address", f"127.0.0.1:{self.port}",
                 "--certs-dir", "certs", "data"],
                {"MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off",
                 "MINIO_ROOT_USER": S3_KEY, "MINIO_ROOT_PASSWORD": S3_SECRET})

    def request(self, method, path):
        return curl("--aws-sigv4", "aws:amz:us-east-1:s3", "--user", f"{S3_KEY}:{S3_SECRET}",
                    "--request", method, f"http://127.0.0.1:{self.port}/{path}")

    def create_bucket(self):
        return self.request("PUT", "bucket")

    def variables(self, port):
        endpoint = f"http://127.0.0.1:{port}"
        return {"AWS_ENDPOINT_URL": endpoint, "STORAGE_EMULATOR_HOST": endpoint,
                "AWS_ACCESS_KEY_ID": S3_KEY, "AWS_SECRET_ACCESS_KEY": S3_SECRET}


class Moto(Service):
    """S3, IAM and STS. Once it has a user and a role, it checks signatures and policies."""

    url = "s3://bucket"
    stderr = subprocess.DEVNULL  # it logs every request
    keys = ("setup", "setup")

    def command(self):
        return ([sys.executable, "-m", "moto.server", "--host", "127.0.0.1",
                 "--port", str(self.port)], {})

    def client(self, service):
        import boto3
        return boto3.client(service, "us-east-1", endpoint_url=f"http://127.0.0.1:{self.port}",
                            aws_access_key_id=self.keys[0], aws_secret_access_key=self.keys[1])

    def check_signatures(self, after_requests=0):
        assert curl("--header", "Content-Type: text/plain", "--data", str(after_requests),
                    f"http://127.0.0.1:{self.port}/moto-api/reset-auth")

    def create_bucket(self):
        def allow(**statement):
            return json.dumps({"Version": "2012-10-17",
                               "Statement": [{"Effect": "Allow", **statement}]})

        if not curl(f"http://127.0.0.1:{self.port}/moto-api/"):
            return False
        self.client("s3").create_bucket(Bucket="bucket")
        iam = self.client("iam")
        policy = {"PolicyName": "tier", "PolicyDocument": allow(
            Action=["s3:PutObject", "s3:GetObject", "s3:DeleteObject", "s3:ListBucket"],
            Resource="*")}
        iam.create_user(UserName="broker")
        iam.put_user_policy(UserName="broker", **policy)
        trust = allow(Action="sts:AssumeRoleWithWebIdentity", Principal={"Federated": "test"})
        role = iam.create_role(RoleName="broker", AssumeRolePolicyDocument=trust)
        self.role = role["Role"]["Arn"]
        iam.put_role_policy(RoleName="broker", **policy)
        key = iam.create_access_key(UserName="broker")["AccessKey"]
        self.keys = key["AccessKeyId"], key["SecretAccessKey"]
        self.check_signatures()
        return True

    def variables(self, port):
        return {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{port}",
                "AWS_ACCESS_KEY_ID": self.keys[0], "AWS_SECRET_ACCESS_KEY": self.keys[1]}


class Azurite(Service):
    url = "az://bucket"
    wrong_key = {"AZURE_STORAGE_KEY": base64.b64encode(b"a-wrong-secret").decode()}

    def command(self):
        return (["azurite-blob", "--blobHost", "127.0.0.1", "--blobPort", str(self.port),
                 "--disableTelemetry", "--inMemoryPersistence", "--silent"],
                {"AZURITE_ACCOUNTS": f"test:{AZURE_KEY}"})

    @staticmethod
    def sas():
        """An account SAS with all permissions."""
        fields = {"sp": "rwdlac", "ss": "b", "srt": "sco", "st": "", "se": "2200-01-01T00:00:00Z",
                  "sip": "", "spr": "", "sv": "2019-12-12"}
        message = "\n".join(["test", *fields.values(), ""]).encode()
        digest = hmac.new(base64.b64decode(AZURE_KEY), message, hashlib.sha256).digest()
        fields["sig"] = base64.b64encode(digest).decode()
        return urllib.parse.urlencode({name: value for name, value in fields.items() if value})

    def create_bucket(self):
        return curl("--request", "PUT", "--header", "Content-Length: 0",
                    f"http://127.0.0.1:{self.port}/test/bucket?restype=container&{self.sas()}")

    def variables(self, port):
        return {"AZURE_STORAGE_SERVICE_ENDPOINT": f"http://127.0.0.1:{port}/test",
                "AZURE_STORAGE_ACCOUNT": "test", "AZURE_STORAGE_KEY": AZURE_KEY}


class FaultProxy(socketserver.ThreadingTCPServer):
    """Forwards to a local port. A share of the requests meets a fault; `down` refuses them all."""

    daemon_threads = True
    FAULTS = ["throttle", "error", "cut request", "cut response", "flip"]

    def __init__(self, target, share=0.0):
        super().__init__(("127.0.0.1", 0), Forwarder)
        self.port = self.server_address[1]
        self.target, self.share, self.down = target, share, False
        self.random = random.Random(1)
        self.injected = set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def choose(self):
        if self.down:
            return "cut request"
        return self.random.choice(self.FAULTS) if self.random.random() < self.share else None

    def close(self):
        self.shutdown()
        self.server_close()


class Forwarder(socketserver.StreamRequestHandler):
    """One request for each connection."""

    def handle(self):
        with contextlib.suppress(OSError):
            self.forward()

    def forward(self):
        lines = list(iter(lambda: self.rfile.readline().rstrip(), b""))
        if not lines:
            return
        headers = dict(line.lower().split(b": ", 1) for line in lines[1:])
        if b"expect" in headers:
            self.wfile.write(b"HTTP/1.1 100 Continue\r\n\r\n")
        body = bytearray(self.rfile.read(int(headers.get(b"content-length", 0))))
        fault = self.server.choose()
        if fault == "flip" and body:
            body[len(body) // 2] ^= 1  # the server must notice this by Content-MD5
        if fault and (fault != "flip" or body):
            self.server.injected.add(fault)
        if fault in ("throttle", "error"):
            status = b"429" if fault == "throttle" else b"503"
            self.wfile.write(b"HTTP/1.1 %s X\r\nConnection: close\r\n\r\n" % status)
            return
        lines = [line for line in lines if not line.lower().startswith(b"expect:")]
        request = b"\r\n".join([*lines, b"Connection: close", b"", body])
        with socket.create_connection(("127.0.0.1", self.server.target)) as server:
            if fault == "cut request":
                server.sendall(request[:len(request) // 2])
                return
            server.sendall(request)
            response = b"".join(iter(lambda: server.recv(1 << 16), b""))
        self.wfile.write(response[:len(response) // 2] if fault == "cut response" else response)
