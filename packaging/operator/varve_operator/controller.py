"""One pass over the resources of a namespace."""

import functools
import logging
from collections.abc import Callable
from typing import Any

from kubernetes import client
from kubernetes.client.rest import ApiException

from . import topics
from .broker import Broker, BrokerError, Row
from .outcome import Outcome, Resource
from .scaling import reconcile_cluster

API = ("varve.dev", "v1alpha1")
TIMEOUT: dict[str, Any] = {"_request_timeout": 30}
log = logging.getLogger("varve-operator")


class Controller:
    """Acts for the cluster of `broker`. Several may share a namespace."""

    def __init__(self, namespace: str, broker: Broker) -> None:
        self.namespace = namespace
        self.broker = broker
        self.apps = client.AppsV1Api()
        self.objects = client.CustomObjectsApi()

    def run_once(self) -> None:
        clusters = {one["metadata"]["name"]: one for one in self.fetch("varveclusters")}
        own = clusters.get(self.broker.name)
        if own:
            self.report("varveclusters", own, functools.partial(self.scale, own))

        @functools.cache
        def listing() -> dict[str, Row] | str:
            try:
                return {row["topic"]: row for row in self.broker.topic("list")}
            except BrokerError as error:
                return str(error)

        everyone = self.fetch("varvetopics")
        for resource in everyone:
            cluster = (topics.managed(resource) or topics.claim(resource)).rsplit("/", 1)[0]
            if cluster == self.broker.name or cluster not in clusters:
                nodes = clusters.get(cluster, {}).get("spec", {}).get("replicas")
                self.report("varvetopics", resource,
                            functools.partial(self.topic, resource, everyone, nodes, listing))

    def scale(self, resource: Resource) -> Outcome:
        name = self.broker.name
        scale = self.apps.read_namespaced_stateful_set_scale(name, self.namespace, **TIMEOUT)

        def resize(pods: int) -> None:
            scale.spec.replicas = pods  # with the version that was read, so a race fails
            self.apps.replace_namespaced_stateful_set_scale(name, self.namespace, scale, **TIMEOUT)

        outcome = reconcile_cluster(resource, scale.spec.replicas or 0, resize, self.broker)
        outcome.fields["replicas"] = scale.status.replicas
        return outcome

    def topic(self, resource: Resource, everyone: list[Resource], nodes: int | None,
              listing: Callable[[], dict[str, Row] | str]) -> Outcome | None:
        name, metadata = topics.topic_name(resource), resource["metadata"]
        if "deletionTimestamp" in metadata:
            if (nodes is not None and topics.deletes_topic(resource)
                    and topics.FINALIZER in metadata.get("finalizers", [])):
                self.broker.topic("delete", name, "--if-exists")
                log.info("deleted topic %r", name)
            self.set_finalizer(resource, False)
            return None
        if nodes is None:
            return Outcome("ClusterNotFound", "no VarveCluster here has the name in spec.cluster")
        if refused := topics.refusal(resource, everyone, nodes):
            return refused
        existing = listing()
        if isinstance(existing, str):
            return Outcome("Unavailable", existing)
        self.set_finalizer(resource, resource["spec"].get("deletionPolicy") == "Delete")
        return topics.reconcile_topic(resource, existing.get(name), self.broker)

    def set_finalizer(self, resource: Resource, wanted: bool) -> None:
        metadata = resource["metadata"]
        old = metadata.get("finalizers", [])
        if (topics.FINALIZER in old) == wanted:
            return
        new = [one for one in old if one != topics.FINALIZER] + [topics.FINALIZER] * wanted
        change = {"metadata": {"finalizers": new, "resourceVersion": metadata["resourceVersion"]}}
        self.objects.patch_namespaced_custom_object(
            *API, self.namespace, "varvetopics", metadata["name"], change, **TIMEOUT)

    def fetch(self, plural: str) -> list[Resource]:
        found = self.objects.list_namespaced_custom_object(*API, self.namespace, plural, **TIMEOUT)
        return list(found["items"])

    def report(self, plural: str, resource: Resource, step: Callable[[], Outcome | None]) -> None:
        """Runs `step` and stores its outcome. A failure of one resource does not stop the rest."""
        metadata = resource["metadata"]
        try:
            outcome = step()
        except BrokerError as error:
            outcome = Outcome("Failed", str(error))
        except ApiException as error:
            outcome = Outcome("Failed", f"Kubernetes returned {error.status} {error.reason}")
        if outcome is None or (status := outcome.status(resource)) == resource.get("status"):
            return
        log.info("%s/%s: %s %r", plural, metadata["name"], outcome.reason, outcome.message)
        # The uid keeps the status from a new resource of the same name.
        change = {"metadata": {"uid": metadata["uid"]}, "status": status}
        try:
            self.objects.patch_namespaced_custom_object_status(
                *API, self.namespace, plural, metadata["name"], change, **TIMEOUT)
        except ApiException as error:
            log.warning("cannot store the status of %s: %s", metadata["name"], error.reason)
