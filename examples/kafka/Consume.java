import java.time.Duration;
import java.util.*;
import java.util.concurrent.Semaphore;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.errors.*;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Consume {
  private static volatile boolean stop;

  public static void main(String[] args) {
    if (args.length != 3) {
      System.err.println("usage: Consume.java BROKER TOPIC GROUP");
      System.exit(1);
    }
    Map<String, Object> config = Map.of(
        "bootstrap.servers", args[0],
        "group.id", args[2],
        "auto.offset.reset", "earliest", // where a new group starts
        "isolation.level", "read_committed",
        "enable.auto.commit", false);
    var closed = new Semaphore(0);
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      stop = true;
      closed.acquireUninterruptibly();
    }));
    var text = new StringDeserializer();
    try (var consumer = new KafkaConsumer<>(config, text, text)) {
      consumer.subscribe(List.of(args[1]));
      while (!stop) {
        var records = consumer.poll(Duration.ofMillis(500));
        for (var record : records) {
          String value = Objects.toString(record.value(), "");
          System.out.println(record.partition() + " " + record.offset() + " " + value);
        }
        try {
          if (!records.isEmpty()) consumer.commitSync();
        } catch (CommitFailedException | RebalanceInProgressException | TimeoutException failure) {
          System.err.println("records may be repeated: " + failure.getMessage());
        }
      }
    } finally {
      closed.release();
    }
  }
}
