// A pool of workers on a bounded log, with and without Options::drop_oldest, under restarts, kills
// and power loss. VARVE_TEST_SECONDS keeps drawing seeds for that long.
#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <iterator>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "support/disk_audit.hpp"
#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"
#include "varve/shared_reader.hpp"

namespace varve::test {
namespace buffer_model_tests {

using namespace std::chrono_literals;

constexpr std::uint64_t limit = std::uint64_t{4} * small_segment;
constexpr std::uint64_t value_bytes_max = 6000;

struct Coverage {
  int drops = 0;
  int refusals = 0;
  int commits_below_start = 0;
  int lost_commits = 0;
};

class BufferRun {
 public:
  BufferRun(std::uint64_t seed, Coverage& seen) : random_(seed), seen_(seen) {
    options_.environment = std::make_shared<SettableEnvironment>(seed);
    options_.log_bytes_max = limit;
    options_.drop_oldest = seed % 3 != 0;
    if (seed % 2 == 0) options_.reuse_segments = true;
    options_.delete_consumed = !options_.drop_oldest || random_.one_in(2);
    open();
    stored_ = resume();
  }

  void step() {
    const std::uint64_t choice = random_.below(100);
    if (choice < 3) restart(static_cast<Stop>(choice));
    if (choice == 3) REQUIRE(log_->tick());
    if (choice == 4)
      for (std::uint64_t left = random_.below(60); left > 0; --left) append();
    if (choice >= 5 && choice < 40) take();
    if (choice >= 40 && choice < 75) finish();
    if (choice >= 75) append();
    REQUIRE(log_->end_offset().value == values_.size());
    REQUIRE(log_->metrics().bytes <= limit + value_bytes_max + 4096 + 1024);
    REQUIRE(audit_files(*storage_, options_) == "");
    REQUIRE(audit_account(*storage_, *log_) == "");
    REQUIRE(log_->readers().value().at(0).offset.value == stored_);
    REQUIRE(jobs_->dropped() == dropped_);
    if (!options_.drop_oldest) REQUIRE(log_->start_offset().value <= stored_);
  }

 private:
  enum class Stop : std::uint8_t { close, kill, power_loss };

  std::uint64_t position() const { return unfinished_.empty() ? next_ : *unfinished_.begin(); }

  void open() { log_.emplace(open_log(storage_, options_)); }

  std::uint64_t resume() {
    ack_ = random_.one_in(2) ? Ack::os : Ack::disk;
    Reader reader = log_->open_reader("pool", {.ack = ack_}).value();
    synced_ = next_ = reader.next_offset().value;
    dropped_ = 0;
    unfinished_.clear();
    jobs_.emplace(std::move(reader));
    return next_;
  }

  void append() {
    const std::uint64_t start = log_->start_offset().value;
    const std::string value =
        random_.text(8) + std::string(random_.below(value_bytes_max - 8), 'x');
    const auto offset = append_text(*log_, value, {.ack = random_.one_in(8) ? Ack::disk : Ack::os});
    if (!offset) {
      REQUIRE((fails_with(offset, Errc::full) && !options_.drop_oldest));
      // An unsynced commit of a segment's last record does not free it if it was active then.
      const std::uint64_t first_end = log_->segments().front().offsets.end.value;
      REQUIRE((stored_ < first_end || (ack_ == Ack::os && stored_ == first_end)));
      ++seen_.refusals;
      return;
    }
    values_.push_back(value);
    // It drops no more than it must.
    if (log_->start_offset().value > std::max(start, stored_))
      REQUIRE(log_->metrics().bytes > limit - 3 * small_segment);
  }

  void take() {
    const auto job = jobs_->take(0ms).value();
    const std::uint64_t offset = job ? job->offset.value : values_.size();
    if (offset != next_) {
      REQUIRE((options_.drop_oldest && offset > next_ && offset == log_->start_offset().value));
      dropped_ += offset - next_;
      ++seen_.drops;
    }
    next_ = offset;
    if (!job) return note_commit();
    REQUIRE(job->value == values_.at(next_));
    unfinished_.insert(next_++);
  }

  void finish() {
    if (unfinished_.empty()) return;
    const auto index = static_cast<std::ptrdiff_t>(random_.below(unfinished_.size()));
    const std::uint64_t offset = unfinished_.extract(std::next(unfinished_.begin(), index)).value();
    REQUIRE(jobs_->done({offset}));
    note_commit();
  }

  void note_commit() {
    if (stored_ < position() && position() < log_->start_offset().value)
      ++seen_.commits_below_start;
    stored_ = position();
    if (ack_ != Ack::os) synced_ = stored_;
  }

  void restart(Stop how) {
    const std::uint64_t durable = log_->durable_offset().value;
    if (how == Stop::kill) storage_ = storage_->copy_after_kill(make_memory_storage()).value();
    if (how == Stop::power_loss) {
      const auto medium = make_memory_storage();
      REQUIRE(storage_->copy_medium({random_.bits(), random_.fraction()}, *medium));
      storage_ = std::make_shared<FaultyStorage>(medium);
    }
    jobs_.reset();
    log_.reset();
    open();
    const std::uint64_t end = log_->end_offset().value;
    REQUIRE(end >= (how == Stop::power_loss ? durable : values_.size()));
    values_.resize(end);
    const std::uint64_t highest = std::min(stored_, end);
    const std::uint64_t lowest = how == Stop::power_loss ? std::min(synced_, end) : highest;
    stored_ = resume();
    REQUIRE((stored_ >= lowest && stored_ <= highest));
    if (stored_ < highest) ++seen_.lost_commits;
  }

  Random random_;
  Coverage& seen_;
  Options options_ = small_log();
  std::shared_ptr<FaultyStorage> storage_ = std::make_shared<FaultyStorage>(make_memory_storage());
  std::optional<Log> log_;
  std::optional<SharedReader> jobs_;
  Ack ack_ = Ack::disk;
  std::vector<std::string> values_;  // by offset
  std::set<std::uint64_t> unfinished_;
  std::uint64_t next_ = 0;
  std::uint64_t dropped_ = 0;
  std::uint64_t stored_ = 0;  // the position
  std::uint64_t synced_ = 0;  // a power loss leaves at least this one
};

void run_seed(std::uint64_t seed, Coverage& seen) {
  CAPTURE(seed);
  BufferRun run(seed, seen);
  for (int step = 0; step < 400; ++step) {
    CAPTURE(step);
    run.step();
  }
}

TEST_CASE("model: a pool gets or counts every record of a bounded log", "[model]") {
  Coverage seen;
  for (std::uint64_t seed = 1; seed <= 15; ++seed) run_seed(seed, seen);
  CHECK(seen.drops > 0);
  CHECK(seen.refusals > 0);
  CHECK(seen.commits_below_start > 0);
  CHECK(seen.lost_commits > 0);
}

TEST_CASE("model: a pool on a bounded log, with fresh seeds", "[model]") {
  const char* const seconds = ::secure_getenv("VARVE_TEST_SECONDS");
  const auto until = std::chrono::steady_clock::now() +
                     std::chrono::seconds(seconds != nullptr ? std::stoi(seconds) : 0);
  Coverage seen;
  do {
    for (const std::uint64_t seed : fresh_seeds(3)) run_seed(seed, seen);
  } while (std::chrono::steady_clock::now() < until);
}

}  // namespace buffer_model_tests
}  // namespace varve::test
