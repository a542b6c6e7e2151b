"""The parts of Kafka's kafka-topics.sh and kafka-acls.sh that librdkafka's tests call."""

import argparse

from kafka import KafkaAdminClient
from kafka.admin import (ACL, ACLFilter, ACLOperation, ACLPermissionType, NewPartitions, NewTopic,
                         ResourcePattern, ResourceType)


def topics(admin, given):
    if given.create:
        config = dict(setting.split("=", 1) for setting in given.config)
        admin.create_topics([NewTopic(given.topic, given.partitions, given.replication_factor,
                                      topic_configs=config)])
    elif given.alter:
        admin.create_partitions({given.topic: NewPartitions(given.partitions)})
    elif given.delete:
        admin.delete_topics([given.topic])
    else:
        raise SystemExit("give --create, --alter or --delete")


def acls(admin, given):
    permission = ACLPermissionType.DENY if given.deny_principal else ACLPermissionType.ALLOW
    fields = (given.deny_principal or given.allow_principal, given.deny_host or given.allow_host,
              ACLOperation[given.operation.upper()], permission,
              ResourcePattern(ResourceType.TOPIC, given.topic))
    if given.remove:
        admin.delete_acls([ACLFilter(*fields)])
    elif admin.create_acls([ACL(*fields)])["failed"]:
        raise SystemExit("the ACL was refused")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("tool", choices=["topics", "acls"])
    for flag in ("create", "alter", "delete", "add", "remove", "force"):
        parser.add_argument("--" + flag, action="store_true")
    for name in ("bootstrap-server", "topic", "operation", "allow-principal", "deny-principal",
                 "allow-host", "deny-host"):
        parser.add_argument("--" + name)
    for name in ("partitions", "replication-factor"):
        parser.add_argument("--" + name, type=int, default=1)
    parser.add_argument("--config", action="append", default=[])
    given = parser.parse_args()
    admin = KafkaAdminClient(bootstrap_servers=given.bootstrap_server, api_version=(2, 4, 0))
    (topics if given.tool == "topics" else acls)(admin, given)


if __name__ == "__main__":
    main()
