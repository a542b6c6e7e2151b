// Each seed draws a combination of the log's features, and mixes their calls with power losses.
// VARVE_TEST_SECONDS keeps drawing seeds for that long.
#include <array>
#include <atomic>
#include <chrono>
#include <cstdlib>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "model/backward_reader.hpp"
#include "model/expected_log.hpp"
#include "support/run_codec.hpp"
#include "support/sweep.hpp"
#include "varve/encrypt/keys.hpp"
#include "varve/varve.hpp"

namespace varve::test::features_model {
namespace {

// Keys `first` to `count`, of which the last encrypts. Null in a build without encryption.
std::shared_ptr<const Cipher> cipher_of([[maybe_unused]] std::uint32_t first,
                                        [[maybe_unused]] std::uint32_t count,
                                        [[maybe_unused]] std::byte secret = std::byte{1}) {
#ifdef VARVE_TEST_WITH_ENCRYPT
  std::vector<encrypt::Key> keys;
  for (std::uint32_t id = first; id <= count; ++id)
    keys.push_back({id, {secret, static_cast<std::byte>(id)}});
  if (count != 0) return encrypt::make_cipher(keys, count).value();
#endif
  return nullptr;
}

// What the handlers of callback appends have seen. They may run on another thread.
struct Completions {
  std::atomic<std::uint64_t> count{0};
  std::atomic<std::uint64_t> failed{0};
  std::atomic<std::uint64_t> misplaced{0};
  std::atomic<std::uint64_t> durable{0};
};

class Run {
 public:
  explicit Run(std::uint64_t seed)
      : workload_(seed, {.large_bytes_max = 2500, .plain_one_in = 2}),
        environment_(std::make_shared<SettableEnvironment>(seed)),
        backward_(~seed) {
    offer("append", &Run::append, 12);
    offer("sync", &Run::sync);
    offer("tick", &Run::tick, 2);
    offer("roll", &Run::roll);
    offer("read", &Run::read);
    offer("reopen", &Run::reopen);
    offer("cut_power", &Run::cut_power);
    if (draws("threads", 4)) background_ = Background::thread;
    keys_ = draws("cipher") ? 1 : 0;
    compresses_ = draws("codec");
    journals_ = draws("journal");
    expected_.compacts = draws("compaction");
    if (cipher_of(first_key_, keys_)) offer("retire_key", &Run::retire_key);
    if (journals_) offer("write_back", &Run::write_back);
    if (expected_.compacts) offer("compact", &Run::compact);
    if (draws("callbacks")) offer("append_async", &Run::append_async, 12);
    if (draws("checkpoints")) offer("checkpoint", &Run::checkpoint, 2);
    if (draws("pins")) offer("pin", &Run::pin, 2);
    if (draws("prefixes")) offer("truncate_prefix", &Run::truncate_prefix);
    if (draws("suffixes")) offer("truncate_suffix", &Run::truncate_suffix);
    if (draws("snapshots")) offer("snapshot", &Run::take_snapshot);
    if (draws("restarts")) offer("restart_at", &Run::restart);
    if (draws("values")) offer("store_value", &Run::store_vote);
    if (draws("sync_async")) offer("sync_async", &Run::sync_later, 2);
    if (seed % 4 == 3) offer("take_turn", &Run::take_turn);
    reserves_ = draws("reserve");
    reads_apart_ = draws("read-only");
    reuses_ = draws("reuse");
    open();
  }

  void run(int steps) {
    for (int step = 0; step < steps; ++step) {
      const auto [name, call] = calls_[random().below(calls_.size())];
      history_ = history_.substr(history_.size() > 300 ? 20 : 0) + " " + name;
      INFO("features:" << features_ << "\nstep " << step << " after:" << history_);
      environment_->set(1'000'000 + step * 100);
      REQUIRE_NOTHROW((this->*call)());
      REQUIRE_NOTHROW(backward_.step(*log_, expected_));
      REQUIRE(audit_files(*disk_) == "");
      if (background_ == Background::manual) REQUIRE(audit_account(*disk_, *log_) == "");
    }
    INFO("features:" << features_ << "\nafter:" << history_);
    if (background_ == Background::manual) {
      REQUIRE_NOTHROW(pass_a_minute(*log_, *environment_).value());
      require_at_rest(*log_);
    }
    REQUIRE_NOTHROW(close());
    REQUIRE(verify(*disk_).value().intact());
  }

