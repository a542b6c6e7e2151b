import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import org.apache.flink.api.common.JobID;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.runtime.jobgraph.JobGraph;
import org.apache.flink.runtime.jobgraph.SavepointRestoreSettings;
import org.apache.flink.runtime.minicluster.MiniCluster;
import org.apache.flink.runtime.minicluster.MiniClusterConfiguration;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;
import org.apache.flink.util.ExceptionUtils;
import org.apache.kafka.clients.admin.Admin;

/** Runs Flink in this process, and answers one JSON command per line. Its argument is a folder. */
public final class FlinkDriver {
  private static final String LOOPBACK = "127.0.0.1";

  private final String stateUri;
  private final MiniCluster flink;
  private final Map<String, JobID> jobs = new HashMap<>();

  private FlinkDriver(String folder) throws Exception {
    stateUri = "file://" + folder + "/state";
    // Flink's servers bind all interfaces by default.
    Configuration settings = Configuration.fromMap(Map.of(
        "jobmanager.bind-host", LOOPBACK,
        "taskmanager.bind-host", LOOPBACK,
        "rest.bind-address", LOOPBACK,
        "rest.address", LOOPBACK,
        "rest.bind-port", "0"));
    flink = new MiniCluster(new MiniClusterConfiguration.Builder()
        .setConfiguration(settings)
        .setCommonBindAddress(LOOPBACK)
        .setNumSlotsPerTaskManager(8)
        .build());
    flink.start();
  }

  public static void main(String[] arguments) throws Exception {
    var driver = new FlinkDriver(arguments[0]);
    var json = new ObjectMapper();
    var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
    for (String line; (line = input.readLine()) != null; ) {
      Map<String, Object> reply;
      try {
        reply = Map.of("result", driver.execute(json.readTree(line)));
      } catch (Exception error) {
        reply = Map.of("error", ExceptionUtils.stringifyException(error));
      }
      System.out.println(json.writeValueAsString(reply));
    }
    System.exit(0);
  }

  private Object execute(JsonNode request) throws Exception {
    JobID job = jobs.get(request.path("job").asText());
    var format = SavepointFormatType.CANONICAL;
    return switch (request.get("command").asText()) {
      case "start" -> start(request);
      case "checkpoint" -> flink.triggerCheckpoint(job).get();
      case "savepoint" -> flink.triggerSavepoint(job, stateUri, false, format).get();
      case "stop" -> flink.stopWithSavepoint(job, stateUri, false, format).get();
      case "transactions" -> transactions(request.get("bootstrap").asText());
      default -> throw new IllegalArgumentException("unknown command: " + request);
    };
  }

  /** The job NAME copies the topic NAME-in to NAME-out. */
  private String start(JsonNode request) throws Exception {
    String name = request.get("job").asText();
    String bootstrap = request.get("bootstrap").asText();
    var source = KafkaSource.<String>builder()
        .setBootstrapServers(bootstrap)
        .setTopics(name + "-in")
        .setGroupId(name)
        .setValueOnlyDeserializer(new SimpleStringSchema())
        .build();
    var sink = KafkaSink.<String>builder()
        .setBootstrapServers(bootstrap)
        .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder()
            .setTopic(name + "-out")
            .setValueSerializationSchema(new SimpleStringSchema())
            .build())
        .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
        .setTransactionalIdPrefix(name)
        .setTransactionNamingStrategy(
            TransactionNamingStrategy.valueOf(request.path("naming").asText("INCREMENTING")))
        .setProperty("transaction.timeout.ms", request.path("timeout_ms").asText("900000"))
        .build();

    var environment = new StreamExecutionEnvironment(Configuration.fromMap(Map.of(
        "execution.checkpointing.dir", stateUri,
        "execution.checkpointing.interval", request.path("interval").asText("3650 d"),
        "parallelism.default", request.path("parallelism").asText("2"))));
    environment.fromSource(source, WatermarkStrategy.noWatermarks(), "source").uid("source")
        .sinkTo(sink).uid("sink");
    JobGraph graph = environment.getStreamGraph().getJobGraph();
    if (request.hasNonNull("restore")) {
      graph.setSavepointRestoreSettings(
          SavepointRestoreSettings.forPath(request.get("restore").asText()));
    }
    jobs.put(name, flink.submitJob(graph).get().getJobID());
    return name;
  }

  /** The state of each transactional id. */
  private static Map<String, String> transactions(String bootstrap) throws Exception {
    try (Admin admin = Admin.create(Map.of("bootstrap.servers", bootstrap))) {
      Map<String, String> states = new HashMap<>();
      for (var one : admin.listTransactions().all().get()) {
        states.put(one.transactionalId(), one.state().toString());
      }
      return states;
    }
  }
}
