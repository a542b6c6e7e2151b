// Durable appends to varve and to two other write-ahead logs, raft-engine and OkayWAL.
#include <algorithm>
#include <atomic>
#include <string>
#include <vector>

#include <varve/journal.hpp>
#include <varve/varve.hpp>

#include "peers/rust_wal.hpp"
#include "support/machine.hpp"
#include "support/payload.hpp"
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

const Registration samples([] {
  for (const Cell& cell :
       {Cell{1, 1, 128, 1}, Cell{1, 1, 4 << 10, 1}, Cell{1, 1, 64 << 10, 1},
        Cell{1, 1, 512 << 10, 1}, Cell{16, 1, 1 << 10, 1}, Cell{16, 1, 16 << 10, 2},
        Cell{16, 1024, 1 << 10, 2}, Cell{16, 1024, 16 << 10, 3}}) {
    for (const std::string name : {"varve", "raft_engine", "okaywal"}) {
      if (name == "okaywal" && cell.logs > 1) continue;
      add("wal/" + name + "/" + std::to_string(cell.threads) + "/" + std::to_string(cell.logs) +
              "/" + std::to_string(cell.record_bytes),
          [=](Sample& sample) { run(sample, name, cell); });
    }
  }
});

}  // namespace
}  // namespace bench
