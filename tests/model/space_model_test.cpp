// The rules of disk space, on a small disk that another program fills, beside programs that keep
// files open, and under kills and power loss. VARVE_TEST_SECONDS keeps drawing seeds for that long.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "model/expected_log.hpp"
#include "support/disk_audit.hpp"
#include "support/small_disk.hpp"
#include "support/sweep.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test::space_model {
namespace {

constexpr std::uint64_t state_bytes = 20'000;

struct Coverage {
  int full_logs = 0;
  int full_disks = 0;
  int trims_without_space = 0;
  int checkpoints_without_space = 0;
  int truncations_of_held_files = 0;
};

// A sealed segment that another program has open, and what it must go on seeing.
struct HeldFile {
  std::string name{};
  std::unique_ptr<StorageFile> file{};
  std::vector<std::byte> content{};

  std::vector<std::byte> read() const {
    std::vector<std::byte> now(content.size());
    now.resize(file->read_at({0}, now).value());
    return now;
  }
};

class SpaceRun {
 public:
  SpaceRun(std::uint64_t seed, Coverage& seen)
      : random_(seed), seen_(seen), clock_(std::make_shared<SettableEnvironment>(seed)) {
    options_.environment = clock_;
    if (!random_.one_in(4)) options_.reuse_segments = !random_.one_in(3);
    if (random_.one_in(2)) options_.log_bytes_max = std::uint64_t{6} * small_segment;
    open();
    // Only the first of each needs disk space.
    pin();
    store_vote();
    if (random_.one_in(2)) checkpoint();
  }

  void step() {
    const std::uint64_t choice = random_.below(100);
    CAPTURE(choice);
    if (choice < 2) reopen();
    if (choice == 2) crash();
    if (choice == 3) rest();
    if (choice == 4) back_up();
    if (choice == 5) lose_manifest();
    if (choice >= 6 && choice < 9) disk_->overdraw(random_.one_in(2) ? 0 : ~std::uint64_t{0});
    if (choice >= 9 && choice < 14) disk_->empty();
    if (choice >= 14 && choice < 18) hold();
    if (choice >= 18 && choice < 22) truncate_suffix();
    if (choice >= 22 && choice < 28) expected_.checkpoint ? checkpoint() : truncate_prefix();
    if (choice >= 28 && choice < 30) pin();
    if (choice >= 30 && choice < 32) store_vote();
    if (choice >= 32 && choice < 40) tick();
    if (choice >= 40) append();
    REQUIRE(audit_files(*disk_, options_) == "");
    REQUIRE(audit_account(*disk_, *log_) == "");
    for (const HeldFile& held : held_)
      if (held.read() != held.content) FAIL(held.name << " has changed under another program");
  }

 private:
  bool has_no_space() const { return disk_->available_bytes() == 0U; }
  void open() { log_.emplace(open_log(disk_, options_)); }

  // An offset that the log has for certain, or its end.
  std::uint64_t some_offset() {
    const std::uint64_t lowest = expected_.checkpoint ? expected_.checkpoint->offset : 0;
    return random_.between(std::max(lowest, expected_.start_max), expected_.end);
  }

  void append() {
    const OwnedRecord record{.value = random_.text(random_.between(20, 5000))};
    const Ack ack = random_.one_in(8) ? Ack::disk : Ack::os;
    const auto appended = log_->append(Batch(record).records(), {ack});
    if (appended) {
      REQUIRE(*appended == expected_.append({record}));
      if (ack == Ack::disk) expected_.make_durable(expected_.end);
    } else if (appended.error() == Errc::full) {
      ++seen_.full_logs;
    } else {
      REQUIRE(fails_with(appended, Errc::no_space));
      ++seen_.full_disks;
    }
  }

