import java.time.Duration;
import java.util.*;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.*;

/** A group member that copies "source" to "copy" exactly once, and aborts some transactions. */
final class Copier implements Runnable {
  static final String GROUP = "copiers";

  final AtomicLong commits = new AtomicLong();
  volatile boolean subscribed = true;
  private final Clients clients;
  private final String id;

  Copier(Clients clients, String id) {
    this.clients = clients;
    this.id = id;
  }

  @Override
  public void run() {
    while (true) {
      var producer = clients.producer("transactional.id=" + id);
      try (var consumer = clients.consumer("group.id=" + GROUP, "group.protocol=consumer")) {
        producer.initTransactions();
        while (true) step(consumer, producer);
      } catch (KafkaException error) {
        if (!isCausedByAnOutage(error)) throw error;
        System.err.println(id + " starts again after " + Channel.describe(error));
      } finally {
        producer.close(Duration.ZERO);
      }
    }
  }

  /** A call, a transaction or a membership has timed out. */
  private static boolean isCausedByAnOutage(Throwable error) {
    return error != null && (error instanceof TimeoutException
        || error instanceof CommitFailedException || error instanceof ProducerFencedException
        || error instanceof InvalidProducerEpochException || isCausedByAnOutage(error.getCause()));
  }

  private void step(Consumer<String, String> consumer, Producer<String, String> producer) {
    var topics = Set.of(subscribed ? "source" : "idle");
    if (!topics.equals(consumer.subscription())) consumer.subscribe(topics);
    var records = consumer.poll(Checks.POLL);
    if (records.isEmpty()) return;
    if (commits.get() % 4 == 1) {
      producer.beginTransaction();
      for (var partition : records.partitions()) {
        producer.send(new ProducerRecord<>("copy", partition.partition(), null, "aborted"));
      }
      producer.flush();
      producer.abortTransaction();
    }
    producer.beginTransaction();
    for (var record : records) {
      producer.send(new ProducerRecord<>("copy", record.partition(), null, record.value()));
    }
    producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
    producer.commitTransaction();
    commits.incrementAndGet();
    Workload.rest();
  }
}
