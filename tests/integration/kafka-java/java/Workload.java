import java.util.*;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.admin.*;
import org.apache.kafka.common.config.ConfigResource;

/** The clients that java_workload.py controls. Argument: BOOTSTRAP. */
public final class Workload {
  private final Queue<String> errors = new ConcurrentLinkedQueue<>();
  private final Clients clients;
  private final Copier steady, changing;
  private final QueueWorker worker;

  private Workload(Clients clients) throws Exception {
    this.clients = clients;
    steady = start(new Copier(clients, "steady"));
    changing = start(new Copier(clients, "changing"));
    try (Admin admin = clients.admin()) {
      Clients.configure(admin, ConfigResource.Type.GROUP, QueueWorker.GROUP,
          "share.auto.offset.reset=earliest", "share.record.lock.duration.ms=15000");
    }
    worker = start(new QueueWorker(clients));
  }

  public static void main(String[] arguments) throws Exception {
    var workload = new Workload(new Clients(arguments[0]));
    while (true) {
      String command = Channel.receive().get("command").asText();
      try {
        Channel.send(workload.execute(command));
      } catch (Exception error) {
        Channel.send(Map.of("errors", List.of(Channel.describe(error))));
      }
    }
  }

  /** Leaves processor time for the nodes. */
  static void rest() {
    LockSupport.parkNanos(Checks.POLL.toNanos());
  }

  private <T extends Runnable> T start(T client) {
    var thread = new Thread(client);
    thread.setUncaughtExceptionHandler((ended, error) -> errors.add(Channel.describe(error)));
    thread.start();
    return client;
  }

  private Map<String, ?> execute(String command) throws Exception {
    switch (command) {
      case "rebalance" -> changing.subscribed = !changing.subscribed;
      case "describe" -> {
        return describe();
      }
      case "progress" -> {}
      default -> throw new IllegalArgumentException(command);
    }
    return Map.of("errors", errors, "commits", steady.commits.get() + changing.commits.get(),
        "accepted", worker.accepted.size(), "processed", worker.processed.size());
  }

  private Map<String, ?> describe() throws Exception {
    try (Admin admin = clients.admin()) {
      List<Map<String, Short>> features = new ArrayList<>();
      for (var node : admin.describeCluster().nodes().get()) {
        Map<String, Short> levels = new HashMap<>();
        admin.describeFeatures(new DescribeFeaturesOptions().nodeId(node.id())).featureMetadata()
            .get().finalizedFeatures()
            .forEach((key, one) -> levels.put(key, one.maxVersionLevel()));
        features.add(levels);
      }
      var group = admin.describeConsumerGroups(List.of(Copier.GROUP)).all().get().get(Copier.GROUP);
      var transaction = admin.describeTransactions(List.of("steady")).description("steady").get();
      return Map.of("errors", errors, "features", features, "group_type", group.type().name(),
          "epoch", transaction.producerEpoch());
    }
  }
}