  void tick() {
    clock_->set(clock_->now().time_since_epoch().count() + (random_.one_in(6) ? 70'000 : 500));
    const auto ticked = log_->tick();
    REQUIRE((ticked || fails_with(ticked, Errc::no_space)));
  }

  // ---- calls that need no free space ----

  void pin() {
    const std::uint64_t offset = random_.one_in(4) ? some_offset() : expected_.end;
    log_->pin("audit", {offset}).value();
    expected_.make_durable(expected_.pins["audit"] = offset);
    expected_.allow_trim();
  }

  void store_vote() {
    expected_.vote = random_.text(50);
    store_value(*log_, "vote", bytes(*expected_.vote)).value();
  }

  void truncate_prefix() {
    seen_.trims_without_space += has_no_space() ? 1 : 0;
    const std::uint64_t offset = some_offset();
    const auto trimmed = log_->truncate_prefix({offset});
    expected_.start_at(offset);
    REQUIRE(log_->start_offset().value == offset);
    if (trimmed) return require_erased_at_once();
    // Without reuse the call also erases the records from their segment, which takes a copy.
    REQUIRE((fails_with(trimmed, Errc::no_space) && options_.reuse_segments == false));
  }

  void checkpoint() {
    seen_.checkpoints_without_space += has_no_space() ? 1 : 0;
    if (random_.one_in(2)) pin();
    const std::uint64_t offset = some_offset();
    const std::string state = random_.text(state_bytes);
    const bool has_room = disk_->available_bytes() > 8 * state_bytes;
    log_->checkpoint({offset}, bytes(state)).value();
    expected_.make_durable(offset);
    expected_.checkpoint = {offset, offset, state};
    expected_.allow_trim();
    REQUIRE((log_->last_checkpoint().value()->read_all().value() == state));
    if (has_room) require_erased_at_once();
  }

  void require_erased_at_once() {
    if (options_.reuse_segments == false)
      REQUIRE(expected_.removed(log_->start_offset()).audit_erased(*disk_) == "");
  }

  void reopen() {
    log_->close().value();
    expected_.make_durable(expected_.end);
    log_.reset();
    if (held_.empty()) require_at_rest(open_log(disk_, read_only(options_)));
    // As a copy that is opened where it has room. Its reserves must be real afterwards.
    const bool is_copied = held_.empty() && random_.one_in(3);
    if (is_copied) {
      disk_->empty();
      disk_->make_sparse();
    }
    open();
    if (is_copied) disk_->overdraw(0);
    expected_.require_equal(*log_);
  }

  void crash() {
    const bool kills = random_.one_in(2);
    const bool was_full = has_no_space();
    const auto medium = make_memory_storage();
    if (!kills) medium_->copy_medium({random_.bits(), random_.fraction()}, *medium).value();
    auto left =
        kills ? medium_->copy_after_kill(medium).value() : std::make_shared<FaultyStorage>(medium);
    held_.clear();
    log_.reset();
    medium_ = std::move(left);
    disk_ = std::make_shared<SmallDisk>(medium_, capacity);
    if (was_full && kills) disk_->overdraw(0);
    open();
    const std::uint64_t end = log_->end_offset().value;
    REQUIRE(end >= (kills ? expected_.end : expected_.durable));
    expected_.end_at(end);
    expected_.make_durable(end);
    expected_.require_equal(*log_);
  }

  // ---- removed records ----

  void truncate_suffix() {
    const std::uint64_t offset = some_offset();
    const auto truncated = log_->truncate_suffix({offset});
    if (!truncated) {
      REQUIRE(fails_with(truncated, Errc::no_space));
      return;
    }
    seen_.truncations_of_held_files += held_.empty() ? 0 : 1;
    expected_.truncate_at(offset);
    if (options_.reuse_segments == false) REQUIRE(expected_.truncated.audit_erased(*disk_) == "");
  }

  void require_at_rest(const Log& log) {
    REQUIRE(audit_files_at_rest(*disk_, log.segments()) == "");
    REQUIRE(expected_.removed(first_stored(log)).audit_erased(*disk_) == "");
  }

  // However long a file was held, its space is freed afterwards.
  void rest() {
    held_.clear();
    disk_->empty();
    pass_a_minute(*log_, *clock_).value();
    require_at_rest(*log_);
  }

  void hold() {
    if (held_.size() == 3) held_.erase(held_.begin());
    const std::vector<SegmentInfo> segments = log_->segments();
    if (segments.empty()) return;
    const SegmentInfo& segment = segments[random_.below(segments.size())];
    if (!segment.sealed) return;
    HeldFile held{segment.file, disk_->open(segment.file, OpenMode::read).value(),
                  std::vector<std::byte>(segment.bytes)};
    held.content = held.read();
    held_.push_back(std::move(held));
  }

  void back_up() {
    const auto backup = make_memory_storage();
    log_->snapshot(*backup, {.time_percent = 100}).value();
    expected_.make_durable(expected_.end);
    REQUIRE(expected_.removed(log_->start_offset()).audit_erased(*backup) == "");
    expected_.require_equal(open_log(backup, read_only(options_)));
  }

  void lose_manifest() {
    const auto copy = medium_->copy_after_kill(make_memory_storage()).value();
    REQUIRE(expected_.truncated.audit_salvage(copy, options_) == "");
  }

  static constexpr std::uint64_t capacity = 1u << 20;

  Random random_;
  Coverage& seen_;
  std::shared_ptr<SettableEnvironment> clock_;
  Options options_ = small_log();
  ExpectedLog expected_;
  std::shared_ptr<FaultyStorage> medium_ = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<SmallDisk> disk_ = std::make_shared<SmallDisk>(medium_, capacity);
  std::vector<HeldFile> held_;
  std::optional<Log> log_;
};

void run_space_seed(std::uint64_t seed, Coverage& seen) {
  CAPTURE(seed);
  SpaceRun run(seed, seen);
  for (int step = 0; step < 400; ++step) {
    CAPTURE(step);
    REQUIRE_NOTHROW(run.step());
  }
}

TEST_CASE("model: disk space is accounted for and can always be freed", "[model]") {
  Coverage seen;
  for (std::uint64_t seed = 1; seed <= 60; ++seed) run_space_seed(seed, seen);
  run_space_seed(271280532832759, seen);  // the log grows beside free files, without a tick
  CHECK(seen.full_logs > 0);
  CHECK(seen.full_disks > 0);
  CHECK(seen.trims_without_space > 0);
  CHECK(seen.checkpoints_without_space > 0);
  CHECK(seen.truncations_of_held_files > 0);
}

TEST_CASE("model: disk space, with fresh seeds", "[model]") {
  const char* const seconds = ::secure_getenv("VARVE_TEST_SECONDS");
  const auto until = std::chrono::steady_clock::now() +
                     std::chrono::seconds(seconds != nullptr ? std::stoi(seconds) : 0);
  Coverage seen;
  do {
    for (const std::uint64_t seed : fresh_seeds(swept(30))) run_space_seed(seed, seen);
  } while (std::chrono::steady_clock::now() < until);
}

}  // namespace
}  // namespace varve::test::space_model
