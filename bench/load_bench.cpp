// What sustained writes and fetches cost the whole machine, on varve and on Apache Kafka.
// scripts/benchlib/brokers.py starts the brokers and names one in the environment.
#include <cmath>
#include <deque>

#include "support/leader_load.hpp"
#include "support/machine.hpp"
#include "support/process.hpp"
#include "support/topic.hpp"

namespace bench {
namespace {

struct Load {
  std::string name;
  std::uint64_t batch_records;  // of 1,000 bytes each
  std::size_t request_batches;
  double bytes_min;
  double bytes_per_s = 0;  // 0 is unlimited
};

using Leaders = std::deque<LeaderLoad>;

double bytes_to_write(const Load& load) {
  if (const char* chosen = ::secure_getenv("VARVE_BENCH_LOAD_BYTES")) return std::stod(chosen);
  if (quick()) return load.bytes_min / 20;
  // A shorter sample would leave out much of the journal's write-back.
  return std::max(load.bytes_min, 3 * std::stod(from_environment("VARVE_BENCH_JOURNAL_BYTES")));
}

// Keeps the creation and deletion of topics out of the measurements.
void settle() {
  ::sync();
  wait_until_steady(machine_cpu_seconds, 0.1, 0.5, quick() ? 0.5 : 15);
}

// Runs `work(leader)` for all leaders at once, and returns the futures.
template <class Work>
auto on_each(Leaders& leaders, Work work) {
  std::vector<std::future<std::invoke_result_t<Work, LeaderLoad&>>> results;
  for (LeaderLoad& leader : leaders)
    results.push_back(std::async(std::launch::async, work, std::ref(leader)));
  return results;
}

Leaders connect_leaders(const Topic& topic, const RecordBatch& batch, std::size_t width) {
  const Topic::Leaders ports = topic.create();
  const Offsets first = topic.write_all("first");
  Leaders leaders;
  for (const auto& [port, partitions] : ports) {
    Offsets ends;
    for (const std::int32_t partition : partitions) ends[partition] = first.at(partition) + 1;
    leaders.emplace_back(port, topic.name(), ends, batch, width);
  }
  return leaders;
}

void measure_produce(Sample& sample, const Topic& topic, Leaders& leaders, std::size_t batches,
                     double bytes, double seconds) {
  const auto disk_before = disk_writes(base_directory());
  const double cpu_before = machine_cpu_seconds();
  const Stopwatch watch;
  std::vector<double> latencies;  // not Latencies, whose range ends at about a second
  for (auto& part :
       on_each(leaders, [&](LeaderLoad& one) { return one.produce(batches, seconds); }))
    std::ranges::copy(part.get(), std::back_inserter(latencies));
  sample.set("acknowledged_bytes_per_s", bytes / watch.seconds());
  if (topic.replicas() > 1) topic.wait_in_sync();
  ::sync();  // a broker that leaves the write-back to the kernel pays for it too
  sample.set("stored_bytes_per_s", bytes / watch.seconds());
  sample.set("cpu_s_per_gb", (machine_cpu_seconds() - cpu_before) / bytes * 1e9);
  if (const auto disk = disk_writes(base_directory()); disk && disk_before) {
    const double copies_bytes = bytes * topic.replicas();
    sample.set("bytes_per_byte", (disk->bytes - disk_before->bytes) / copies_bytes);
    sample.set("writes_per_mb", (disk->requests - disk_before->requests) / copies_bytes * 1e6);
  }
  std::ranges::sort(latencies);
  sample.set("p50_ns", latencies[latencies.size() / 2]);
  sample.set("p99_ns", latencies[latencies.size() * 99 / 100]);
  sample.set("produced_bytes", bytes);
}

void measure_fetch(Sample& sample, Leaders& leaders, double bytes) {
  const double cpu_before = machine_cpu_seconds();
  const Stopwatch watch;
  std::uint64_t fetched = 0;
  for (auto& part : on_each(leaders, &LeaderLoad::fetch)) fetched += part.get();
  require(fetched == static_cast<std::uint64_t>(bytes), "the fetched batches have the wrong size");
  sample.set("fetch_bytes_per_s", bytes / watch.seconds());
  sample.set("fetch_cpu_s_per_gb", (machine_cpu_seconds() - cpu_before) / bytes * 1e9);
}

void sustain(Sample& sample, const Load& load, const std::string& broker, std::int32_t partitions) {
  if (quick()) partitions = (partitions + 9) / 10;
  Topic::Settings settings;
  if (load.name == "cached" && broker.starts_with("varve")) settings["write.caching"] = "true";
  const Topic topic(from_environment("VARVE_BENCH_BROKER"), partitions,
                    broker.ends_with("_rf3") ? 3 : 1, "load-" + std::to_string(clock_ns()),
                    settings);
  const Payload payload(1000);
  RecordBatch batch;
  for (std::uint64_t i = 0; i < load.batch_records; ++i) batch.add(payload(i));
  const double round_bytes = static_cast<double>(batch.encode().size()) * partitions;
  const double batches = std::ceil(bytes_to_write(load) / round_bytes);
  const double bytes = batches * round_bytes;

  Leaders leaders = connect_leaders(topic, batch, load.request_batches);
  settle();
  measure_produce(sample, topic, leaders, static_cast<std::size_t>(batches), bytes,
                  load.bytes_per_s > 0 ? bytes / load.bytes_per_s : 0);
  settle();
  measure_fetch(sample, leaders, bytes);
  sample.set("anonymous_bytes", anonymous_bytes(from_environment("VARVE_BENCH_BROKER_PID")));
  topic.remove();
  settle();
}

// bench/targets.toml selects from these combinations.
const Registration samples([] {
  for (const Load& load :
       {Load{"256k", 256, 1, 800e6}, Load{"16k", 16, 20, 800e6}, Load{"cached", 16, 20, 800e6},
        Load{"1k", 1, 100, 300e6}, Load{"paced", 1, 100, 160e6, 20e6}}) {
    for (const std::string broker :
         {"varve", "kafka", "varve_rf3", "kafka_rf3", "varve_slow", "kafka_slow"}) {
      for (const std::int32_t partitions : {1, 100, 1000})
        add("load/" + load.name + "/" + broker + "/" + std::to_string(partitions),
            [=](Sample& sample) { sustain(sample, load, broker, partitions); });
    }
  }
});

}  // namespace
}  // namespace bench
