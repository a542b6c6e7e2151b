"""etcd, kube-apiserver and kube-controller-manager on loopback, in a network namespace."""

import json
import os
import secrets
import subprocess

from varve_server import TIMEOUT, wait_until

NAMESPACE = "streams"


def run(*command, text=None, check=True):
    result = subprocess.run(list(map(str, command)), input=text, capture_output=True, text=True,
                            timeout=TIMEOUT)
    if check and result.returncode != 0:
        raise AssertionError(f"{command} failed:\n{result.stderr}")
    return result


def kubectl(*arguments, **options):
    return run("kubectl", "--namespace", NAMESPACE, *arguments, **options)


def get(*arguments):
    return json.loads(kubectl("get", *arguments, "-o", "json").stdout)


class ControlPlane:
    def __init__(self, folder):
        self.folder = folder
        self.processes = []

    def write_kubeconfig(self, name, token):
        cluster = {"server": "https://127.0.0.1:6443",
                   "certificate-authority": f"{self.folder}/certificates/apiserver.crt"}
        path = self.folder / f"{name}.kubeconfig"
        path.write_text(json.dumps({
            "apiVersion": "v1", "kind": "Config", "current-context": "test",
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": token}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
        return str(path)

    def _start(self, *command):
        with (self.folder / f"{command[0]}.log").open("w") as log:
            process = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)
        self.processes.append(process)

    def start(self):
        token = secrets.token_hex()
        (self.folder / "tokens.csv").write_text(f"{token},admin,1,system:masters\n")
        run("openssl", "genrsa", "-out", self.folder / "accounts.key", "2048")
        os.environ["KUBECONFIG"] = self.write_kubeconfig("admin", token)
        os.environ["KUBECACHEDIR"] = str(self.folder / "cache")
        self._start("etcd", "--data-dir=etcd", "--listen-client-urls=http://127.0.0.1:2379",
                    "--advertise-client-urls=http://127.0.0.1:2379")
        # Debian 12's etcd is too old for the watch cache.
        self._start("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--watch-cache=false",
                    "--bind-address=127.0.0.1", "--advertise-address=127.0.0.1",
                    "--endpoint-reconciler-type=none", "--cert-dir=certificates",
                    "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
                    "--service-cluster-ip-range=10.0.0.0/24",
                    "--service-account-issuer=https://localhost",
                    "--service-account-key-file=accounts.key",
                    "--service-account-signing-key-file=accounts.key")
        wait_until(lambda: kubectl("get", "--raw", "/readyz", check=False).returncode == 0,
                   "the API server", pause=1)
        self._start("kube-controller-manager", "--kubeconfig", os.environ["KUBECONFIG"],
                    "--secure-port=0", "--leader-elect=false",
                    "--controllers=statefulset,deployment,replicaset,serviceaccount,disruption")
        kubectl("create", "namespace", NAMESPACE)
        kubectl("label", "namespace", NAMESPACE, "pod-security.kubernetes.io/enforce=restricted")

    def stop(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()
