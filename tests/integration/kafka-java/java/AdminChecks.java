import static org.apache.kafka.common.config.ConfigResource.Type.*;
import static org.junit.Assert.*;

import com.fasterxml.jackson.databind.JsonNode;
import java.lang.reflect.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.acl.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.quota.*;
import org.apache.kafka.common.resource.*;

@SuppressWarnings({"deprecation", "removal"})
final class AdminChecks extends Checks {
  private static final Set<String> CALLED = ConcurrentHashMap.newKeySet();

  @Override
  void open(JsonNode request, String checkName) {
    super.open(request, checkName);
    Admin real = admin;
    admin = (Admin) Proxy.newProxyInstance(Admin.class.getClassLoader(),
        new Class<?>[] {Admin.class}, (proxy, method, arguments) -> {
          CALLED.add(method.getName());
          try {
            return method.invoke(real, arguments);
          } catch (InvocationTargetException error) {
            throw error.getCause();
          }
        });
  }

  @Check(alone = true)
  void everyCallIsCovered() {
    var local = Set.of("create", "close", "metrics", "registerMetricForSubscription",
        "unregisterMetricFromSubscription");
    assertEquals(List.of(), Arrays.stream(Admin.class.getMethods()).map(Method::getName)
        .filter(call -> !CALLED.contains(call) && !local.contains(call)).distinct().toList());
  }

  @Check
  void topics() throws Exception {
    createTopic(name, 2);
    refused(TopicExistsException.class,
        admin.createTopics(List.of(new NewTopic(name, 1, (short) 1))).all());
    refused(InvalidTopicException.class,
        admin.createTopics(List.of(new NewTopic("a/b", 1, (short) 1))).all());
    refused(InvalidPartitionsException.class,
        admin.createPartitions(Map.of(name, NewPartitions.increaseTo(1))).all());
    admin.createPartitions(Map.of(name, NewPartitions.increaseTo(3))).all().get();
    eventually(3, () -> describeTopic().partitions().size());
    Uuid id = admin.listTopics().namesToListings().get().get(name).topicId();
    var ids = TopicCollection.ofTopicIds(List.of(id));
    assertEquals(name, admin.describeTopics(ids).allTopicIds().get().get(id).name());
    admin.deleteTopics(ids).all().get();
    eventually(false, () -> admin.listTopics().names().get().contains(name));
    refused(UnknownTopicOrPartitionException.class, admin.deleteTopics(List.of(name)).all());
  }

  @Check
  void settings() throws Exception {
    createTopic(name, 1);
    configure(TOPIC, "retention.ms=123456", "compression.zstd.level=5", "min.insync.replicas=1");
    var topic = new ConfigResource(TOPIC, name);
    admin.incrementalAlterConfigs(Map.of(topic, List.of(new AlterConfigOp(
        new ConfigEntry("cleanup.policy", "compact"), AlterConfigOp.OpType.APPEND)))).all().get();
    eventually(Set.of("compact", "delete"),
        () -> Set.of(setting(TOPIC, name, "cleanup.policy").split(",")));
    var error = assertThrows(ExecutionException.class, () -> configure(TOPIC, "unknown=1"));
    assertEquals(InvalidConfigurationException.class, error.getCause().getClass());
  }

  @Check
  void configResources() throws Exception {
    createTopic(name, 1);
    configure(GROUP, "consumer.session.timeout.ms=50000");
    for (var type : List.of(TOPIC, GROUP)) {
      eventually(true, () -> admin.listConfigResources(Set.of(type),
          new ListConfigResourcesOptions()).all().get().contains(new ConfigResource(type, name)));
    }
    assertEquals(0, admin.listClientMetricsResources().all().get().size());
  }

  private long offset(OffsetSpec spec) throws Exception {
    return admin.listOffsets(Map.of(first, spec)).partitionResult(first).get().offset();
  }

  @Check
  void offsets() throws Exception {
    createTopic(name, 1, "retention.ms=-1");
    var producer = own(clients.producer());
    for (long time : List.of(1000, 2000, 9000, 3000)) {
      producer.send(new ProducerRecord<>(name, 0, time, "", "")).get();
    }
    admin.deleteRecords(Map.of(first, RecordsToDelete.beforeOffset(1))).all().get();
    refused(OffsetOutOfRangeException.class,
        admin.deleteRecords(Map.of(first, RecordsToDelete.beforeOffset(5))).all());
    assertEquals(1, offset(OffsetSpec.earliest()));
    assertEquals(1, offset(OffsetSpec.earliestLocal()));
    assertEquals(4, offset(OffsetSpec.latest()));
    assertEquals(2, offset(OffsetSpec.maxTimestamp()));
    assertEquals(2, offset(OffsetSpec.forTimestamp(2500)));
    assertEquals(-1, offset(OffsetSpec.latestTiered()));
  }

