"""Runs each pod's container as a local process, with the command, variables and files of its spec.

A pod gets a loopback address in place of 0.0.0.0, and folders in place of its mounts. It is ready
when its own readiness probe succeeds. A deleted pod stays until its preStop hook and its process
have ended.
"""

import base64
import http.client
import os
import re
import ssl
import subprocess
import sys
import threading
import traceback
from dataclasses import dataclass
from typing import Any

from control_plane import NAMESPACE, kubectl, run
from kubernetes import client, config

PODS_MAX = 8
FINALIZER = "varve.dev/test-kubelet"


def address_of(pod_name):
    return f"127.0.1.{int(pod_name.rsplit('-', 1)[1]) + 1}"


def publish_names(folder, release):
    """Does what the headless service's DNS records do."""
    pods = [f"{release}-{number}" for number in range(PODS_MAX)]
    hosts = folder / "hosts"
    hosts.write_text("127.0.0.1 localhost kubernetes.default.svc\n" + "".join(
        f"{address_of(pod)} {pod}.{release}-nodes.{NAMESPACE}.svc\n" for pod in pods))
    run("mount", "--bind", hosts, "/etc/hosts")


@dataclass
class Container:
    process: subprocess.Popen[bytes]
    environment: dict[str, str]
    hook: subprocess.Popen[bytes] | None = None

    def kill(self) -> None:
        for process in filter(None, (self.hook, self.process)):
            process.kill()
            process.wait()


class Kubelet:
    """`before_stop(name)` is called after a deleted pod's hook, while its process still runs.
    The pods that are named in `lost` are killed, and not started."""

    def __init__(self, control_plane, before_stop):
        config.load_kube_config(os.environ["KUBECONFIG"])
        self.api = client.CoreV1Api()
        self.control_plane = control_plane
        self.folder = control_plane.folder
        self.before_stop = before_stop
        self.running = {}  # containers by the pod's name
        self.lost = set()
        self.stopping = threading.Event()
        self.thread = threading.Thread(target=self._loop)
        self.thread.start()

    def _loop(self):
        while not self.stopping.wait(1):
            try:
                self._step()
            except Exception:  # a pod may vanish at any moment
                traceback.print_exc(limit=1)

    def _step(self):
        for pod in self.api.list_namespaced_pod(NAMESPACE).items:
            name = pod.metadata.name
            if name in self.running and (name in self.lost
                                         or self.running[name].process.poll() is not None):
                self.running[name].kill()
                del self.running[name]
            if pod.metadata.deletion_timestamp:
                self._terminate(pod)
                continue
            if name not in self.running and name not in self.lost:
                self._set_finalizers(name, [FINALIZER])
                self.running[name] = self._start(pod)
            ready = str(self._is_ready(pod))
            if [one.status for one in pod.status.conditions or []] != [ready]:
                condition = {"type": "Ready", "status": ready,
                             "lastTransitionTime": pod.metadata.creation_timestamp}
                self.api.patch_namespaced_pod_status(
                    pod.metadata.name, NAMESPACE,
                    {"status": {"phase": "Running", "conditions": [condition]}})

    def _set_finalizers(self, name: str, finalizers: list[str]) -> None:
        self.api.patch_namespaced_pod(
            name, NAMESPACE, [{"op": "add", "path": "/metadata/finalizers", "value": finalizers}])

    def _terminate(self, pod: Any) -> None:
        name, lifecycle = pod.metadata.name, pod.spec.containers[0].lifecycle
        if container := self.running.get(name):
            if lifecycle and not container.hook:
                with (self.folder / f"hook-{name}.log").open("w") as log:
                    container.hook = subprocess.Popen(
                        lifecycle.pre_stop._exec.command, env=container.environment, stdout=log,
                        stderr=log)
            if container.hook and container.hook.poll() is None:
                return
            self.before_stop(name)
            container.process.terminate()
            container.process.wait()
            del self.running[name]
        self._set_finalizers(name, [])

    def _mount(self, volume):
        if volume.persistent_volume_claim:
            name, files = volume.persistent_volume_claim.claim_name, {}
        elif volume.config_map:
            name = volume.config_map.name
            data = self.api.read_namespaced_config_map(name, NAMESPACE).data
            files = {key: text.encode() for key, text in data.items()}
        elif volume.secret:
            name = volume.secret.secret_name
            data = self.api.read_namespaced_secret(name, NAMESPACE).data
            files = {key: base64.b64decode(text) for key, text in data.items()}
        else:
            name, files = volume.name, {}
        folder = self.folder / "volumes" / name
        folder.mkdir(parents=True, exist_ok=True)
        for key, content in files.items():
            (folder / "new").write_bytes(content)
            (folder / "new").rename(folder / key)
        return folder

    def _start(self, pod):
        name, container = pod.metadata.name, pod.spec.containers[0]
        volumes = {volume.name: volume for volume in pod.spec.volumes}
        replacements = {mount.mount_path: str(self._mount(volumes[mount.name]))
                        for mount in container.volume_mounts}
        environment = {key: os.environ[key] for key in ("PATH", "PYTHONPATH")}
        if container.command:
            command = container.command
            replacements["0.0.0.0"] = address_of(name)
        else:  # the operator image's entry point, with the pod's own permissions
            command = [sys.executable, "-B", "-m", "varve_operator", "--interval=1"]
            token = kubectl("create", "token", pod.spec.service_account_name).stdout.strip()
            environment["KUBECONFIG"] = self.control_plane.write_kubeconfig("operator", token)

        def localize(text):
            text = re.sub("|".join(map(re.escape, replacements)),
                          lambda found: replacements[found[0]], text)
            return re.sub(r"\$\((\w+)\)", lambda found: environment[found[1]], text)

        for variable in container.env or []:
            field = variable.value_from and variable.value_from.field_ref.field_path
            environment[variable.name] = (name if field == "metadata.name"
                                          else localize(variable.value or ""))
        with (self.folder / f"pod-{name}.log").open("a") as log:
            words = [localize(word) for word in command + (container.args or [])]
            return Container(subprocess.Popen(words, env=environment, stdout=log, stderr=log),
                             environment)

    @staticmethod
    def _is_ready(pod):
        container = pod.spec.containers[0]
        if not container.readiness_probe:
            return True
        probe = container.readiness_probe.http_get
        port = next(one.container_port for one in container.ports if one.name == probe.port)
        target = address_of(pod.metadata.name), port
        if probe.scheme == "HTTPS":  # a kubelet does not verify the certificate either
            connection = http.client.HTTPSConnection(*target, timeout=5,
                                                     context=ssl._create_unverified_context())
        else:
            connection = http.client.HTTPConnection(*target, timeout=5)
        try:
            connection.request("GET", probe.path)
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()

    def stop(self):
        self.stopping.set()
        self.thread.join()
        for container in self.running.values():
            container.kill()
