// A log goes through phases with syncs and records of very different sizes, so that its bytes reach
// the segments in every way. It must agree with a vector, also after a loss of power, and so
// must a tailer. VARVE_TEST_SECONDS keeps drawing seeds for that long.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "support/log_tools.hpp"
#include "support/model.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/forwarding_storage.hpp"

namespace varve::test {
namespace {

// How the segments were written, other than through their mappings.
struct SegmentWrites {
  std::uint64_t bodies = 0;
  std::uint64_t page_bytes_max = 0;  // of the zeros that make pages
  std::uint64_t direct_pieces = 0;   // of the zeros in the spare
  std::uint64_t failing_piece = 0;   // the number of one that is only half written; 0: none
  bool has_failed = false;
  bool rolled_into_zeros = false;
};

class WriteCountingFile final : public ForwardingFile {
 public:
  WriteCountingFile(std::unique_ptr<StorageFile> file, SegmentWrites& writes)
      : ForwardingFile(std::move(file)), writes_(writes) {}

  Result<void> write_at(Position position, Bytes data) override {
    if (position.value != 0) ++writes_.bodies;
    return ForwardingFile::write_at(position, data);
  }

  Result<void> write_zeros(Position begin, Position end) override {
    writes_.page_bytes_max = std::max(writes_.page_bytes_max, end - begin);
    const std::vector<std::byte> zeros(end - begin);
    return ForwardingFile::write_at(begin, zeros);
  }

  bool has_direct_io() const override { return true; }
  Result<void> write_uncached(Position position, Bytes data) override {
    if (++writes_.direct_pieces != writes_.failing_piece)
      return ForwardingFile::write_at(position, data);
    writes_.has_failed = true;
    (void)ForwardingFile::write_at(position, data.first(data.size() / 2));
    return Error(std::make_error_code(std::errc::io_error));
  }

 private:
  SegmentWrites& writes_;
};

class WriteCountingStorage final : public ForwardingStorage {
 public:
  using ForwardingStorage::ForwardingStorage;

  Result<std::unique_ptr<StorageFile>> open(std::string_view name, OpenMode mode) override {
    auto file = ForwardingStorage::open(name, mode);
    if (!file || !name.ends_with(".log")) return file;
    return std::unique_ptr<StorageFile>(
        std::make_unique<WriteCountingFile>(*std::move(file), writes));
  }

