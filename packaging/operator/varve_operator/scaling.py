"""Brings a StatefulSet to the size of its VarveCluster, one step at a time.

A pod is removed only once its node is decommissioned. The node stays a member and its volume is
kept, so that growing again needs only to recommission it.
"""

from collections.abc import Callable

from .broker import FOUNDERS, Broker, BrokerError, Row
from .outcome import Outcome, Resource

NODES_MAX = 100


def reconcile_cluster(resource: Resource, pods: int, resize: Callable[[int], None],
                      broker: Broker) -> Outcome:
    wanted = resource["spec"]["replicas"]
    if not FOUNDERS <= wanted <= NODES_MAX:
        return Outcome("Invalid", f"spec.replicas is {wanted}; use {FOUNDERS} to {NODES_MAX}")
    if pods < wanted:
        resize(wanted)
        return Outcome("ScalingUp", f"starting {wanted - pods} pods")

    rows = broker.admin("node", "list")
    if not any("controller" in row["roles"] for row in rows):
        return Outcome("Unavailable", "the cluster has no controller")
    nodes = {ordinal: row for row in rows
             if (ordinal := broker.ordinal(row["address"])) is not None}
    if not nodes:  # otherwise every pod would look safe to remove
        return Outcome("Invalid", f"no node has an address like {broker.address(0)}; do not "
                       "override VARVE_CLUSTER_ADVERTISE")
    for ordinal, node in nodes.items():
        if ordinal < wanted and node["state"] != "active":
            broker.admin("node", "recommission", str(node["node"]))
            return Outcome("ScalingUp", f"recommissioning {node['address']}",
                           {"balancedReplicas": 0})
    return (shrink(nodes, wanted, pods, resize, broker)
            or settle(resource, nodes, wanted, broker))


def shrink(nodes: dict[int, Row], wanted: int, pods: int, resize: Callable[[int], None],
           broker: Broker) -> Outcome | None:
    leaving = {ordinal: node for ordinal, node in sorted(nodes.items(), reverse=True)
               if ordinal >= wanted and node["state"] != "decommissioned"}
    # Something else has removed the pod. Its replicas may be the only ones, or a majority.
    if (needed := max(leaving, default=-1) + 1) > pods:
        resize(needed)
        return Outcome("Draining", f"starting {needed - pods} pods that were not decommissioned")
    # All at once, so that no replica moves to a node that leaves next.
    for node in leaving.values():
        if node["state"] == "active":
            broker.admin("node", "decommission", str(node["node"]))
    if leaving:
        replicas = sum(node["replicas"] for node in leaving.values())
        return Outcome("Draining", f"{replicas} replicas are still on nodes that leave")
    if pods > wanted:
        resize(wanted)
        return Outcome("ScalingDown", f"stopping {pods - wanted} pods; their volumes are kept")
    return None


def settle(resource: Resource, nodes: dict[int, Row], wanted: int, broker: Broker) -> Outcome:
    missing = [broker.address(ordinal) for ordinal in range(wanted)
               if nodes.get(ordinal, {}).get("health") != "up"]
    if missing:
        return Outcome("NodesDown", "not up: " + ", ".join(missing))
    balanced = resource.get("status", {}).get("balancedReplicas", FOUNDERS)
    if resource["spec"].get("rebalance", True) and wanted > balanced:
        broker.admin("partition", "rebalance")
    fields = {"balancedReplicas": wanted}
    if moving := broker.admin("partition", "list", "--moving"):
        return Outcome("Moving", f"{len(moving)} partitions are moving", fields)
    try:
        for ordinal in range(wanted):
            broker.admin("node", "can-stop", broker.address(ordinal))
    except BrokerError as error:
        return Outcome("CatchingUp", str(error), fields)
    return Outcome("Ready", f"{wanted} nodes are up", fields)
