// A queue on a small disk that another program fills, with named readers in the writer and in
// read-only logs, under truncation, restarts and power loss. VARVE_TEST_SECONDS keeps drawing seeds
// for that long.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/comes_true.hpp"
#include "support/disk_audit.hpp"
#include "support/log_tools.hpp"
#include "support/small_disk.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace full_queue_model_tests {

using namespace std::chrono_literals;

// The other program leaves this much, which holds the log's small files and a new segment.
constexpr std::uint64_t left_bytes = 80u << 10;

struct Coverage {
  int full_logs = 0;
  int full_disks = 0;
  int commits_without_space = 0;
  int opens_without_space = 0;
  int lowered_commits = 0;
  int drains_after_refusal = 0;
};

struct Consumer {
  std::string name{};
  std::uint64_t stored = 0;
  std::optional<Log> outside{};
  std::optional<Reader> reader{};
  std::vector<std::uint64_t> history{};  // the ids of the records below its offset
  bool may_be_stale = false;             // a suffix was truncated since it was opened
};

class FullQueueRun {
 public:
  FullQueueRun(std::uint64_t seed, Coverage& seen)
      : random_(seed), seen_(seen), is_overdrawn_(seed % 2 == 0) {
    options_.environment = std::make_shared<SettableEnvironment>(seed);
    options_.segment_bytes = std::array{small_segment, 4 * small_segment, 64u << 20}.at(seed % 3);
    if (random_.one_in(2)) options_.log_bytes_max = std::uint64_t{small_segment} * 8;
    options_.delete_consumed = true;
    open_writer();
    for (Consumer& consumer : consumers_) create(consumer);
  }

  void step() {
    Consumer& consumer = consumers_.at(random_.below(consumers_.size()));
    const std::uint64_t choice = random_.below(100);
    if (choice == 0) restart();
    if (choice == 1) cut_power();
    if (choice == 2) truncate();
    if (choice == 3) drain();
    if (choice == 4) recreate(consumer);
    if (choice == 5) disk_->empty();
    if (choice == 6) lurk();
    if (choice >= 7 && choice < 10) stop(consumer);
    if (choice >= 10 && choice < 15) fill();
    if (choice >= 15 && choice < 20) tick();
    if (choice >= 20 && choice < 27) read(consumer, random_.below(30));
    if (choice >= 27 && choice < 35) commit(consumer, random_.one_in(3));
    if (choice >= 35) append();
    REQUIRE(log_->end_offset().value == ids_.size());
    REQUIRE(audit_files(*disk_, options_) == "");
    REQUIRE(audit_account(*disk_, *log_) == "");
    const std::vector<NamedPin> stored = log_->readers().value();
    REQUIRE(stored.size() == consumers_.size());
    for (std::size_t i = 0; i < stored.size(); ++i) {
      REQUIRE(stored[i].offset.value == consumers_.at(i).stored);
      REQUIRE(stored[i].offset >= log_->start_offset());
    }
  }

 private:
  bool has_no_space() const { return disk_->available_bytes() == 0U; }

  void fill() {
    if (is_overdrawn_)
      disk_->overdraw(32u << 10, left_bytes);
    else
      disk_->fill(left_bytes);
  }

  void tick() {
    const auto ticked = log_->tick();
    REQUIRE((ticked || fails_with(ticked, Errc::no_space)));
  }

  void open_writer() {
    seen_.opens_without_space += has_no_space() ? 1 : 0;
    log_.emplace(open_log(disk_, options_));
  }

  bool append() {
    std::string value = std::to_string(++last_id_);
    value.resize(random_.between(20, 6000), ' ');
    const auto offset = append_text(*log_, value, {.ack = random_.one_in(8) ? Ack::disk : Ack::os});
    refused_ = !offset;
    if (offset) {
      REQUIRE(offset->value == ids_.size());
      ids_.push_back(last_id_);
    } else if (offset.error() == Errc::full) {
      ++seen_.full_logs;
    } else {
      REQUIRE(fails_with(offset, Errc::no_space));
      ++seen_.full_disks;
    }
    return !refused_;
  }

  void create(Consumer& consumer) {
    consumer.stored = log_->start_offset().value;
    if (random_.one_in(2))
      REQUIRE(log_->pin(consumer.name, {consumer.stored}));
    else
      start(consumer);
  }

  void recreate(Consumer& consumer) {
    Log command = open_log(disk_, read_only());
    if (consumer.reader) REQUIRE(fails_with(command.remove_reader(consumer.name), Errc::locked));
    stop(consumer);
    disk_->empty();
    if (disk_->available_bytes() < 32u << 10) return;  // a new name needs space
    REQUIRE(command.remove_reader(consumer.name));
    REQUIRE(!log_->find_pin(consumer.name).value());
    create(consumer);
  }

  void start(Consumer& consumer) {
    if (consumer.reader) return;
    if (random_.one_in(2)) consumer.outside.emplace(open_log(disk_, read_only(options_)));
    consumer.reader =
        (consumer.outside ? *consumer.outside : *log_).open_reader(consumer.name).value();
    REQUIRE(consumer.reader->next_offset().value == consumer.stored);
    consumer.history = ids_;
    consumer.history.resize(consumer.stored);
    consumer.may_be_stale = false;
  }

  static void stop(Consumer& consumer) {
    consumer.reader.reset();
    consumer.outside.reset();
  }

  // How many of the records that it has passed are still in the log.
  std::uint64_t surviving(const Consumer& consumer) const {
    return static_cast<std::uint64_t>(std::ranges::mismatch(consumer.history, ids_).in1 -
                                      consumer.history.begin());
  }