  SegmentWrites writes;
};

struct WritePhase {
  std::uint64_t record_bytes;
  std::uint64_t records_per_sync;
  std::uint64_t syncs;
  // What it must lead to, in a log that has just been opened.
  bool writes_bodies;
  std::uint64_t page_bytes;
  bool earns_zeros = false;
};

constexpr std::array<WritePhase, 8> write_phases{{
    {200, 1, 12, false, 0},          // small syncs, through the mapping
    {20'000, 1, 24, true, 0},        // small syncs, by system calls
    {3000, 4, 150, false, 0, true},  // both again, until they go to zeros
    {12'000, 1, 150, true, 0, true},
    {5000, 14, 24, false, 16u << 10},  // write once, in pages made on demand
    {3000, 100, 8, false, 16u << 10},  // the same, and unmapped before each sync
    {200'000, 2, 6, true, 0},          // write once, by system calls
    {7000, 2000, 1, false, 2u << 20},  // stream
}};

class WriteWaysRun {
 public:
  explicit WriteWaysRun(std::uint64_t seed)
      : random_(seed),
        text_(random_.text(300'000)),
        clock_(std::make_shared<SettableEnvironment>(seed, now_ms)) {
    open();
  }

  Random& random() { return random_; }

  // Leaves some of its records unsynced.
  SegmentWrites run(const WritePhase& phase, std::uint64_t failing_piece = 0) {
    storage_->writes = {.failing_piece = failing_piece};
    for (std::uint64_t sync = 0; sync < phase.syncs; ++sync) {
      for (std::uint64_t left = phase.records_per_sync; left > 0; --left)
        append(phase.record_bytes, left == 1 ? Ack::disk : Ack::os);
      follow();
    }
    const SegmentWrites writes = storage_->writes;
    for (std::uint64_t left = random_.below(4); left > 0; --left)
      append(phase.record_bytes, Ack::os);
    return writes;
  }

  void cut_power() {
    tailer_.reset();
    if (random_.one_in(3)) {
      disk_->inject({.ops = {StorageOp::sync}});
      if (log_->sync()) model_.sync();
      disk_->clear_faults();
    }
    REQUIRE(disk_->cut_power({.seed = random_.bits(), .keep = random_.fraction()}));
    log_.reset();
    open();
    REQUIRE(model_.lose_power(log_->end_offset().value) == "");
    REQUIRE(log_->recovery().lost.empty());
    REQUIRE(model_.difference_to(*log_) == "");
    REQUIRE(log_->truncate_prefix(log_->end_offset()));  // keeps the next check short
    model_.truncate_prefix(model_.end());
  }

 private:
  static constexpr std::int64_t now_ms = 1'000'000;

  void open() {
    Options options = small_log();
    options.segment_bytes = 16u << 20;
    options.environment = clock_;
    log_.emplace(open_log(storage_, options));
    tailer_.emplace(open_log(disk_, read_only(options)));
    followed_ = log_->end_offset().value;
  }

  void follow() {
    REQUIRE(tailer_->wait({model_.end() - 1}, std::chrono::seconds(60)));
    REQUIRE(model_.difference_of_read(*tailer_, followed_, model_.end()) == "");
    followed_ = model_.end();
  }

  void append(std::uint64_t bytes, Ack ack) {
    std::vector<OwnedRecord> records(1);
    records[0].value = text_.substr(random_.below(50'000), bytes + random_.below(bytes / 16));
    SegmentWrites& writes = storage_->writes;
    const std::size_t segments = log_->segments().size();
    REQUIRE(log_->append(Batch(records).front(), {ack}));
    if (writes.direct_pieces != 0 && log_->segments().size() > segments)
      writes.rolled_into_zeros = true;
    model_.append(std::move(records), ack, now_ms);
    if (random_.one_in(2)) return;  // the next append may then prepare pages
    const bool had_failed = writes.has_failed;
    const bool ticked = log_->tick().has_value();
    REQUIRE(ticked == (writes.has_failed == had_failed));
  }

  Random random_;
  std::string text_;
  std::shared_ptr<SettableEnvironment> clock_;
  std::shared_ptr<FaultyStorage> disk_ = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<WriteCountingStorage> storage_ = std::make_shared<WriteCountingStorage>(disk_);
  Model model_{};
  std::optional<Log> log_{};
  std::optional<Log> tailer_{};  // as in another process
  std::uint64_t followed_ = 0;
};

TEST_CASE("model: each way of writing is reached, and survives a loss of power", "[model][log]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  WriteWaysRun run(seed);
  for (const WritePhase& phase : write_phases) {
    CAPTURE(phase.record_bytes);
    const SegmentWrites writes = run.run(phase);
    CHECK((writes.bodies != 0) == phase.writes_bodies);
    CHECK(writes.page_bytes_max >= phase.page_bytes);
    CHECK((writes.direct_pieces != 0) == phase.earns_zeros);
    CHECK(writes.rolled_into_zeros == phase.earns_zeros);
    run.cut_power();
  }
}

TEST_CASE("model: a log goes on without zeros that could not be written", "[model][log]") {
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed);
  WriteWaysRun run(seed);
  const SegmentWrites writes = run.run(write_phases[3], run.random().between(1, 3));
  CHECK(writes.has_failed);
  CHECK(writes.direct_pieces == writes.failing_piece);
  CHECK_FALSE(writes.rolled_into_zeros);
  run.cut_power();
}

TEST_CASE("model: a log may change its way of writing at any point", "[model][log]") {
  const char* const seconds = ::secure_getenv("VARVE_TEST_SECONDS");
  const auto until = std::chrono::steady_clock::now() +
                     std::chrono::seconds(seconds != nullptr ? std::stoi(seconds) : 0);
  do {
    const std::uint64_t seed = fresh_seed();
    CAPTURE(seed);
    WriteWaysRun run(seed);
    Random& random = run.random();
    for (int step = 0; step < 12; ++step) {
      const std::uint64_t failing_piece = random.one_in(4) ? random.between(1, 20) : 0;
      run.run(write_phases[random.below(write_phases.size())], failing_piece);
      if (step % 4 == 3) run.cut_power();
    }
  } while (std::chrono::steady_clock::now() < until);
}

}  // namespace
}  // namespace varve::test
