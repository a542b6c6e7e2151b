// Durable appends to varve and to three other write-ahead logs: raft-engine, OkayWAL and nodedb-wal.
#include <algorithm>
#include <atomic>
#include <chrono>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include <varve/journal.hpp>
#include <varve/varve.hpp>

#include "peers/rust_wal.hpp"
#include "support/disk_limit.hpp"
#include "support/machine.hpp"
#include "support/payload.hpp"
#include "support/steady.hpp"
#include "support/threads.hpp"

namespace bench {
namespace {

struct Cell {
  std::size_t threads;
  std::size_t logs;
  std::size_t record_bytes;
  double seconds;

  // A stream is one thread's records to one log.
  std::size_t streams() const { return std::max(threads, logs); }
};

// OkayWAL has one log. So has nodedb-wal, whose segmented log also takes only one thread.
bool takes(const std::string& name, const Cell& cell) {
  if (name == "nodedb") return cell.streams() == 1;
  return name != "okaywal" || cell.logs == 1;
}

// Several logs share a journal. All other options are the defaults.
class VarveWal {
 public:
  VarveWal(std::size_t logs, const fs::path& directory, std::string_view value) : value_(value) {
    varve::Options options;
    if (logs > 1) options.journal = varve::Journal::open(directory / "journal").value();
    logs_.reserve(logs);
    for (std::size_t i = 0; i < logs; ++i)
      logs_.push_back(varve::Log::open(directory / std::to_string(i), options).value());
  }

  void append(std::uint64_t stream, std::uint64_t /*index*/) {
    logs_[stream % logs_.size()].append({.value = varve::bytes(value_)}).value();
  }

  // Keeps about the last `records` of the first log.
  void keep(std::uint64_t records) {
    logs_.front().set_retention({.bytes = records * value_.size()}).value();
  }
  bool has_trimmed() const { return logs_.front().start_offset().value > 0; }

  void check(std::uint64_t /*streams*/, std::uint64_t records) const {
    std::uint64_t durable = 0;
    for (const varve::Log& log : logs_) {
      durable += log.durable_offset().value;
      varve::Reader reader = log.reader({log.end_offset().value - 1});
      require(reader.advance() && varve::text(reader.record().value.value()) == value_,
              "a record is not what was appended");
    }
    require(durable == records, "records are missing");
  }

