"""run.py APPLICATION OWNER: runs it on one node and as a cluster, and checks what it has stored."""

import os
import socket
import subprocess
import sys
import tempfile

CERTIFICATE = ("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -days 2 "
               "-subj /CN=test -addext subjectAltName=IP:127.0.0.1 -keyout key.pem "
               "-out certificate.pem").split()


def main(application: str, owner: str) -> None:
    with socket.socket() as reserved:  # it never listens, so the node can
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        for address in ("", f"127.0.0.1:{reserved.getsockname()[1]}"):
            with tempfile.TemporaryDirectory() as folder:
                subprocess.run(CERTIFICATE, cwd=folder, check=True, capture_output=True)
                for step in (owner, "check"):
                    subprocess.run([application, address, step], cwd=folder, check=True,
                                   env={**os.environ, "no_proxy": "*"}, timeout=120)


if __name__ == "__main__":
    main(*sys.argv[1:])
