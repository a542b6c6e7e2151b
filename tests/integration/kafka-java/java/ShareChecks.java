import static org.apache.kafka.clients.consumer.AcknowledgeType.*;
import static org.junit.Assert.*;

import java.util.*;
import java.util.function.Function;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.*;

/**
 * If a response arrives during a poll, the Java client may fetch once more in the background. A
 * member that has stopped polling can thus acquire the next available record, with Kafka too.
 */
final class ShareChecks extends Checks {
  private void createQueue(int partitions, String... groupSettings) throws Exception {
    createTopic(name, partitions);
    configure(ConfigResource.Type.GROUP, with(groupSettings, "share.auto.offset.reset=earliest"));
  }

  private ShareConsumer<String, String> join(String... settings) {
    var consumer = own(clients.shareConsumer(
        with(settings, "group.id=" + name, "share.acknowledgement.mode=explicit")));
    consumer.subscribe(List.of(name));
    return consumer;
  }

  /** The record's value, followed by its delivery count. */
  private static String delivery(ConsumerRecord<String, String> record) {
    return record.value() + record.deliveryCount().get();
  }

  /** Returns at least `count` deliveries. */
  private static List<String> receive(ShareConsumer<String, String> consumer, int count,
      Function<String, AcknowledgeType> verdict) throws Exception {
    List<String> deliveries = new ArrayList<>();
    eventually(count, () -> {
      for (var record : consumer.poll(POLL)) {
        deliveries.add(delivery(record));
        consumer.acknowledge(record, verdict.apply(record.value()));
      }
      for (var error : consumer.commitSync().values()) assertEquals(Optional.empty(), error);
      return Math.min(count, deliveries.size());
    });
    return sorted(deliveries);
  }

  private static void accepts(ShareConsumer<String, String> consumer, String... deliveries)
      throws Exception {
    assertEquals(List.of(deliveries), receive(consumer, deliveries.length, value -> ACCEPT));
  }

  /** Returns the next delivery, which must have `count` records, without acknowledging it. */
  private static List<ConsumerRecord<String, String>> hold(ShareConsumer<String, String> consumer,
      int count) throws Exception {
    List<ConsumerRecord<String, String>> held = new ArrayList<>();
    eventually(false, () -> {
      consumer.poll(POLL).forEach(held::add);
      return held.isEmpty();
    });
    assertEquals(count, held.size());
    return held;
  }

  @Check
  void eachRecordGoesToOneMember() throws Exception {
    createQueue(3);
    var members = List.of(join("share.acknowledgement.mode=implicit"),
        join("share.acknowledgement.mode=implicit"));
    send(name, numbers(0, 3000));
    List<String> received = new ArrayList<>();
    eventually(true, () -> {
      for (var member : members) member.poll(POLL).forEach(one -> received.add(one.value()));
      return received.size() >= 3000;
    });
    assertEquals(numbers(0, 3000), sorted(received));
  }

  @Check
  void membersShareAPartition() throws Exception {
    createQueue(1, "share.record.lock.duration.ms=60000");
    send(name, List.of("a", "b", "c"));
    var holder = join("share.acquire.mode=record_limit", "max.poll.records=1");
    assertEquals("a", hold(holder, 1).get(0).value());
    var other = join();
    var shared = receive(other, 1, value -> ACCEPT);
    holder.close();
    if (shared.equals(List.of("c1"))) { // the holder fetched once more
      accepts(other, "a2", "b2");
    } else {
      assertEquals(List.of("b1", "c1"), shared);
      accepts(other, "a2");
    }
  }

  @Check
  void newGroupStartsAtTheEnd() throws Exception {
    createTopic(name, 1);
    var producer = own(clients.producer());
    send(producer, name, List.of("old"));
    var consumer = join("share.acknowledgement.mode=implicit");
    Set<String> received = new HashSet<>();
    eventually(Set.of("new"), () -> {
      send(producer, name, List.of("new"));
      consumer.poll(POLL).forEach(one -> received.add(one.value()));
      return received;
    });
  }

  @Check
  void releasedRecordReturnsUpToTheLimit() throws Exception {
    createQueue(1);
    send(name, List.of("a", "b", "c"));
    var consumer = join();
    assertEquals(List.of("a1", "b1", "b2", "b3", "b4", "b5", "c1"),
        receive(consumer, 7, Map.of("a", ACCEPT, "b", RELEASE, "c", REJECT)::get));
    send(name, List.of("d"));
    accepts(consumer, "d1");
  }