 private:
  std::string_view value_;
  std::vector<varve::Log> logs_;
};

// Each thread appends to its own streams in turn.
template <class Wal>
void measure(Sample& sample, const Cell& cell, Wal& wal) {
  constexpr std::uint64_t first_records = 4;  // after which a log uses its journal
  for (std::uint64_t stream = 0; stream < cell.streams(); ++stream)
    for (std::uint64_t index = 1; index <= first_records; ++index) wal.append(stream, index);
  ::sync();

  const std::uint64_t each = cell.streams() / cell.threads;
  const auto disk_before = disk_writes(base_directory());
  std::atomic<std::uint64_t> next_thread{0};
  const std::uint64_t records = run_threads(sample, cell.threads, cell.seconds, [&] {
    thread_local const std::uint64_t first_stream = next_thread++ * each;
    thread_local std::uint64_t count = 0;
    wal.append(first_stream + count % each, first_records + count / each + 1);
    ++count;
  });
  ::sync();  // records that are durable in a journal are still to be written to their logs
  if (const auto disk = disk_writes(base_directory()); disk && disk_before) {
    sample.set("bytes_per_byte", (disk->bytes - disk_before->bytes) /
                                     static_cast<double>(records * cell.record_bytes));
  }
  wal.check(cell.streams(), records + first_records * cell.streams());
}

void run(Sample& sample, const std::string& name, Cell cell) {
  if (quick()) {
    cell.seconds /= 10;
    cell.logs = (cell.logs + 15) / 16;
  }
  raise_descriptor_limit();
  const Directory directory;
  const Payload payload(cell.record_bytes);
  if (name == "varve") {
    VarveWal wal(cell.logs, directory.path(), payload(0));
    measure(sample, cell, wal);
  } else {
    RustWal wal(name, directory.path(), payload(0));
    measure(sample, cell, wal);
  }
}

// A latency counts from when its record was due, so a stall counts for each record that it delays.
template <class Append>
void pace(Sample& sample, double seconds, double per_second, Append&& append) {
  using Clock = std::chrono::steady_clock;
  constexpr std::chrono::microseconds oversleep{150};
  const std::chrono::duration<double, std::nano> interval(1e9 / per_second);
  std::vector<double> latencies(static_cast<std::size_t>(seconds * per_second));
  auto due = Clock::now() + interval;
  for (double& latency : latencies) {
    std::this_thread::sleep_until(due - oversleep);
    while (Clock::now() < due) continue;
    append();
    latency = (Clock::now() - due).count();
    due += interval;
  }
  set_timeline(sample, latencies);
  set_percentiles(sample, latencies);
}

// One log that keeps kept_bytes(). `per_second` is 0 for full speed.
template <class Wal>
void measure_trimmed(Sample& sample, const Cell& cell, double per_second, Wal& wal) {
  std::atomic<std::uint64_t> index{0};
  const auto append = [&] { wal.append(0, ++index); };
  std::vector<std::future<void>> filling(cell.threads);
  for (std::future<void>& one : filling) {
    one = std::async(std::launch::async, [&] {
      while (index * cell.record_bytes < 2 * kept_bytes()) append();
    });
  }
  for (std::future<void>& one : filling) one.get();
  if (per_second > 0)
    pace(sample, cell.seconds, per_second, append);
  else
    run_threads(sample, cell.threads, cell.seconds, append);
}

void run_trimmed(Sample& sample, const std::string& name, const Cell& cell, double per_second) {
  const Directory directory;
  const Payload payload(cell.record_bytes);
  const std::uint64_t kept = kept_bytes() / cell.record_bytes;
  if (name == "varve") {
    VarveWal wal(1, directory.path(), payload(0));
    wal.keep(kept);
    measure_trimmed(sample, cell, per_second, wal);
    return require(wal.has_trimmed(), "nothing was deleted");
  }
  RustWal wal(name, directory.path(), payload(0));
  auto measuring =
      std::async(std::launch::async, [&] { measure_trimmed(sample, cell, per_second, wal); });
  while (measuring.wait_for(std::chrono::milliseconds(500)) != std::future_status::ready)
    wal.trim(kept);
  measuring.get();
}

template <class Run>
void add_beside_limit(const std::string& name, const Cell& cell, const Run& run) {
  add(name, [=](Sample& sample) {
    DiskLimit limit(cell.threads, cell.record_bytes);
    run(sample);
    limit.report(sample);
  });
}

const Registration trimmed_samples([] {
  const double seconds = steady_seconds();
  const Cell paced{1, 1, 16 << 10, 3 * seconds};
  for (const std::string name : {"varve", "raft_engine", "okaywal"}) {
    add_beside_limit("wal/" + name + "/paced", paced,
                     [=](Sample& sample) { run_trimmed(sample, name, paced, 2000); });
  }
  for (const Cell& cell :
       {Cell{1, 1, 4 << 10, seconds}, Cell{1, 1, 16 << 10, seconds}, Cell{1, 1, 64 << 10, seconds},
        Cell{1, 1, 512 << 10, seconds}, Cell{16, 1, 16 << 10, seconds}}) {
    for (const std::string name : {"varve", "okaywal", "nodedb"}) {
      if (!takes(name, cell)) continue;
      add_beside_limit("wal/" + name + "/trimmed/" + std::to_string(cell.threads) + "/" +
                           std::to_string(cell.record_bytes),
                       cell, [=](Sample& sample) { run_trimmed(sample, name, cell, 0); });
    }
  }
});

const Registration samples([] {
  for (const Cell& cell :
       {Cell{1, 1, 128, 1}, Cell{1, 1, 4 << 10, 1}, Cell{1, 1, 16 << 10, 1},
        Cell{1, 1, 64 << 10, 1}, Cell{1, 1, 512 << 10, 1}, Cell{16, 1, 1 << 10, 1},
        Cell{16, 1, 16 << 10, 2}, Cell{16, 1024, 1 << 10, 2}, Cell{16, 1024, 16 << 10, 3}}) {
    for (const std::string name : {"varve", "raft_engine", "okaywal", "nodedb"}) {
      if (!takes(name, cell)) continue;
      add_beside_limit("wal/" + name + "/" + std::to_string(cell.threads) + "/" +
                           std::to_string(cell.logs) + "/" + std::to_string(cell.record_bytes),
                       cell, [=](Sample& sample) { run(sample, name, cell); });
    }
  }
});

}  // namespace
}  // namespace bench