 private:
  using Call = void (Run::*)();

  Random& random() { return workload_.random(); }

  void offer(const char* name, Call call, std::size_t weight = 1) {
    calls_.insert(calls_.end(), weight, {name, call});
  }

  bool draws(const std::string& feature, std::uint64_t one_in = 2) {
    const bool drawn = random().one_in(one_in);
    if (drawn) features_ += " " + feature;
    return drawn;
  }

  Options options() const {
    Options options = small_log();
    options.background = background_;
    options.environment = environment_;
    options.journal = journal_;
    options.reuse_segments = reuses_;
    if (reserves_) options.checkpoint_reserve_bytes = 1000;
    options.cipher = cipher_of(first_key_, keys_);
    if (compresses_) options.compression.codec = run_codec();
    if (expected_.compacts) options.compaction = Compaction{.key_map_bytes = 1u << 16};
    return options;
  }

  void open_journal() {
    if (!journals_ || journal_) return;
    const JournalOptions options{
        .write_back_bytes = 64u << 10, .background = background_, .environment = environment_};
    journal_ = varve::Journal::open(journal_disk_, options).value();
  }

  void open() {
    open_journal();
    if (keys_ != 0 && random().one_in(4)) ++keys_;
    backward_.reset();
    log_ = open_log(disk_, options());
  }

  // An offset that the log has for certain, or its end.
  std::uint64_t some_offset() {
    const std::uint64_t held = expected_.end - expected_.start_max;
    return expected_.end - random().below(1 + (random().one_in(2) ? held : held / 8));
  }

  std::vector<OwnedRecord> next_batch() {
    auto records = workload_.batch(random().one_in(3) ? 5 : 1);
    for (OwnedRecord& record : records)
      if (expected_.compacts) record.key = std::to_string(random().below(20));
    return records;
  }

  void append() {
    const auto records = next_batch();
    const Ack ack = random().one_in(2) ? Ack::disk : Ack::os;
    REQUIRE(log_->append(Batch(records).records(), {ack}).value() == expected_.append(records));
    if (ack == Ack::disk) expected_.make_durable(expected_.end);
  }

  void append_async() {
    const auto records = next_batch();
    const Ack ack = random().one_in(2) ? Ack::disk : Ack::os;
    auto done = [&seen = seen_, ack, turn = accepted_++,
                 offsets = expected_.append(records)](const Result<OffsetRange>& result) {
      if (!result) ++seen.failed;
      if (seen.count != turn || (result && *result != offsets)) ++seen.misplaced;
      if (result && ack == Ack::disk) seen.durable = offsets.end.value;
      ++seen.count;
    };
    log_->append_async(Batch(records).records(), {ack}, done).value();
  }

  void sync_later() {
    auto done = [&seen = seen_, turn = accepted_++,
                 end = expected_.end](const Result<void>& result) {
      if (!result) ++seen.failed;
      if (seen.count != turn) ++seen.misplaced;
      if (result) seen.durable = end;
      ++seen.count;
    };
    sync_async(*log_, done).value();
  }

  // Only reads are preceded by this. Every other call has to follow the queued appends by itself.
  void await_handlers() {
    for (; seen_.count != accepted_; std::this_thread::yield())
      if (background_ == Background::manual) tick();
    REQUIRE(seen_.failed == 0);
    REQUIRE(seen_.misplaced == 0);
    expected_.make_durable(seen_.durable.exchange(0));
  }

  void sync() {
    log_->sync().value();
    expected_.make_durable(expected_.end);
    REQUIRE(log_->durable_offset().value == expected_.end);
  }

  void roll() {
    REQUIRE(log_->roll().value().value == expected_.end);
    expected_.make_durable(expected_.end);
  }

  void tick() { log_->tick().value(); }
  void write_back() { journal_->write_back().value(); }
  void compact() { REQUIRE(log_->compact().value().segments_left_alone == 0); }

  // No later cipher has the key, so every read checks that nothing needs it.
  void retire_key() {
    const auto retired = log_->retire_key(first_key_);
    if (first_key_ == keys_) {
      REQUIRE(fails_with(retired, Errc::invalid_argument));
      return;
    }
    retired.value();
    ++first_key_;
    for (const KeyUsage& usage : log_->key_usage().value()) REQUIRE(usage.key.id >= first_key_);
  }

