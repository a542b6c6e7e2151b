"""SASL OAUTHBEARER and re-authentication, against an issuer on loopback."""

import socket
import struct
import subprocess
import tempfile
import time
import unittest
from pathlib import Path
from types import SimpleNamespace

import jwt
from common import make_producer, read_all, send, values_of
from confluent_kafka import KafkaError
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from kafka import KafkaProducer
from mock_issuer import Issuer
from varve_cluster import json_lines, varve
from varve_server import TIMEOUT, Server, wait_until


class Link:
    """One connection, for what clients do not send or do not show."""

    def __init__(self, address):
        with socket.create_connection(address.rsplit(":", 1), TIMEOUT) as peer:
            self.stream = peer.makefile("rwb")

    def send(self, key, body, version=1):
        self.stream.write(struct.pack(">ihhih", 10 + len(body), key, version, 0, -1) + body)
        self.stream.flush()

    def call(self, key, body, version=1):
        """Returns None if the server closes the connection."""
        self.send(key, body, version)
        size = self.stream.read(4)
        return self.stream.read(int.from_bytes(size, "big"))[4:] if size else None

    def is_served(self):
        return self.call(3, bytes(4)) is not None

    def log_in(self, message, mechanism=b"OAUTHBEARER"):
        """Returns "ok", "closed", or the error."""
        if code := self.call(17, struct.pack(">h", len(mechanism)) + mechanism)[1]:
            return f"handshake error {code}"
        reply = self.call(36, struct.pack(">i", len(message)) + message.encode())
        if reply is None:
            return "closed"
        self.lifetime_ms = int.from_bytes(reply[-8:], "big")
        return f"{reply[1]}: {reply[4:-12].decode()}" if reply[1] else "ok"


def bearer(token, identity=""):
    return f"n,{identity},\1auth=Bearer {token}\1extension=ignored\1\1"


