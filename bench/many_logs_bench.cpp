// Sustained durable writes to many logs with one journal, in the way of a broker: one thread submits
// the batches of up to five requests, and another flushes the journal and acknowledges them.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <future>
#include <string>
#include <vector>

#include "support/files.hpp"
#include "support/machine.hpp"
#include "support/payload.hpp"
#include "varve/varve.hpp"

namespace {

using namespace bench;

struct Workload {
  std::size_t logs = 0;
  std::uint32_t batch_bytes = 0;
  std::size_t batches_per_request = 0;
  std::uint64_t journal_bytes = varve::JournalOptions().write_back_bytes;
};

// The batches are never decoded.
class OpaqueCodec final : public varve::Codec {
 public:
  static constexpr varve::CodecId number{200};

  varve::CodecId id() const noexcept override { return number; }
  Levels levels() const noexcept override { return {}; }
  std::size_t compressed_bytes_max(std::size_t bytes) const noexcept override { return bytes; }
  varve::Result<std::size_t> compress(varve::Bytes, std::span<std::byte>, int) const override {
    return varve::Errc::invalid_argument;
  }
  varve::Result<std::optional<std::size_t>> decompress(varve::Bytes,
                                                       std::span<std::byte>) const override {
    return varve::Errc::invalid_argument;
  }
};

// Batch n is record n / logs of log n % logs.
class Partitions {
 public:
  Partitions(const fs::path& directory, const Workload& work)
      : payload_(work.batch_bytes),
        journal_(varve::Journal::open(directory / "journal", {work.journal_bytes}).value()) {
    varve::Options options{.reserve_bytes = 16u << 10, .journal = journal_};
    options.codecs = {std::make_shared<OpaqueCodec>()};
    logs_.reserve(work.logs);
    for (std::size_t i = 0; i < work.logs; ++i)
      logs_.push_back(varve::Log::open(directory / std::to_string(i), options).value());
  }

  void submit(std::uint64_t begin, std::uint64_t end) {
    for (std::uint64_t n = begin; n < end; ++n) {
      const varve::EncodedBatch batch{.codec = OpaqueCodec::number,
                                      .records = 1,
                                      .native_bytes = 100,
                                      .bytes = varve::bytes(payload_(n))};
      logs_[n % logs_.size()].submit({&batch, 1}, {n / logs_.size()}, varve::Ack::os).value();
    }
  }

  // Logs that the journal has not served sync their own files in parallel.
  void make_durable(std::uint64_t begin, std::uint64_t end) {
    journal_->flush();
    std::vector<varve::Log*> left;
    for (std::uint64_t n = end - std::min(end - begin, logs_.size()); n < end; ++n) {
      varve::Log& log = logs_[n % logs_.size()];
      if (log.durable_offset().value <= n / logs_.size()) left.push_back(&log);
    }
    std::atomic<std::size_t> next{0};
    std::vector<std::future<void>> helpers(std::min<std::size_t>(left.size(), 8));
    for (auto& helper : helpers) {
      helper = std::async(std::launch::async, [&] {
        for (std::size_t i = next++; i < left.size(); i = next++) left[i]->sync().value();
      });
    }
    for (auto& helper : helpers) helper.get();
  }

  void write_back() { journal_->write_back().value(); }

  void check(std::uint64_t end) const {
    for (std::uint64_t n = end - logs_.size(); n < end; ++n) {
      const varve::Log& log = logs_[n % logs_.size()];
      require(log.durable_offset().value == n / logs_.size() + 1, "records are not durable");
      varve::Reader reader = log.reader({n / logs_.size()});
      const auto batch = reader.next_batch(OpaqueCodec::number).value();
      payload_.check(n, varve::text(batch.value().encoded.value().bytes));
    }
  }

 private:
  Payload payload_;
  std::shared_ptr<varve::Journal> journal_;
  std::vector<varve::Log> logs_;
};

// A request's latency starts when the client may send it, so it includes the time in the queue.
Latencies run_requests(Partitions& partitions, std::uint64_t first, std::uint64_t batches,
                       std::uint64_t requests) {
  constexpr std::uint64_t window = 5;
  std::atomic<std::uint64_t> submitted{0};
  std::atomic<std::uint64_t> acknowledged{0};
  const auto advance = [](std::atomic<std::uint64_t>& count, std::uint64_t to) {
    count = to;
    count.notify_one();
  };
  // A failure must not leave the other thread waiting.
  const auto start = [&](std::atomic<std::uint64_t>& count, auto work) {
    return std::async(std::launch::async, [&count, work, advance, requests] {
      try {
        work();
      } catch (const std::exception&) {
        advance(count, requests);
        throw;
      }
    });
  };
  Latencies latencies(requests);
  std::vector<std::uint64_t> sent(requests + window, ticks());
  auto producer = start(submitted, [&] {
    for (std::uint64_t i = 0; i < requests; ++i) {
      if (i >= window) acknowledged.wait(i - window);
      partitions.submit(first + i * batches, first + (i + 1) * batches);
      advance(submitted, i + 1);
    }
  });
  auto flusher = start(acknowledged, [&] {
    for (std::uint64_t done = 0; done < requests; advance(acknowledged, done)) {
      submitted.wait(done);
      const std::uint64_t end = submitted;
      partitions.make_durable(first + done * batches, first + end * batches);
      for (const std::uint64_t now = ticks(); done < end; ++done) {
        latencies.add(now - sent[done]);
        sent[done + window] = now;
      }
    }
  });
  producer.get();
  flusher.get();
  return latencies;
}

void sustained(Sample& sample, const Workload& work) {
  raise_descriptor_limit();
  const Directory directory;
  Partitions partitions(directory.path(), work);
  std::uint64_t first = 0;
  for (; first < 4 * work.logs; first += work.logs) {  // the logs take their leases
    partitions.submit(first, first + work.logs);
    partitions.make_durable(first, first + work.logs);
  }
  partitions.write_back();
  ::sync();

  // Enough for three write-backs.
  const std::uint64_t requests =
      3 * work.journal_bytes / work.batch_bytes / work.batches_per_request + 1;
  const std::uint64_t batches = requests * work.batches_per_request;
  const auto bytes = static_cast<double>(batches * work.batch_bytes);
  const auto disk_before = disk_writes(directory.path());
  const double cpu_before = machine_cpu_seconds();
  const Stopwatch watch;
  Latencies latencies = run_requests(partitions, first, work.batches_per_request, requests);
  partitions.write_back();
  ::sync();
  sample.took(watch.seconds(), batches);
  sample.set("mb_per_s", bytes / 1e6 / watch.seconds());
  sample.set("cpu_s_per_gb", (machine_cpu_seconds() - cpu_before) * 1e9 / bytes);
  if (const auto disk = disk_writes(directory.path()); disk && disk_before) {
    sample.set("disk_bytes_per_byte", (disk->bytes - disk_before->bytes) / bytes);
    sample.set("disk_writes_per_mb", (disk->requests - disk_before->requests) * 1e6 / bytes);
  }
  sample.set(latencies);
  partitions.check(first + batches);
}

const Registration samples([] {
  for (const Workload& work : {Workload{100, 16'000, 20}, Workload{1000, 16'000, 20},
                               Workload{100, 1000, 100}, Workload{1000, 1000, 100}}) {
    add("many_logs/" + std::to_string(work.logs) + "/" + std::to_string(work.batch_bytes),
        [work](Sample& sample) { sustained(sample, work); });
  }
});

}  // namespace
