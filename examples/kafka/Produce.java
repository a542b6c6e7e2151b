import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.StringSerializer;

public class Produce {
  public static void main(String[] args) throws InterruptedException {
    if (args.length < 4) {
      System.err.println("usage: Produce.java BROKER TOPIC KEY VALUE...");
      System.exit(1);
    }
    // The defaults are acks=all and idempotence, so a retry makes no duplicate.
    Map<String, Object> config = Map.of("bootstrap.servers", args[0]);
    var text = new StringSerializer();
    try (var producer = new KafkaProducer<>(config, text, text)) {
      var results = new ArrayList<Future<RecordMetadata>>();
      for (String value : List.of(args).subList(3, args.length)) {
        results.add(producer.send(new ProducerRecord<>(args[1], args[2], value)));
      }
      for (var result : results) {
        var stored = result.get();
        System.out.printf(
            "stored in partition %d at offset %d%n", stored.partition(), stored.offset());
      }
    } catch (ExecutionException failure) {
      System.err.println("not acknowledged: " + failure.getCause().getMessage());
      System.exit(1);
    }
  }
}
