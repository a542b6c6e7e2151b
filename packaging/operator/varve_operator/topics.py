"""Creates, changes and deletes the topic of a VarveTopic."""

import re

from .broker import Broker, Row
from .outcome import Outcome, Resource

FINALIZER = "varve.dev/delete-topic"
PARTITIONS_MAX = 100_000
NEW_TOPIC = {"partitions": 1, "replicas": 3}


def topic_name(resource: Resource) -> str:
    return str(resource["spec"].get("topicName") or resource["metadata"]["name"])


def claim(resource: Resource) -> str:
    return f"{resource['spec']['cluster']}/{topic_name(resource)}"


def managed(resource: Resource) -> str | None:
    """The claim that the operator has carried out for this resource, if any."""
    topic: str | None = resource.get("status", {}).get("topic")
    return topic


def is_valid(resource: Resource) -> bool:
    """Whether the resource's present specification was applied."""
    applied = resource.get("status", {}).get("appliedGeneration")
    # Deletion raises the generation without changing the specification.
    generation = resource["metadata"]["generation"] - ("deletionTimestamp" in resource["metadata"])
    return managed(resource) == claim(resource) and bool(applied == generation)


def deletes_topic(resource: Resource) -> bool:
    return resource["spec"].get("deletionPolicy") == "Delete" and is_valid(resource)


def refusal(resource: Resource, everyone: list[Resource], nodes: int) -> Outcome | None:
    """What is wrong with a resource, as far as that can be told without the cluster."""
    spec, name = resource["spec"], topic_name(resource)
    if managed(resource) not in (None, claim(resource)):
        return Outcome("Invalid", f"this resource manages {managed(resource)}; spec.cluster and "
                       "spec.topicName cannot be changed, so restore them")
    if not re.fullmatch(r"[A-Za-z0-9._][A-Za-z0-9._-]{0,248}", name):
        return Outcome("Invalid", "the topic name must be up to 249 letters, digits, '.', '_' and "
                       "'-', and not begin with '-'")
    if not 1 <= spec.get("partitions", 1) <= PARTITIONS_MAX:
        return Outcome("Invalid", f"spec.partitions must be from 1 to {PARTITIONS_MAX}")
    if not 1 <= spec.get("replicas", 1) <= nodes:
        return Outcome("Invalid", f"spec.replicas must be from 1 to {nodes}, the number of nodes")
    rivals = [one for one in everyone if (managed(one) or claim(one)) == claim(resource)]
    owner = min(rivals, key=lambda one: (not managed(one), one["metadata"]["creationTimestamp"],
                                         one["metadata"]["name"]))
    if owner is not resource:
        return Outcome("Conflict", f"VarveTopic {owner['metadata']['name']} manages this topic")
    return None


def reconcile_topic(resource: Resource, existing: Row | None, broker: Broker) -> Outcome:
    """`existing` is the topic's row of `varve topic list`. refusal() has accepted the resource."""
    name = topic_name(resource)
    # A count that the resource does not name stays as it is.
    spec: Row = {**{key: (existing or NEW_TOPIC)[key] for key in NEW_TOPIC}, **resource["spec"]}
    config = spec.get("config", {})
    for key in ("write.quorum", "min.insync.replicas"):
        value = str(config.get(key, ""))
        if value.isdecimal() and int(value) > spec["replicas"]:
            return Outcome("Invalid", f"{key} is {value}, which is more than spec.replicas")
    flags = [f"--partitions={spec['partitions']}",
             *(f"--config={key}={value}" for key, value in config.items())]
    if existing is None:
        broker.topic("create", name, f"--replicas={spec['replicas']}", *flags)
    elif existing["partitions"] > spec["partitions"]:
        return Outcome("Invalid", f"the topic has {existing['partitions']} partitions, which "
                       "cannot be removed; raise spec.partitions")
    else:
        # The write quorum may never exceed the replication factor.
        if existing["replicas"] < spec["replicas"]:
            broker.admin("partition", "replicate", name, f"--replicas={spec['replicas']}")
        if not is_valid(resource):
            old_keys = resource.get("status", {}).get("configKeys", [])
            broker.topic("alter", name, *flags,
                         *(f"--reset={key}" for key in old_keys if key not in config))
        if existing["replicas"] > spec["replicas"]:
            broker.admin("partition", "replicate", name, f"--replicas={spec['replicas']}")
    return Outcome("Ready", "", {"topic": claim(resource), "configKeys": sorted(config),
                                 "appliedGeneration": resource["metadata"]["generation"]})
