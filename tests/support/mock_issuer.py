"""An OAuth issuer on loopback, which serves its key set and signs tokens."""

import json
import ssl
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import jwt
from cryptography.hazmat.primitives.asymmetric import ec


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.loads += 1
        if self.headers["Authorization"] != self.server.authorization:
            return self.reply(403, "")
        self.reply(*(self.server.fault or (200, self.server.key_set())))

    def reply(self, status, body):
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", len(body))
        self.end_headers()
        try:
            self.wfile.write(body.encode())
        except ConnectionError:  # the broker stops reading an oversized body
            pass

    def log_message(self, *_):
        pass


class Issuer(ThreadingHTTPServer):
    """`tls` is the files of a certificate and its key."""

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*tls)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.settings = {"auth.oauth.jwks_url": self.url + "/keys", "auth.oauth.issuer": self.url,
                         "auth.oauth.audiences": "varve,kafka",
                         "auth.oauth.refresh_interval_min": "20ms"}
        self.client_settings = {  # for confluent-kafka
            "sasl.mechanism": "OAUTHBEARER",
            "oauth_cb": lambda _: (self.token(), time.time() + self.lifetime)}
        self.published = {}  # by key id
        self.lifetime = 3600
        self.fault = None  # the status and body that replace the key set
        self.authorization = None  # the header that a download must have
        self.loads = 0
        self.add_key("first")
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def add_key(self, name, algorithm="ES256", key=None, **fields):
        """Publishes a key, and signs with it from now on."""
        key = key or ec.generate_private_key(ec.SECP256R1())
        public = jwt.algorithms.get_default_algorithms()[algorithm].to_jwk(key.public_key())
        self.published[name] = {**json.loads(public), "kid": name, **fields}
        self.signer = {"key": key, "algorithm": algorithm, "headers": {"kid": name}}

    def key_set(self):
        return json.dumps({"keys": list(self.published.values())})

    def token(self, signer=None, **claims):
        """A claim that is None is left out."""
        now = int(time.time())
        claims = {"iss": self.url, "aud": "kafka", "sub": "alice", "iat": now,
                  "exp": now + self.lifetime, **claims}
        return jwt.encode({name: value for name, value in claims.items() if value is not None},
                          **{**self.signer, **(signer or {})})

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()