  @Check
  void brokers() throws Exception {
    var cluster = admin.describeCluster();
    assertEquals(nodes, cluster.nodes().get().size());
    assertTrue(cluster.nodes().get().contains(cluster.controller().get()));
    for (Node node : cluster.nodes().get()) {
      assertEquals(node.idString(), setting(BROKER, node.idString(), "node.id"));
      assertEquals("" + nodes, setting(BROKER, node.idString(), "default.replication.factor"));
    }
    var quorum = admin.describeMetadataQuorum().quorumInfo().get();
    assertEquals(nodes, quorum.voters().size());
    assertTrue(quorum.voters().stream().anyMatch(one -> one.replicaId() == quorum.leaderId()));
  }

  @Check
  void features() throws Exception {
    var update = new FeatureUpdate((short) 99, FeatureUpdate.UpgradeType.UPGRADE);
    failsCleanly(
        admin.updateFeatures(Map.of("group.version", update), new UpdateFeaturesOptions()).all());
    var features = admin.describeFeatures().featureMetadata().get().finalizedFeatures();
    assertEquals(1, features.get("group.version").maxVersionLevel());
    assertTrue(features.get("share.version").maxVersionLevel() >= 1);
    assertEquals(2, features.get("transaction.version").maxVersionLevel());
  }

  @Check
  void logDirectories() throws Exception {
    createTopic(name, 1);
    send(name, numbers(0, 10));
    int node = describeTopic().partitions().get(0).leader().id();
    var replica = new TopicPartitionReplica(name, 0, node);
    failsCleanly(admin.alterReplicaLogDirs(Map.of(replica, directory + "/absent")).all());
    String path = admin.describeReplicaLogDirs(List.of(replica)).all().get().get(replica)
        .getCurrentReplicaLogDir();
    var logs = admin.describeLogDirs(List.of(node)).allDescriptions().get().get(node).get(path);
    assertTrue(logs.replicaInfos().get(first).size() > 0);
    assertTrue(logs.totalBytes().getAsLong() >= logs.usableBytes().getAsLong());
  }

  private Future<Void> reassign(List<Integer> replicas) {
    return admin.alterPartitionReassignments(
        Map.of(first, Optional.of(new NewPartitionReassignment(replicas)))).all();
  }

  @Check
  void replicas() throws Exception {
    createTopic(name, 1);
    var order = new ArrayList<>(
        describeTopic().partitions().get(0).replicas().stream().map(Node::id).toList());
    Collections.reverse(order);
    refused(InvalidReplicaAssignmentException.class, reassign(List.of(99)));
    reassign(order).get();
    eventually(Map.of(), () -> admin.listPartitionReassignments().reassignments().get());
    eventually(order.get(0), () -> {
      admin.electLeaders(ElectionType.PREFERRED, Set.of(first)).partitions().get();
      Node leader = describeTopic().partitions().get(0).leader();
      return leader == null ? null : leader.id();
    });
    refused(NoReassignmentInProgressException.class,
        admin.alterPartitionReassignments(Map.of(first, Optional.empty())).all());
  }

  @Check
  void acls() throws Exception {
    var acl = new AclBinding(new ResourcePattern(ResourceType.TOPIC, name, PatternType.PREFIXED),
        new AccessControlEntry("User:shop", "*", AclOperation.READ, AclPermissionType.ALLOW));
    admin.createAcls(List.of(acl)).all().get();
    eventually(true, () -> admin.describeAcls(AclBindingFilter.ANY).values().get().contains(acl));
    assertEquals(List.of(acl), List.copyOf(admin.deleteAcls(List.of(acl.toFilter())).all().get()));
    eventually(0, () -> admin.describeAcls(acl.toFilter()).values().get().size());
  }