class OAuth(unittest.TestCase):
    def setUp(self):
        self.issuer = self.enterContext(Issuer())

    def serve(self, settings=None):
        self.server = self.enterContext(Server({**self.issuer.settings, **(settings or {})}))

    def link(self):
        link = Link(self.server.address)
        self.addCleanup(link.stream.close)
        return link

    def log_in(self, token):
        return self.link().log_in(bearer(token))

    def await_event(self, words, event="security_warning"):
        wait_until(lambda: words in str(self.server.events(event)), words)

    def test_a_restart_without_the_issuer_does_not_open_the_broker(self):
        self.serve()
        self.server.stop()
        self.server.settings = {}
        with self.assertRaisesRegex(RuntimeError, "has required tokens or client certificates"):
            self.server.start()
        self.server.settings = {"auth.mechanisms": "[]"}
        self.server.start()
        self.assertTrue(self.link().is_served())

    def client(self):
        return {"security.protocol": "SASL_PLAINTEXT", **self.issuer.client_settings}

    def test_real_clients_get_the_rights_of_the_token(self):
        self.serve({"auth.super_users": "alice"})
        address = self.server.address
        self.assertEqual(send(make_producer(address, **self.client()), "t", [b"a"]), [])
        producer = KafkaProducer(
            bootstrap_servers=address, security_protocol="SASL_PLAINTEXT", api_version=(2, 0),
            sasl_mechanism="OAUTHBEARER",
            sasl_oauth_token_provider=SimpleNamespace(token=self.issuer.token))
        self.addCleanup(producer.close)
        producer.send("t", b"b").get(TIMEOUT)
        self.assertEqual(values_of(read_all(address, "t", **self.client())), [b"a", b"b"])
        other = self.issuer.token(sub="bob")
        self.issuer.token = lambda: other
        (error,) = send(make_producer(address, **self.client()), "t", [b"c"])
        self.assertEqual(error.code(), KafkaError.TOPIC_AUTHORIZATION_FAILED)

    def test_every_algorithm_accepts_only_its_own_signature(self):
        self.serve()
        keys = dict.fromkeys(["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"],
                             rsa.generate_private_key(65537, 2048))
        keys.update(ES256=None, ES384=ec.generate_private_key(ec.SECP384R1()),
                    ES512=ec.generate_private_key(ec.SECP521R1()),
                    EdDSA=ed25519.Ed25519PrivateKey.generate())
        for algorithm, key in keys.items():
            with self.subTest(algorithm):
                self.issuer.add_key(algorithm, algorithm, key)
                token, other = self.issuer.token(), self.issuer.token(sub="admin")
                self.assertEqual(self.log_in(token), "ok")
                altered = other[:other.rindex(".")] + token[token.rindex("."):]
                self.assertIn("signature", self.log_in(altered))
        for unfit in [{"use": "enc"}, {"key_ops": ["encrypt"]}, {"alg": "ES384"},
                      {"algorithm": "RS256", "key": rsa.generate_private_key(65537, 1024)}]:
            self.issuer.add_key("unfit", **unfit)
            self.assertIn("signature", self.log_in(self.issuer.token()))

    def test_both_names_of_eddsa_are_accepted_in_keys_and_tokens(self):
        self.serve()
        jwt.register_algorithm("Ed25519", jwt.algorithms.OKPAlgorithm())
        self.addCleanup(jwt.unregister_algorithm, "Ed25519")
        for published in "EdDSA", "Ed25519":
            self.issuer.add_key(published, "EdDSA", ed25519.Ed25519PrivateKey.generate(),
                                alg=published)
            for algorithm in "EdDSA", "Ed25519":
                self.assertEqual(self.log_in(self.issuer.token({"algorithm": algorithm})), "ok")

    def test_claims_and_headers_are_checked(self):
        self.serve({"auth.oauth.clock_skew": "10m"})
        now = time.time()
        for claims, outcome in [
                ({"aud": ["other", "varve"]}, "^ok"), ({"exp": now - 5, "nbf": now + 60}, "^ok"),
                ({"exp": 1e300, "roles": "x" * 20_000}, "^ok"),
                ({"signer": {"headers": {}}}, "^ok"),
                ({"iss": self.issuer.url + "/"}, "^58.*issuer"), ({"iss": None}, "issuer"),
                ({"aud": "*"}, "audience"), ({"aud": None}, "audience"),
                ({"exp": now - 601}, "expired"), ({"exp": None}, "no expiry"),
                ({"nbf": now + 3000}, "not valid yet"), ({"nbf": "now"}, "not valid yet"),
                ({"sub": None}, "user name"), ({"sub": "*"}, "user name"),
                ({"signer": {"algorithm": "none", "key": None}}, "algorithm"),
                ({"signer": {"algorithm": "HS256", "key": "secret"}}, "algorithm"),
                ({"signer": {"headers": {"crit": ["x"], "x": 1}}}, "critical")]:
            self.assertRegex(self.log_in(self.issuer.token(**claims)), outcome)
        token = self.issuer.token(sub="a,b")
        for message, outcome in [(bearer(token, "a=a=2Cb"), "^ok"), (bearer("a.b.c"), "JWT"),
                                 (bearer(token, "a=admin"), "identity"), (token, "malformed"),
                                 (bearer(""), "malformed"), ("", "malformed")]:
            self.assertRegex(self.link().log_in(message), outcome)
        self.assertNotIn("eyJ", self.server.log())

    def test_other_kinds_of_token_are_refused(self):
        self.serve({"auth.oauth.audiences": "kafka,*"})
        self.await_event("other applications")
        self.await_event("full access")
        for claims in [{"aud": None, "token_use": "access"}, {"typ": "Bearer", "nonce": "n"},
                       {"at_hash": "h"}, {"signer": {"headers": {"typ": "at+jwt"}}}]:
            self.assertEqual(self.log_in(self.issuer.token(**claims)), "ok")
        for claims in [{"token_use": "id"}, {"typ": "ID"}, {"typ": "Refresh"},
                       {"aud": "shop", "at_hash": "h"}, {"events": {"logout": {}}},
                       {"cnf": {"x5t#S256": "h"}},
                       {"signer": {"headers": {"typ": "application/Logout+JWT"}}}]:
            self.assertRegex(self.log_in(self.issuer.token(**claims)), "^58.*; send a")

    def test_bound_tokens_are_admitted_on_request(self):
        self.serve({"auth.oauth.accept_bound_tokens": "true"})
        self.assertEqual(self.log_in(self.issuer.token(cnf={"x5t#S256": "h"})), "ok")

    def test_required_claims(self):
        required = {"token_use": "id", "scope": "read,write", "isStaff": "true",
                    "kubernetes.io.namespace": "shop", "groups": "ops"}
        self.serve({"auth.oauth.audiences": "*", "auth.super_users": "alice",
                    **{"auth.oauth.required_claims." + name: required[name] for name in required}})
        good = {"token_use": "id", "scope": "email write", "isStaff": True,
                "kubernetes.io": {"namespace": "shop"}, "groups": ["dev", "ops"]}
        self.assertEqual(self.log_in(self.issuer.token(**good)), "ok")
        for name in good:
            for wrong in [None, False, "rewrite ops", [["ops"]], {"namespace": "x"}]:
                self.assertIn(name, self.log_in(self.issuer.token(**{**good, name: wrong})))
        self.assertEqual(self.server.events("security_warning"), [])

    def test_each_issuer_has_its_own_keys_and_users(self):
        other, down = self.enterContext(Issuer()), self.enterContext(Issuer())
        down.fault = (503, "")
        self.serve({"auth.super_users": "b:alice", "auth.oauth.issuers.b.principal_prefix": "b:",
                    "auth.oauth.issuers.c.share_principals": "true",
                    **{key.replace("oauth", "oauth.issuers." + name): value
                       for name, one in [("b", other), ("c", down)]
                       for key, value in one.settings.items()}})
        for token, outcome in [(down.token(), "closed"), (other.token(sub=None), "user name"),
                               (self.issuer.token(sub="b:alice"), "another issuer"),
                               (other.token(iss=self.issuer.url), "signature"),
                               (other.token(iss="unknown"), "issuers")]:
            self.assertIn(outcome, self.log_in(token))
        for self.issuer, codes in [(self.issuer, [KafkaError.TOPIC_AUTHORIZATION_FAILED]),
                                   (other, [])]:
            errors = send(make_producer(self.server.address, **self.client()), "t", [b"a"])
            self.assertEqual([error.code() for error in errors], codes)
        self.server.stop()
        del self.server.settings["auth.oauth.issuers.c.share_principals"]
        self.assertRaisesRegex(RuntimeError, "principal_prefix", self.server.start)

    def test_a_token_cannot_become_a_stored_user(self):
        self.serve({"auth.admin_password": "secret"})
        self.assertIn("user with a password", self.log_in(self.issuer.token(sub="admin")))
        link = self.link()
        self.assertEqual(link.log_in(bearer(self.issuer.token())), "ok")
        password = Path(self.enterContext(tempfile.TemporaryDirectory())) / "password"
        password.write_text("secret")
        varve("user", "create", "alice", "--new-password-file", password, "--user", "admin",
              "--password-file", password, "--broker", self.server.address)
        self.assertFalse(link.is_served())
        self.assertIn("user with a password", self.log_in(self.issuer.token()))

    def test_a_key_set_behind_a_rotating_token(self):
        file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "token"
        file.write_text("first-secret")
        self.issuer.authorization = "Bearer second-secret"
        self.serve({"auth.oauth.jwks_token_file": file})
        self.await_event("jwks_token_file", "token_keys_failed")
        file.write_bytes("second-secret\r\n".encode("utf-8-sig"))
        self.assertEqual(self.log_in(self.issuer.token()), "ok")
        self.assertNotIn("-secret", self.server.log())
        self.server.stop()
        for content, error in [(b"a\r\nb", "one token"), ("ab".encode("utf-16"), "not UTF-8")]:
            file.write_bytes(content)
            self.assertRaisesRegex(RuntimeError, error, self.server.start)

    def test_a_key_that_leaves_the_file_stops_working(self):
        file = Path(self.enterContext(tempfile.TemporaryDirectory())) / "keys.json"
        file.write_text(self.issuer.key_set())
        self.serve({"auth.oauth.jwks_url": "", "auth.oauth.jwks_file": file,
                    "auth.oauth.refresh_interval": "20ms", "auth.oauth.principal_claim": "azp",
                    "auth.oauth.audiences": "*"})
        token = self.issuer.token(sub=None, aud=None, azp="app")
        self.assertEqual(self.log_in(token), "ok")
        file.write_text('{"keys": []}')
        wait_until(lambda: "signature" in self.log_in(token), "the key's removal")
        self.await_event("no usable key")
        self.server.stop()
        self.assertRaisesRegex(RuntimeError, "expected a signing key", self.server.start)

    def test_keys_that_cannot_be_loaded_are_a_finding(self):
        def await_checks(*expected):
            wait_until(lambda: expected == tuple(one["check"] for one in json_lines(varve(
                "health", "--json", "--broker", self.server.address, "--user", "admin",
                "--password-file", password, check=False).stdout)), str(expected))

        password = Path(self.enterContext(tempfile.TemporaryDirectory())) / "password"
        password.write_text("secret")
        self.issuer.fault = (503, "")
        self.serve({"auth.super_users": "admin", "auth.users.admin": "secret",
                    "auth.oauth.refresh_interval": "20ms"})
        await_checks("token-keys-missing")
        self.issuer.fault = None
        await_checks()
        self.issuer.fault = (200, "<html>")
        await_checks("token-keys-reload")
        self.issuer.fault = None
        await_checks()

    def test_an_outage_of_the_issuer_rejects_nobody(self):
        self.issuer.fault = (503, "")
        self.serve()
        old = self.issuer.token()
        self.assertEqual(self.log_in(old), "closed")
        self.issuer.fault = None
        self.assertEqual(self.log_in(old), "ok")
        for fault in [(500, '{"keys": []}'), (200, "<html>"), (200, " " * 2**21 + '{"keys": []}'),
                      (200, '{"keys": []}'), (200, '{"keys": [{"kty": "oct"}]}')]:
            self.issuer.fault = fault
            self.issuer.add_key("second")
            self.assertEqual(self.log_in(self.issuer.token()), "closed")
            self.assertEqual(self.log_in(old), "ok")
        self.issuer.fault = None
        self.assertEqual(self.log_in(self.issuer.token()), "ok")

    def test_unknown_keys_do_not_flood_the_issuer(self):
        self.serve({"auth.oauth.refresh_interval_min": "1h", "kafka.login_timeout": "3s"})
        wait_until(lambda: self.server.events("token_keys_loaded"), "the keys")
        self.issuer.add_key("second")
        self.assertEqual(self.log_in(self.issuer.token()), "closed")
        self.assertEqual(self.issuer.loads, 1)

    def test_the_certificate_of_the_issuer_is_verified(self):
        folder = self.enterContext(tempfile.TemporaryDirectory())
        subprocess.run("openssl req -x509 -newkey ed25519 -nodes -subj /CN=issuer -keyout key -out "
                       "pem -addext subjectAltName=IP:127.0.0.1".split(),
                       cwd=folder, check=True, capture_output=True)
        self.issuer = self.enterContext(Issuer((f"{folder}/pem", f"{folder}/key")))
        for authority, outcome in [(f"{folder}/pem", "ok"), ("", "closed")]:
            self.serve({"auth.oauth.authority": authority})
            self.assertEqual(self.log_in(self.issuer.token()), outcome)

    def test_a_session_ends_with_its_token_unless_it_is_renewed(self):
        self.serve({"auth.oauth.clock_skew": "0"})

        def start_sessions():
            message = bearer(self.issuer.token(exp=time.time() + 0.5))
            links = self.link(), self.link()
            return all(link.log_in(message) == "ok" for link in links) and links

        renewed, expiring = wait_until(start_sessions, "two logins")
        wait_until(lambda: not expiring.is_served(), "the expiry")
        self.assertEqual(renewed.log_in(bearer(self.issuer.token())), "ok")
        self.assertTrue(renewed.is_served())

    def test_an_abandoned_renewal_releases_its_fetch_session(self):
        self.serve({"auth.oauth.refresh_interval_min": "1h", "auth.super_users": "alice",
                    "broker.fetch_cache_partitions_max": "1"})
        wait_until(lambda: self.server.events("token_keys_loaded"), "the keys")
        first, second = self.link(), self.link()
        for link in first, second:
            self.assertEqual(link.log_in(bearer(self.issuer.token())), "ok")
        topics = struct.pack(">ih1s", 1, 1, b"t")
        first.call(3, topics)  # creates it
        fetch = (struct.pack(">4ib2i", -1, 0, 1, 1000, 0, 0, 0) + topics
                 + struct.pack(">2i2q2i", 1, 0, 0, -1, 1000, 0))

        def gets_session(link):
            return any(link.call(1, fetch, version=7)[6:10])

        wait_until(lambda: gets_session(first), "the only session")
        self.assertFalse(gets_session(second))
        self.issuer.add_key("second")
        message = bearer(self.issuer.token()).encode()
        first.call(17, b"\0\x0bOAUTHBEARER")
        first.send(36, struct.pack(">i", len(message)) + message)
        first.stream.close()
        wait_until(lambda: gets_session(second), "the session's release")

    def test_a_renewal_keeps_its_user_and_mechanism(self):
        self.serve({"kafka.session_lifetime_max": "5m", "auth.users.ann": "secret"})
        token, password = (bearer(self.issuer.token()),), ("\0ann\0secret", b"PLAIN")
        for first, second, outcome in [
                (password, password, "ok"), (token, password, "handshake error 34"),
                (password, ("\0ann\0wrong", b"PLAIN"), "invalid user name or password"),
                (token, (bearer(self.issuer.token(sub="bob")),), "cannot change the user")]:
            link = self.link()
            self.assertEqual((link.log_in(*first), link.lifetime_ms), ("ok", 300_000))
            self.assertIn(outcome, link.log_in(*second))
            self.assertEqual(link.is_served(), outcome == "ok")


if __name__ == "__main__":
    unittest.main()