  void pin() {
    const std::string name = random().one_in(2) ? "outbox" : "audit";
    if (random().one_in(3)) {
      log_->unpin(name).value();
      expected_.pins.erase(name);
    } else {
      const std::uint64_t offset = some_offset();
      log_->pin(name, {offset}).value();
      expected_.make_durable(expected_.pins[name] = offset);
    }
    expected_.allow_trim();
  }

  template <class T>
  bool is_refused_as_compacted(const Result<T>& result, std::uint64_t offset) const {
    return !result && result.error() == Errc::invalid_argument && expected_.compacts &&
           offset < expected_.end;
  }

  void checkpoint() {
    if (random().one_in(5)) {
      log_->remove_checkpoint().value();
      return expected_.checkpoint.reset();
    }
    const std::uint64_t offset = random().one_in(12) ? expected_.end + 3 : some_offset();
    CheckpointOptions how;
    if (random().one_in(2) && expected_.start_max < expected_.end)
      how.keep_from = Offset{random().below(expected_.end)};
    const std::string state = random().text(random().one_in(20) ? 70'000 : random().below(100));
    CAPTURE(offset, expected_.end);
    const bool is_pinned = expected_.pins_a_record(log_->start_offset().value);
    const auto stored = log_->checkpoint({offset}, bytes(state), how);
    if (offset > expected_.end && (how.keep_from || is_pinned)) {
      REQUIRE_FALSE(stored);
      return;
    }
    if (is_refused_as_compacted(stored, offset)) return;
    REQUIRE(stored.value().offset.value == offset);
    if (offset > expected_.end) expected_.start_at(offset);
    expected_.make_durable(offset);
    expected_.checkpoint = {offset, std::min(offset, how.keep_from.value_or(offset_max).value),
                            state};
    expected_.allow_trim();
  }

  void truncate_prefix() {
    const std::uint64_t offset =
        random().one_in(10) ? expected_.end + 3 : std::min(some_offset(), some_offset());
    const auto done =
        offset > expected_.end ? log_->skip_to({offset}) : log_->truncate_prefix({offset});
    if (expected_.checkpoint && offset > expected_.checkpoint->offset) {
      REQUIRE(fails_with(done, Errc::invalid_argument));
      return;
    }
    done.value();
    expected_.start_at(offset);
  }

  void truncate_suffix() {
    const std::uint64_t offset = some_offset();
    const auto done = log_->truncate_suffix({offset});
    if (expected_.checkpoint && offset < expected_.checkpoint->offset) {
      REQUIRE(fails_with(done, Errc::invalid_argument));
      return;
    }
    if (is_refused_as_compacted(done, offset)) return;
    done.value();
    await_handlers();
    expected_.truncate_at(offset);
    REQUIRE(log_->end_offset().value == offset);
  }

  void restart() {
    const std::uint64_t offset = expected_.checkpoint && random().one_in(2)
                                     ? expected_.checkpoint->offset
                                     : random().below(expected_.end + 10);
    const auto done = restart_at(*log_, {offset});
    if (expected_.checkpoint && offset != expected_.checkpoint->offset) {
      REQUIRE(fails_with(done, Errc::invalid_argument));
      return;
    }
    done.value();
    await_handlers();
    expected_.restart_at(offset);
  }

  void store_vote() {
    expected_.vote = random().text(random().below(random().one_in(10) ? 6000 : 100));
    store_value(*log_, "vote", bytes(*expected_.vote)).value();
  }

  void take_snapshot() {
    const auto copy = make_memory_storage();
    log_->snapshot(*copy, {.share = expected_.end % 2 == 0, .time_percent = 100}).value();
    expected_.make_durable(expected_.end);
    Options alone = options();
    alone.journal = nullptr;
    // First, because a writer may go on with a trim that a pin has delayed.
    const Offset start = open_log(copy, read_only(alone)).start_offset();
    REQUIRE(expected_.removed(start).audit_erased(*copy) == "");
    expected_.require_equal(open_log(copy, alone));
  }

  void read() {
    await_handlers();
    expected_.require_equal(*log_);
    if (reads_apart_) expected_.require_equal(open_log(disk_, read_only(options())));
  }

  void close() {
    log_->close().value();
    REQUIRE(seen_.count == accepted_);
    await_handlers();
    expected_.make_durable(expected_.end);
    require_at_rest(open_log(disk_, read_only(options())));
  }

  void require_at_rest(const Log& log) const {
    REQUIRE(audit_files_at_rest(*disk_, log.segments()) == "");
    REQUIRE(expected_.removed(first_stored(log)).audit_erased(*disk_) == "");
  }

  void reopen() {
    if (journals_ && random().one_in(2)) return;  // a lease takes some syncs
    close();
    if (random().one_in(2)) journal_.reset();
    Options wrong = options();
    wrong.cipher = cipher_of(first_key_, keys_, std::byte{2});
    if (wrong.cipher &&
        (expected_.checkpoint || expected_.vote || expected_.start_max < expected_.end))
      REQUIRE(fails_with(Log::open(disk_, wrong), Errc::unsupported_format));
    open();
    read();
  }

  // Another writer waits for the lock while this one appends and closes.
  void take_turn() {
    Options waiting = options();
    REQUIRE(fails_with(Log::open(disk_, waiting), Errc::locked));
    waiting.open_timeout = std::chrono::minutes(1);
    auto next = std::async(std::launch::async, [&] { return Log::open(disk_, waiting); });
    append();
    log_->close().value();
    await_handlers();
    expected_.make_durable(expected_.end);
    backward_.reset();
    log_ = next.get().value();
    read();
  }

  void cut_power() {
    REQUIRE(seen_.failed == 0);
    for (const auto& disk : {journal_disk_, disk_})
      disk->cut_power({random().bits(), random().one_in(2) ? 0 : random().fraction()}).value();
    log_.reset();
    journal_.reset();
    REQUIRE(seen_.count == accepted_);
    seen_.failed = 0;
    await_handlers();

    open_journal();
    if (reads_apart_)
      require_recovered(ExpectedLog(expected_), open_log(disk_, read_only(options())));
    open();
    expected_ = require_recovered(std::move(expected_), *log_);
  }

  static ExpectedLog require_recovered(ExpectedLog expected, const Log& log) {
    const std::uint64_t end = log.end_offset().value;
    REQUIRE(end >= expected.durable);
    REQUIRE(expected.batch_ends.contains(end));
    expected.end_at(end);
    expected.make_durable(end);
    expected.require_equal(log);
    return expected;
  }

  Workload workload_;
  std::shared_ptr<SettableEnvironment> environment_;
  BackwardReader backward_;
  std::vector<std::pair<const char*, Call>> calls_;
  std::string features_;
  std::string history_;
  Background background_ = Background::manual;
  std::uint32_t first_key_ = 1;
  std::uint32_t keys_ = 0;
  bool compresses_ = false;
  bool journals_ = false;
  bool reads_apart_ = false;
  bool reuses_ = false;
  bool reserves_ = false;

  ExpectedLog expected_;
  Completions seen_;
  std::uint64_t accepted_ = 0;
  std::shared_ptr<FaultyStorage> disk_ = std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<FaultyStorage> journal_disk_ =
      std::make_shared<FaultyStorage>(make_memory_storage());
  std::shared_ptr<varve::Journal> journal_;
  std::optional<Log> log_;
};

void run_seeds(std::uint64_t first, std::uint64_t last) {
  for (std::uint64_t seed = first; seed <= last; ++seed) {
    CAPTURE(seed);
    Run(seed).run(300);
  }
}

// Some bugs need a sequence of calls that only one seed in hundreds has. The halves run in parallel.
TEST_CASE("model: many fixed combinations keep what the log acknowledged", "[model][log]") {
  run_seeds(1, 350);
}
TEST_CASE("model: many fixed combinations keep what the log acknowledged, part 2", "[model][log]") {
  run_seeds(351, 700);
}

TEST_CASE("model: every combination of features keeps what the log acknowledged", "[model][log]") {
  const char* const seconds = ::secure_getenv("VARVE_TEST_SECONDS");
  const auto until = std::chrono::steady_clock::now() +
                     std::chrono::seconds(seconds != nullptr ? std::stoi(seconds) : 0);
  do {
    for (const std::uint64_t seed : fresh_seeds(swept(60))) {
      CAPTURE(seed);
      Run(seed).run(300);
    }
  } while (std::chrono::steady_clock::now() < until);
}

}  // namespace
}  // namespace varve::test::features_model