  void read(Consumer& consumer, std::uint64_t count) {
    start(consumer);
    for (; count > 0 && consumer.reader->advance(); --count) {
      const RecordView& record = consumer.reader->record();
      const std::uint64_t offset = record.offset.value;
      REQUIRE(offset == consumer.history.size());
      consumer.history.push_back(std::stoull(std::string(text(*record.value))));
      // A read-only log may not have noticed a truncation yet, but never mixes two histories.
      const bool is_current = offset < ids_.size() && ids_[offset] == consumer.history.back();
      REQUIRE((is_current ? surviving(consumer) == offset + 1 : consumer.may_be_stale));
    }
    if (const auto status = consumer.reader->status(); !status) {
      INFO(status.error().message());
      REQUIRE(consumer.may_be_stale);
      stop(consumer);
    }
  }

  void commit(Consumer& consumer, bool lags) {
    start(consumer);
    const std::uint64_t next = consumer.history.size();
    const std::uint64_t offset = lags ? random_.between(consumer.stored, next) : next;
    seen_.commits_without_space += has_no_space() ? 1 : 0;
    const auto committed = lags ? consumer.reader->commit({offset}) : consumer.reader->commit();
    INFO((committed ? "" : committed.error().message()));
    REQUIRE(committed);
    consumer.stored = std::min(offset, surviving(consumer));
    seen_.lowered_commits += consumer.stored < offset ? 1 : 0;
  }

  // A reader without a name that keeps files mapped.
  void lurk() {
    lurkers_.clear();
    const Log outside = open_log(disk_, read_only());
    for (const SegmentInfo& segment : outside.segments()) {
      lurkers_.push_back(outside.reader(std::max(segment.offsets.begin, outside.start_offset())));
      lurkers_.back().advance();
    }
  }

  void drain() {
    seen_.drains_after_refusal += refused_ ? 1 : 0;
    for (Consumer& consumer : consumers_)
      REQUIRE(comes_true([&] {
        read(consumer, ~std::uint64_t{0});
        commit(consumer, false);
        return consumer.stored == ids_.size();
      }));
    tick();
    tick();
    REQUIRE(log_->segments().size() <= 1);
    lurkers_.clear();  // the space of what they map cannot be reused
    REQUIRE(comes_true(
        [&] {
          for (Consumer& consumer : consumers_) read(consumer, 1);  // as if it waited
          return append();
        },
        5s));
  }

  void shorten_to(std::uint64_t end) {
    REQUIRE(end <= ids_.size());
    ids_.resize(end);
    for (Consumer& consumer : consumers_) {
      consumer.stored = std::min(consumer.stored, end);
      consumer.may_be_stale = true;
    }
  }

  void truncate() {
    const std::uint64_t end = random_.between(log_->start_offset().value, ids_.size());
    const auto truncated = log_->truncate_suffix({end});
    if (truncated) return shorten_to(end);
    REQUIRE(fails_with(truncated, Errc::no_space));
  }

  // Read-only logs stay open.
  void restart() {
    for (Consumer& consumer : consumers_)
      if (!consumer.outside) stop(consumer);
    REQUIRE(log_->close());
    log_.reset();
    if (random_.one_in(2)) fill();
    open_writer();
  }

  void cut_power() {
    const Offset durable = log_->durable_offset();
    REQUIRE(medium_->cut_power({random_.bits(), random_.fraction()}));
    for (Consumer& consumer : consumers_) stop(consumer);
    lurkers_.clear();
    log_.reset();
    disk_ = std::make_shared<SmallDisk>(medium_, capacity_);
    if (random_.one_in(2)) fill();
    open_writer();
    REQUIRE(log_->end_offset() >= durable);
    shorten_to(log_->end_offset().value);
  }

  Random random_;
  Coverage& seen_;
  const bool is_overdrawn_;  // a file that was just deleted cannot be created again
  Options options_ = small_log();
  const std::uint64_t capacity_ = random_.between(128u << 10, 320u << 10);
  std::shared_ptr<FaultyStorage> medium_ = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<SmallDisk> disk_ = std::make_shared<SmallDisk>(medium_, capacity_);
  std::optional<Log> log_;
  std::array<Consumer, 2> consumers_{{{.name = "a"}, {.name = "b"}}};
  std::vector<Reader> lurkers_;
  std::vector<std::uint64_t> ids_;  // of the records, by offset; never reused
  std::uint64_t last_id_ = 0;
  bool refused_ = false;
};

void run_seed(std::uint64_t seed, Coverage& seen) {
  CAPTURE(seed);
  FullQueueRun run(seed, seen);
  for (int step = 0; step < 400; ++step) {
    CAPTURE(step);
    run.step();
  }
}

TEST_CASE("model: a queue on a full disk misses no record, and can be drained", "[model]") {
  Coverage seen;
  // What a seed does depends on when read-only logs refresh, so the rarest path may need more.
  for (std::uint64_t seed = 1; seed <= 12 || (seen.lowered_commits == 0 && seed <= 100); ++seed)
    run_seed(seed, seen);
  CHECK(seen.full_logs > 0);
  CHECK(seen.full_disks > 0);
  CHECK(seen.commits_without_space > 0);
  CHECK(seen.opens_without_space > 0);
  CHECK(seen.lowered_commits > 0);
  CHECK(seen.drains_after_refusal > 0);
}

TEST_CASE("model: a queue on a full disk, with fresh seeds", "[model]") {
  const char* const seconds = ::secure_getenv("VARVE_TEST_SECONDS");
  const auto until = std::chrono::steady_clock::now() +
                     std::chrono::seconds(seconds != nullptr ? std::stoi(seconds) : 0);
  Coverage seen;
  do {
    for (const std::uint64_t seed : fresh_seeds(3)) run_seed(seed, seen);
  } while (std::chrono::steady_clock::now() < until);
}

}  // namespace full_queue_model_tests
}  // namespace varve::test
