import java.io.IOException;
import java.nio.file.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.Semaphore;
import java.util.zip.GZIPOutputStream;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Work {
  private static volatile boolean stop;

  private static AcknowledgeType compress(ConsumerRecord<String, String> job) {
    String name = Objects.toString(job.value(), "");
    if (!name.matches("\\w[\\w.-]*")) {
      System.out.println(name + ": invalid name");
      return AcknowledgeType.REJECT;
    }
    try (var in = Files.newInputStream(Path.of("uploads", name));
        var out = new GZIPOutputStream(Files.newOutputStream(Path.of("archive", name + ".gz")))) {
      in.transferTo(out);
    } catch (IOException error) {
      System.out.printf("%s: delivery %d failed: %s%n", name, job.deliveryCount().get(), error);
      return AcknowledgeType.RELEASE;
    }
    System.out.println(name + ": compressed");
    return AcknowledgeType.ACCEPT;
  }

  public static void main(String[] args) {
    if (args.length != 3) {
      System.err.println("usage: Work.java BROKER TOPIC QUEUE");
      System.exit(1);
    }
    Map<String, Object> config = Map.of(
        "bootstrap.servers", args[0],
        "group.id", args[2],
        "share.acknowledgement.mode", "explicit",
        "share.acquire.mode", "record_limit", // lock no more than max.poll.records
        "max.poll.records", 1);
    var closed = new Semaphore(0);
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      stop = true;
      closed.acquireUninterruptibly();
    }));
    var text = new StringDeserializer();
    try (var worker = new KafkaShareConsumer<>(config, text, text)) {
      worker.subscribe(List.of(args[1]));
      while (!stop) {
        for (var job : worker.poll(Duration.ofMillis(500))) worker.acknowledge(job, compress(job));
        for (var result : worker.commitSync().values()) {
          result.ifPresent(failure -> System.err.println("jobs may be repeated: " + failure));
        }
      }
    } finally {
      closed.release();
    }
  }
}
