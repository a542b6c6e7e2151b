// What sustained writes and fetches cost the whole machine, on varve and on Apache Kafka.
// scripts/benchlib/brokers.py starts the brokers and names one in the environment.
#include <cmath>
#include <deque>

#include "support/leader_load.hpp"
#include "support/machine.hpp"
#include "support/process.hpp"
#include "support/steady.hpp"
#include "support/topic.hpp"

namespace bench {
namespace {

struct Load {
  std::string name;
  std::uint64_t batch_records;  // of 1,000 bytes each
  std::size_t request_batches;
  double bytes;
  std::size_t connections = 1;  // to each leader; each writes to all of its partitions
  double bytes_per_s = 0;       // 0 is unlimited
};

using Producers = std::deque<LeaderLoad>;
using LeaderOffsets = std::map<std::uint16_t, Offsets>;  // by the leader's port

double bytes_to_write(const Load& load) {
  if (const char* chosen = ::secure_getenv("VARVE_BENCH_LOAD_BYTES")) return std::stod(chosen);
  return quick() ? load.bytes / 20 : load.bytes;
}

// Keeps the creation and deletion of topics out of the measurements.
void settle() {
  ::sync();
  wait_until_steady(machine_cpu_seconds, 0.1, 0.5, quick() ? 0.5 : 15);
}

// Runs `work(item)` for all items at once, and returns the futures.
template <class Items, class Work>
auto on_each(Items& items, Work work) {
  std::vector<std::future<decltype(work(*items.begin()))>> results;
  results.reserve(items.size());
  for (auto& item : items) results.push_back(std::async(std::launch::async, work, std::ref(item)));
  return results;
}

// Creates the topic with a few records in each partition, and returns the end offsets.
LeaderOffsets prepare(const Topic& topic) {
  constexpr int first_records = 5;  // after which a partition uses the journal
  const Topic::Leaders leaders = topic.create();
  Offsets first;
  for (int i = 0; i < first_records; ++i) first = topic.write_all("first");
  LeaderOffsets ends;
  for (const auto& [port, partitions] : leaders)
    for (const std::int32_t partition : partitions) ends[port][partition] = first.at(partition) + 1;
  return ends;
}

void measure_produce(Sample& sample, const Topic& topic, Producers& producers, std::size_t batches,
                     double bytes, double seconds) {
  const auto disk_before = disk_writes(base_directory());
  const double cpu_before = machine_cpu_seconds();
  const double switches_before = machine_context_switches();
  const Stopwatch watch;
  std::vector<double> latencies;
  for (auto& part :
       on_each(producers, [&](LeaderLoad& one) { return one.produce(batches, seconds); }))
    std::ranges::copy(part.get(), std::back_inserter(latencies));
  sample.set("acknowledged_bytes_per_s", bytes / watch.seconds());
  if (topic.replicas() > 1) topic.wait_in_sync();
  ::sync();  // a broker that leaves the write-back to the kernel pays for it too
  sample.set("stored_bytes_per_s", bytes / watch.seconds());
  sample.set("cpu_s_per_gb", (machine_cpu_seconds() - cpu_before) / bytes * 1e9);
  sample.set("switches_per_mb", (machine_context_switches() - switches_before) / bytes * 1e6);
  if (const auto disk = disk_writes(base_directory()); disk && disk_before) {
    const double copies_bytes = bytes * topic.replicas();
    sample.set("bytes_per_byte", (disk->bytes - disk_before->bytes) / copies_bytes);
    sample.set("writes_per_mb", (disk->requests - disk_before->requests) / copies_bytes * 1e6);
  }
  set_percentiles(sample, latencies);
  sample.set("produced_bytes", bytes);
}

// Reads `records` records of each partition, with one connection to each leader.
void measure_fetch(Sample& sample, const Topic& topic, const LeaderOffsets& begins,
                   std::int64_t records, double bytes) {
  const auto fetch = [&](const LeaderOffsets::value_type& leader) {
    Offsets ends = leader.second;
    for (auto& [partition, offset] : ends) offset += records;
    return RawClient(leader.first, topic.name()).read(leader.second, ends);
  };
  const double cpu_before = machine_cpu_seconds();
  const Stopwatch watch;
  std::uint64_t fetched = 0;
  for (auto& part : on_each(begins, fetch)) fetched += part.get();
  require(fetched == static_cast<std::uint64_t>(bytes), "the fetched batches have the wrong size");
  sample.set("fetch_bytes_per_s", bytes / watch.seconds());
  sample.set("fetch_cpu_s_per_gb", (machine_cpu_seconds() - cpu_before) / bytes * 1e9);
}

void sustain(Sample& sample, const Load& load, const std::string& broker, std::int32_t partitions) {
  if (quick()) partitions = (partitions + 9) / 10;
  Topic::Settings settings;
  if (load.name.starts_with("cached") && broker.starts_with("varve"))
    settings["write.caching"] = "true";
  const Topic topic(from_environment("VARVE_BENCH_BROKER"), partitions,
                    broker.ends_with("_rf3") ? 3 : 1, "load-" + std::to_string(clock_ns()),
                    settings);
  const Payload payload(1000);
  RecordBatch batch;
  for (std::uint64_t i = 0; i < load.batch_records; ++i) batch.add(payload(i));
  const auto connections = static_cast<double>(load.connections);
  const double round_bytes = static_cast<double>(batch.encode().size()) * partitions * connections;
  const double rounds = std::ceil(bytes_to_write(load) / round_bytes);
  const double bytes = rounds * round_bytes;

  const LeaderOffsets begins = prepare(topic);
  Producers producers;
  for (const auto& [port, ends] : begins)
    for (std::size_t i = 0; i < load.connections; ++i)
      producers.emplace_back(port, topic.name(), ends, batch, load.request_batches,
                             connections > 1);
  settle();
  measure_produce(sample, topic, producers, static_cast<std::size_t>(rounds), bytes,
                  load.bytes_per_s > 0 ? bytes / load.bytes_per_s : 0);
  settle();
  measure_fetch(sample, topic, begins,
                static_cast<std::int64_t>(rounds * connections) * batch.count(), bytes);
  sample.set("anonymous_bytes", anonymous_bytes(from_environment("VARVE_BENCH_BROKER_PID")));
  topic.remove();
  settle();
}

RecordBatch batch_of(std::uint64_t records) {
  const Payload payload(1000);
  RecordBatch batch;
  for (std::uint64_t i = 0; i < records; ++i) batch.add(payload(i));
  return batch;
}

// Fills each partition of one broker to its retention, and a different part of one more segment.
// They would otherwise all roll at the same moment.
Offsets fill(const Topic& topic, const LeaderOffsets::value_type& leader, std::size_t segment_bytes,
             std::size_t retention_bytes) {
  Offsets ends = leader.second;
  std::size_t filled = 0;
  for (auto& [partition, end] : ends) {
    std::size_t bytes = retention_bytes + segment_bytes * filled++ / ends.size();
    for (const RecordBatch& batch : {batch_of(256), batch_of(16)}) {
      const std::size_t batch_bytes = batch.encode().size();
      const std::size_t batches = bytes / batch_bytes;
      if (batches == 0) continue;
      LeaderLoad(leader.first, topic.name(), {{partition, end}}, batch, 1, false)
          .produce(batches, 0);
      end += static_cast<std::int64_t>(batches) * batch.count();
      bytes -= batches * batch_bytes;
    }
  }
  return ends;
}

// Batches of 16 KB to a topic whose retention deletes as much as is written. `bytes_per_s` is 0 for
// full speed.
void retain(Sample& sample, std::int32_t partitions, double bytes_per_s) {
  if (quick()) partitions = (partitions + 9) / 10;
  const std::size_t retention_bytes = partitions == 1 ? kept_bytes() : kept_bytes() / 8;
  const std::size_t segment_bytes = retention_bytes / 4;
  const Topic topic(from_environment("VARVE_BENCH_BROKER"), partitions, 1,
                    "load-" + std::to_string(clock_ns()),
                    {{"segment.bytes", std::to_string(segment_bytes)},
                     {"retention.bytes", std::to_string(retention_bytes)}});
  const LeaderOffsets::value_type leader = *prepare(topic).begin();
  const Offsets ends = fill(topic, leader, segment_bytes, retention_bytes);
  const RecordBatch batch = batch_of(16);
  const double round_bytes = static_cast<double>(batch.encode().size()) * partitions;
  LeaderLoad load(leader.first, topic.name(), ends, batch, bytes_per_s > 0 ? 1 : 20, false);
  settle();
  wait_until_steady(memory_reports, 0, 2.5, quick() ? 0 : 60);

  // At full speed it writes in steps, because the rate is not known.
  const double seconds = bytes_per_s > 0 ? steady_seconds() : 0;
  const double rounds = std::ceil((seconds > 0 ? seconds * bytes_per_s : 200e6) / round_bytes);
  RawClient client(leader.first, topic.name());
  // The last partitions are filled so far that they can delete a segment before the sample begins.
  const std::int32_t watched = partitions / 2;
  const std::int64_t start = client.start_offset(watched);
  std::vector<double> latencies;
  double bytes = 0;
  const Stopwatch watch;
  do {
    std::ranges::copy(load.produce(static_cast<std::size_t>(rounds), seconds),
                      std::back_inserter(latencies));
    bytes += rounds * round_bytes;
  } while (seconds == 0 && watch.seconds() < steady_seconds());
  sample.set("acknowledged_bytes_per_s", bytes / watch.seconds());
  set_percentiles(sample, latencies);
  require(quick() || client.start_offset(watched) > start, "nothing was deleted");
  topic.remove();
  settle();
}

// bench/targets.toml selects from these combinations.
const Registration samples([] {
  for (const std::string broker : {"varve", "kafka"}) {
    for (const std::int32_t partitions : {1, 100}) {
      const std::string end = broker + "/" + std::to_string(partitions);
      add("load/steady/" + end, [=](Sample& sample) { retain(sample, partitions, 32e6); });
      add("load/steady_full/" + end, [=](Sample& sample) { retain(sample, partitions, 0); });
    }
  }
  for (const Load& load :
       {Load{"256k", 256, 1, 800e6}, Load{"cached_256k", 256, 1, 800e6}, Load{"16k", 16, 20, 800e6},
        Load{"cached", 16, 20, 800e6}, Load{"connections", 16, 20, 800e6, 16},
        Load{"1k", 1, 100, 300e6}, Load{"paced", 1, 100, 160e6, 1, 20e6}}) {
    for (const std::string broker : {"varve", "kafka", "varve_rf3", "kafka_rf3", "baseline_rf3"}) {
      for (const std::int32_t partitions : {1, 100, 1000})
        add("load/" + load.name + "/" + broker + "/" + std::to_string(partitions),
            [=](Sample& sample) { sustain(sample, load, broker, partitions); });
    }
  }
});

}  // namespace
}  // namespace bench