  @Check
  void users() throws Exception {
    var info = new ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096);
    admin.alterUserScramCredentials(
        List.of(new UserScramCredentialUpsertion(name, info, "secret"))).all().get();
    eventually(new UserScramCredentialsDescription(name, List.of(info)),
        () -> admin.describeUserScramCredentials().all().get().get(name));
    admin.alterUserScramCredentials(
        List.of(new UserScramCredentialDeletion(name, info.mechanism()))).all().get();
    eventually(false, () -> admin.describeUserScramCredentials().users().get().contains(name));
  }

  @Check
  void quotas() throws Exception {
    var entity = new ClientQuotaEntity(Map.of("client-id", name));
    var filter = ClientQuotaFilter.contains(
        List.of(ClientQuotaFilterComponent.ofEntity("client-id", name)));
    admin.alterClientQuotas(List.of(new ClientQuotaAlteration(
        entity, List.of(new ClientQuotaAlteration.Op("producer_byte_rate", 20e3))))).all().get();
    eventually(Map.of(entity, Map.of("producer_byte_rate", 20e3)),
        () -> admin.describeClientQuotas(filter).entities().get());
    createTopic(name, 1);
    var producer = own(clients.producer("client.id=" + name));
    eventually(true, () -> {
      send(producer, name, List.of("x".repeat(20_000)));
      return producer.metrics().values().stream().anyMatch(one ->
          one.metricName().name().equals("produce-throttle-time-max")
              && (double) one.metricValue() > 0);
    });
  }

  private boolean isListed(GroupType type) throws Exception {
    return admin.listGroups(new ListGroupsOptions().withTypes(Set.of(type))).all().get().stream()
        .anyMatch(one -> one.groupId().equals(name));
  }

  @Check({"classic", "consumer"})
  void groups(String protocol) throws Exception {
    createTopic(name, 1);
    send(name, numbers(0, 5));
    var consumer = own(clients.consumer(
        "group.id=" + name, "group.protocol=" + protocol, "group.instance.id=static"));
    consumer.subscribe(List.of(name));
    take(consumer, 5);
    consumer.commitSync();
    assertEquals(5, committed());
    assertTrue(isListed(GroupType.parse(protocol)));
    assertFalse(isListed(GroupType.SHARE));
    assertTrue(admin.listConsumerGroups().all().get().stream()
        .anyMatch(one -> one.groupId().equals(name)));
    eventually(GroupState.STABLE, () -> describeGroup().groupState());
    var member = describeGroup().members().iterator().next();
    assertEquals(Optional.of("static"), member.groupInstanceId());
    assertEquals(Set.of(first), member.assignment().topicPartitions());
    var classic = admin.describeClassicGroups(List.of(name)).all();
    if (protocol.equals("classic")) {
      assertEquals("range", classic.get().get(name).protocolData());
    } else {
      refused(GroupIdNotFoundException.class, classic);
    }

    var reset = Map.of(first, new OffsetAndMetadata(2));
    refused(UnknownMemberIdException.class, admin.alterConsumerGroupOffsets(name, reset).all());
    refused(GroupNotEmptyException.class, admin.deleteConsumerGroups(List.of(name)).all());
    refused(GroupSubscribedToTopicException.class,
        admin.deleteConsumerGroupOffsets(name, Set.of(first)).all());
    consumer.close();
    admin.removeMembersFromConsumerGroup(name, new RemoveMembersFromConsumerGroupOptions())
        .all().get();
    admin.deleteConsumerGroupOffsets(name, Set.of(first)).all().get();
    assertEquals(0, committed());
    admin.alterConsumerGroupOffsets(name, reset).all().get();
    assertEquals(2, committed());
    admin.deleteConsumerGroups(List.of(name)).all().get();
    refused(GroupIdNotFoundException.class, admin.describeConsumerGroups(List.of(name)).all());
  }

  private long shareStart() throws Exception {
    var start = admin.listShareGroupOffsets(Map.of(name, new ListShareGroupOffsetsSpec()))
        .all().get().get(name).get(first);
    return start == null ? -1 : start.startOffset();
  }

  @Check
  void shareGroups() throws Exception {
    createTopic(name, 1);
    send(name, numbers(0, 5));
    configure(GROUP, "share.auto.offset.reset=earliest");
    var consumer = own(clients.shareConsumer("group.id=" + name));
    consumer.subscribe(List.of(name));
    eventually(false, () -> consumer.poll(POLL).isEmpty());
    assertTrue(isListed(GroupType.SHARE));
    var group = admin.describeShareGroups(List.of(name)).all().get().get(name);
    assertEquals(Set.of(first), group.members().iterator().next().assignment().topicPartitions());
    refused(GroupNotEmptyException.class, admin.deleteShareGroups(List.of(name)).all());
    refused(GroupNotEmptyException.class,
        admin.alterShareGroupOffsets(name, Map.of(first, 2L)).all());
    refused(GroupIdNotFoundException.class, admin.describeConsumerGroups(List.of(name)).all());
    consumer.close();
    admin.alterShareGroupOffsets(name, Map.of(first, 2L)).all().get();
    eventually(2L, this::shareStart);
    admin.deleteShareGroupOffsets(name, Set.of(name)).all().get();
    eventually(-1L, this::shareStart);
    admin.deleteShareGroups(List.of(name)).all().get();
    refused(GroupIdNotFoundException.class, admin.describeShareGroups(List.of(name)).all());
  }

  /** The client sends these as the requests for any group's offsets. */
  @Check
  void streamsGroupOffsets() throws Exception {
    createTopic(name, 2);
    var kept = Map.of(new TopicPartition(name, 1), new OffsetAndMetadata(2));
    admin.alterStreamsGroupOffsets(name, kept).all().get();
    admin.alterStreamsGroupOffsets(name, Map.of(first, new OffsetAndMetadata(1))).all().get();
    admin.deleteStreamsGroupOffsets(name, Set.of(first)).all().get();
    assertEquals(Map.of(name, kept),
        admin.listStreamsGroupOffsets(Map.of(name, new ListStreamsGroupOffsetsSpec())).all().get());
    admin.deleteStreamsGroups(List.of(name)).all().get();
    assertEquals(0, committed());
  }

  @Check({"fence", "terminate", "abort"})
  void transactions(String ending) throws Exception {
    createTopic(name, 1);
    var producer = transactional("transaction.timeout.ms=600000");
    producer.beginTransaction();
    send(producer, name, List.of("open"));
    var transaction = describeTransaction();
    assertEquals(Set.of(first), transaction.topicPartitions());
    long id = transaction.producerId();
    var filter = new ListTransactionsOptions().filterProducerIds(Set.of(id));
    assertEquals(List.of(new TransactionListing(name, id, TransactionState.ONGOING)),
        List.copyOf(admin.listTransactions(filter).all().get()));
    var state = admin.describeProducers(List.of(first)).partitionResult(first).get()
        .activeProducers().get(0);
    assertEquals(OptionalLong.of(0), state.currentTransactionStartOffset());
    switch (ending) {
      case "fence" -> admin.fenceProducers(List.of(name)).all().get();
      case "terminate" -> admin.forceTerminateTransaction(name).result().get();
      default -> admin.abortTransaction(new AbortTransactionSpec(first, id,
          (short) state.producerEpoch(), state.coordinatorEpoch().orElse(0))).all().get();
    }
    assertEquals(List.of(), readAll(name));
    // After an abort in one partition, Kafka lets the rest of the transaction commit.
    if (isKafka && ending.equals("abort")) return;
    assertThrows(KafkaException.class, producer::commitTransaction);
  }

  /** An error that names the problem, not a timeout or a closed connection. */
  private static void failsCleanly(Future<?> future) {
    Throwable cause = assertThrows(ExecutionException.class, future::get).getCause();
    if (!(cause instanceof ApiException) || cause instanceof RetriableException
        || cause instanceof UnknownServerException) {
      throw new AssertionError("an unclean failure", cause);
    }
  }

  /** Kafka refuses these arguments too. */
  @Check
  void callsThatAreNotOffered() throws Exception {
    failsCleanly(admin.createDelegationToken().delegationToken());
    failsCleanly(admin.renewDelegationToken(new byte[1]).expiryTimestamp());
    failsCleanly(admin.expireDelegationToken(new byte[1]).expiryTimestamp());
    failsCleanly(admin.describeDelegationToken().delegationTokens());
    failsCleanly(admin.unregisterBroker(99).all());
    failsCleanly(admin.unregisterController(99).all());
    failsCleanly(admin.addRaftVoter(99, Uuid.randomUuid(), Set.of()).all());
    failsCleanly(admin.removeRaftVoter(99, Uuid.randomUuid()).all());
    failsCleanly(admin.describeStreamsGroups(List.of(name)).all());
    assertThrows(IllegalStateException.class, () -> admin.clientInstanceId(Duration.ZERO));
  }
}
