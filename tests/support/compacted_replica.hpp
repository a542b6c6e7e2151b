// A replica without peers that can be compacted, and copying of images between such replicas.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>

#include "support/compacting.hpp"
#include "support/lone_replica.hpp"
#include "varve/inspect.hpp"

namespace varve::test {

struct CompactedReplica {
  explicit CompactedReplica(std::uint64_t seed = 1)
      : environment(std::make_shared<SettableEnvironment>(seed)) {
    replicator->compacts = true;
    open();
  }

  Options options() const {
    Options options = small_log();
    options.environment = environment;
    options.replicator = replicator;
    options.compaction = how;
    options.codecs = codecs;
    return options;
  }
  void open() {
    log.reset();
    log.emplace(open_log(storage, options()));
  }
  ReplicaLog& entries() const { return replicator->log(); }

  // Appends records, with an entry of the replicator's own now and then.
  void fill(Keyed& keyed, int batches) {
    for (int i = 0; i < batches; ++i) {
      REQUIRE(keyed.append(*log, keyed.random().between(1, 4), Ack::os));
      if (!keyed.random().one_in(15)) continue;
      ++replicator->epoch.value;
      const ReplicaEntry own = control("elected", replicator->epoch.value);
      REQUIRE(entries().append({&own, 1}));
    }
    REQUIRE(log->sync());
  }

  // Releases everything, lets old tombstones expire, and compacts.
  CompactionReport compact(Keyed& keyed) {
    entries().release(entries().end());
    environment->set(now_ms += delete_retention_ms);
    const CompactionReport report = log->compact().value();
    keyed.passed(report.cleaned_offset.value, now_ms);
    return report;
  }

  std::unique_ptr<ReplicaImage> image() const { return entries().image(entries().end()).value(); }

  Result<void> receive(ReplicaImage& image, std::size_t part_bytes = 3000) const {
    while (!image.done()) {
      const auto part = image.next(part_bytes);
      if (!part) return part.error();
      if (auto received = entries().receive_image(*part); !received) return received;
    }
    return {};
  }
  Result<void> install(ReplicaImage& image) const {
    const auto received = receive(image);
    return received ? entries().install_image() : received;
  }

  bool is_intact() const { return verify(*storage).value().intact(); }

  Compaction how{.delete_retention = std::chrono::milliseconds(delete_retention_ms)};
  std::vector<std::shared_ptr<const Codec>> codecs{};
  std::int64_t now_ms = 1'000'000;
  std::shared_ptr<SettableEnvironment> environment;
  std::shared_ptr<LoneReplicator> replicator = std::make_shared<LoneReplicator>();
  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  std::optional<Log> log{};
};

}  // namespace varve::test
