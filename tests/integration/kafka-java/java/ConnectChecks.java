import static java.nio.file.StandardOpenOption.*;
import static org.junit.Assert.*;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.net.*;
import java.net.http.*;
import java.nio.file.*;
import java.util.*;
import org.apache.kafka.connect.cli.ConnectDistributed;
import org.apache.kafka.connect.runtime.Connect;

/** A distributed worker copies a file to a topic exactly once, and the topic to a file. */
final class ConnectChecks extends Checks {
  private static final String STRINGS = "org.apache.kafka.connect.storage.StringConverter";

  private Connect<?> worker;

  private void start(String url) {
    var config = Clients.parse("bootstrap.servers=" + clients.bootstrap(), "group.id=workers",
        "listeners=" + url, "key.converter=" + STRINGS, "value.converter=" + STRINGS,
        "exactly.once.source.support=enabled", "plugin.discovery=service_load",
        "offset.flush.interval.ms=500", "offset.storage.partitions=2",
        "status.storage.partitions=2", "scheduled.rebalance.max.delay.ms=0");
    for (String store : List.of("config", "offset", "status")) {
      config.put(store + ".storage.topic", "connect-" + store);
      config.put(store + ".storage.replication.factor", "1");
    }
    worker = new ConnectDistributed().startConnect(config);
  }

  private static void create(String url, String connector, String... settings) throws Exception {
    var config = Clients.parse(with(settings, "connector.class=" + connector));
    var request = HttpRequest.newBuilder(URI.create(url + "/connectors/" + connector + "/config"))
        .header("Content-Type", "application/json")
        .PUT(HttpRequest.BodyPublishers.ofString(new ObjectMapper().writeValueAsString(config)));
    var client = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    eventually("created", () -> {
      var response = client.send(request.build(), HttpResponse.BodyHandlers.ofString());
      return response.statusCode() < 300 ? "created" : response.body();
    });
  }

  private void copy(int from, int end) throws Exception {
    Files.write(directory.resolve("in"), numbers(from, end), APPEND);
    // The sink delivers at least once.
    eventually(numbers(0, end),
        () -> Files.readAllLines(directory.resolve("out")).stream().distinct().toList());
    assertEquals(numbers(0, end), values(readAll(name)));
  }

  @Check(alone = true)
  void connectorsResumeAfterKills() throws Exception {
    String url;
    try (var probe = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      url = "http://127.0.0.1:" + probe.getLocalPort();
    }
    createTopic(name, 1);
    start(url);
    own(() -> worker.stop());
    create(url, "FileStreamSource", "file=" + Files.createFile(directory.resolve("in")),
        "topic=" + name, "exactly.once.support=required");
    create(url, "FileStreamSink", "file=" + Files.createFile(directory.resolve("out")),
        "topics=" + name, "consumer.override.isolation.level=read_committed");
    copy(0, 20);
    killEachNode();
    copy(20, 40);
    worker.stop();
    start(url);
    copy(40, 60);
  }
}