  @Check
  void failedRecordsBecomeDeadLetters() throws Exception {
    String dead = "dlq." + name;
    createTopic(dead, 1, "errors.deadletterqueue.group.enable=true");
    createQueue(1, "errors.deadletterqueue.topic.name=" + dead,
        "errors.deadletterqueue.copy.record.enable=true", "share.delivery.count.limit=2");
    send(name, List.of("a", "b", "c"));
    var consumer = join();
    assertEquals(List.of("a1", "b1", "c1", "c2"),
        receive(consumer, 4, Map.of("a", ACCEPT, "b", REJECT, "c", RELEASE)::get));
    eventually(List.of("b", "c"), () -> {
      consumer.poll(POLL);
      return values(readAll(dead));
    });
    var headers = readAll(dead).get(1).headers();
    Map.of("topic", name, "partition", "0", "offset", "2", "group", name, "delivery.count", "2")
        .forEach((key, value) ->
            assertEquals(value, new String(headers.lastHeader("__dlq.errors." + key).value())));
  }

  @Check
  void releasedRecordWaitsForTheBackOff() throws Exception {
    if (isKafka) return; // it has no back-off
    createQueue(1, "share.redelivery.backoff.ms=3600000");
    send(name, List.of("a"));
    var consumer = join();
    assertEquals(List.of("a1"), receive(consumer, 1, value -> RELEASE));
    send(name, List.of("b"));
    accepts(consumer, "b1");
  }

  @Check
  void lockExpires() throws Exception {
    createQueue(1, "share.record.lock.duration.ms=15000");
    send(name, List.of("a"));
    var slow = join();
    var record = hold(slow, 1).get(0);
    assertEquals(Optional.of(15000), slow.acquisitionLockTimeoutMs());
    int deliveries = hold(join(), 1).get(0).deliveryCount().get();
    slow.acknowledge(record);
    assertEquals(InvalidRecordStateException.class,
        slow.commitSync().values().iterator().next().get().getClass());
    int fetchedAgain = slow.poll(POLL).count();
    assertEquals(2 + fetchedAgain, deliveries);
  }

  @Check
  void renewalIsNoDelivery() throws Exception {
    createQueue(1);
    send(name, List.of("a"));
    var consumer = join();
    assertEquals(List.of("a1"), receive(consumer, 1, value -> RENEW));
    accepts(consumer, "a1");
  }

  @Check({"read_committed", "read_uncommitted"})
  void groupSetsTheIsolation(String level) throws Exception {
    createQueue(1, "share.isolation.level=" + level);
    var producer = transactional();
    producer.beginTransaction();
    send(producer, name, List.of("a"));
    producer.abortTransaction();
    producer.beginTransaction();
    send(producer, name, List.of("b"));
    producer.commitTransaction();
    accepts(join(), (level.equals("read_committed") ? "b1" : "a1 b1").split(" "));
  }

  @Check
  void deletedRecordsAreSkipped() throws Exception {
    createQueue(1);
    send(name, List.of("a"));
    var consumer = join();
    accepts(consumer, "a1");
    consumer.close();
    send(name, List.of("b"));
    send(name, List.of("c"));
    admin.deleteRecords(Map.of(first, RecordsToDelete.beforeOffset(2))).all().get();
    accepts(join(), "c1");
  }

  @Check(alone = true)
  void deliveryStateSurvivesKills() throws Exception {
    createQueue(1);
    var producer = own(clients.producer("linger.ms=1000")); // one batch, so one delivery
    send(producer, name, List.of("a", "b", "c"));
    var consumer = join();
    var held = hold(consumer, 3);
    assertEquals(List.of("a1", "b1", "c1"), held.stream().map(ShareChecks::delivery).toList());
    var verdicts = Map.of("a", RELEASE, "b", ACCEPT, "c", REJECT);
    for (var record : held) consumer.acknowledge(record, verdicts.get(record.value()));
    consumer.close(); // sends the verdicts; after an earlier commit it could fetch "a" again
    killEachNode();
    send(name, List.of("d"));
    accepts(join(), "a2", "d1");
  }
}
