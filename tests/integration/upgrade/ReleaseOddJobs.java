import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterConfigOp;
import org.apache.kafka.clients.admin.ConfigEntry;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * A worker for the releases without `varve queue`. It releases the jobs at odd offsets, and accepts
 * the others. Its arguments are ADDRESS PASSWORD COUNT and the group's SETTING=VALUE..
 */
public class ReleaseOddJobs {
  public static void main(String[] arguments) throws Exception {
    Map<String, Object> config = Map.of(
        "bootstrap.servers", arguments[0],
        "group.id", "jobs",
        "share.acknowledgement.mode", "explicit",
        "security.protocol", "SASL_PLAINTEXT",
        "sasl.mechanism", "SCRAM-SHA-256",
        "sasl.jaas.config", "org.apache.kafka.common.security.scram.ScramLoginModule required "
            + "username=\"admin\" password=\"" + arguments[1] + "\";");
    var settings = Arrays.stream(arguments).skip(3).map(one -> one.split("="))
        .map(one -> new AlterConfigOp(new ConfigEntry(one[0], one[1]), AlterConfigOp.OpType.SET))
        .toList();
    try (var admin = Admin.create(config)) {
      var group = new ConfigResource(ConfigResource.Type.GROUP, "jobs");
      admin.incrementalAlterConfigs(Map.of(group, settings)).all().get();
    }
    var text = new StringDeserializer();
    try (var worker = new KafkaShareConsumer<>(config, text, text)) {
      worker.subscribe(List.of("jobs"));
      for (int left = Integer.parseInt(arguments[2]); left > 0; ) {
        for (var job : worker.poll(Duration.ofSeconds(1))) {
          boolean fails = job.offset() % 2 == 1;
          worker.acknowledge(job, fails ? AcknowledgeType.RELEASE : AcknowledgeType.ACCEPT);
          left--;
        }
      }
      for (var error : worker.commitSync().values()) {
        if (error.isPresent()) throw error.get();
      }
    }
  }
}
