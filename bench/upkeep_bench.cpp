// What partitions cost apart from their traffic: creation, restarts and compaction.
#include "support/cluster.hpp"
#include "support/raw_client.hpp"
#include "support/topic.hpp"

namespace bench {
namespace {

void syncs_per_replica(Sample& sample) {
  const std::int32_t partitions = quick() ? 30 : 1000;
  const Directory directory;
  const fs::path tally = directory / "tally";
  raise_descriptor_limit();
  Cluster cluster({"topics.auto_create=false", "cluster.balance_delay=1s"},
                  {"LD_PRELOAD=" + from_environment("VARVE_BENCH_SYNC_SHIM"),
                   "BENCH_SYNC_TALLY=" + tally.string()});
  Topic(cluster.addresses(), 1, 3).create();  // so that forming the cluster is not counted
  require(fs::exists(tally), "the broker did not load sync_shim; it must be linked dynamically");
  const auto settled_count = [&] {
    return wait_until_steady([&] { return static_cast<double>(fs::file_size(tally)); }, 0, 2, 30);
  };
  double counted = settled_count();
  const auto end_step = [&](const char* name) {
    const double before = std::exchange(counted, settled_count());
    sample.set(name, (counted - before) / (3 * partitions));
  };

  const Topic topic(cluster.addresses(), partitions, 3);
  topic.create();
  end_step("create");
  const Offsets before = topic.write_all("before");
  end_step("first_write");
  cluster.kill();
  cluster.launch();
  topic.wait_in_sync();
  end_step("restart");
  for (const auto& [partition, offset] : topic.write_all("after"))
    require(offset > before.at(partition), "a record was lost");
  end_step("next_write");
  cluster.stop();
  end_step("stop");
}

// Writes every key twice, and then turns compaction on.
void compaction(Sample& sample, std::int64_t keys) {
  if (quick()) keys /= 100;
  const Server server([](const std::string& directory, const std::string& port) {
    return Words{varve_command(),           "serve",    directory, "--kafka",
                 "127.0.0.1:" + port,       "--memory", "256MiB",  "--set",
                 "topics.auto_create=false"};
  });
  const Topic topic(server.address(), 1, 1);
  topic.create();
  RawClient client(server.port(), topic.name());
  Offsets ends{{0, 0}};
  const auto append = [&](const RecordBatch& batch) {
    client.send(produce_request(topic.name(), {0}, batch.encode()));
    client.acknowledge(batch.count(), ends);
  };
  const Payload payload(20);
  for (std::int64_t i = 0; i < 2 * keys;) {
    RecordBatch batch;
    for (; batch.count() < 500; ++i)
      batch.add(payload(static_cast<std::uint64_t>(i)), fixed<8>(i % keys));
    append(batch);
  }
  topic.replace_settings({{"segment.ms", "1000"}});  // only sealed segments are compacted
  std::this_thread::sleep_for(std::chrono::milliseconds(1500));
  append(RecordBatch().add("last", "last"));

  const auto settled_cpu_ns = [&] {
    return wait_until_steady([&] { return server.cpu_ns(); }, 5e6, 0.5, 30);
  };
  const double before = settled_cpu_ns();
  topic.replace_settings({{"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0"}});
  const Stopwatch watch;
  while (client.first_offset() < keys) {
    require(watch.seconds() < 300, "compaction has left superseded records");
    std::this_thread::sleep_for(std::chrono::milliseconds(500));
  }
  sample.set("cpu_ns", settled_cpu_ns() - before);
  client.read({{0, keys}}, ends);
}

const Registration samples([] {
  add("upkeep/syncs", syncs_per_replica);
  for (const std::int64_t keys : {300'000, 3'000'000})
    add("upkeep/compaction/" + std::to_string(keys),
        [=](Sample& sample) { compaction(sample, keys); });
});

}  // namespace
}  // namespace bench
