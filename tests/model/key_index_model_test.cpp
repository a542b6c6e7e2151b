// Indexes in the writer's process and in another one, through compaction, filters, retention,
// truncation, reopening, damage and salvage. VARVE_TEST_SECONDS keeps drawing seeds for that long.
#include <algorithm>
#include <array>
#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "support/child.hpp"
#include "support/log_tools.hpp"
#include "support/run_codec.hpp"
#include "support/sweep.hpp"
#include "support/temp_dir.hpp"
#include "support/toy_cipher.hpp"
#include "support/workload.hpp"
#include "varve/file_storage.hpp"
#include "varve/inspect.hpp"
#include "varve/key_index.hpp"
#include "varve/salvage.hpp"

namespace varve::test::key_index_model {
namespace {

constexpr std::uint64_t all_keys = ~std::uint64_t{0};  // asks for a listing

// What an index has returned, in a form that a pipe can carry.
struct Answer {
  std::uint64_t digest = 0;  // of the records; 0: there are none
  bool is_corrupt = false;
  std::array<char, 400> error{};

  // In any order, because a listing has a key where its discarded record was.
  void add(std::uint64_t offset, const std::string& value) {
    digest += split_mix(offset + std::hash<std::string>()(value));
  }
};

Answer ask(const KeyIndex& index, std::uint64_t key) try {
  Answer answer;
  if (key == all_keys) {
    for (auto listing = index.records().value(); const auto record = listing.next().value();)
      answer.add(record->offset.value, record->value.value());
  } else if (const auto record = index.find(std::to_string(key)).value()) {
    answer.add(record->offset.value, record->value.value());
  }
  return answer;
} catch (const Exception& failure) {
  Answer answer{.is_corrupt = failure.error() == Errc::corrupt};
  failure.error().message().copy(answer.error.data(), answer.error.size() - 1);
  return answer;
}

// Keeps one read-only log and one index for the whole history.
int serve(const std::filesystem::path& directory, const Options& options, const PipeEnd& answers,
          const PipeEnd& questions) {
  auto key = questions.receive<std::uint64_t>();
  Log log = Log::open(directory, read_only(options)).value();
  for (const KeyIndex index(log); key; key = questions.receive<std::uint64_t>())
    answers.send(ask(index, *key));
  return 0;
}

class KeyRun {
 public:
  using Counts = std::map<std::string, std::uint64_t>;

  KeyRun(std::uint64_t seed, Counts& seen) : random_(seed), seen_(seen) {
    options_.environment = clock_;
    options_.codecs = {packed_.codec};
    if (random_.one_in(3)) options_.cipher = toy_cipher({12});
    other_.emplace([this](const PipeEnd& answers, const PipeEnd& questions) {
      return serve(directory_, options_, answers, questions);
    });
    options_.compaction = Compaction{.delete_retention = std::chrono::seconds(random_.below(3)),
                                     .join_segments = random_.one_in(2),
                                     .discard = [this](const BatchView& batch) {
                                       return doomed_.contains(batch.offsets.begin.value);
                                     }};
    open();
  }

  void step() {
    clock_->set(now_ms_ += static_cast<std::int64_t>(random_.below(200)));
    const std::uint64_t choice = random_.below(100);
    if (choice < 8) compact();
    if (choice == 8) trim();
    if (choice == 9) expire();
    if (choice == 10 || choice == 11) truncate();
    if (choice == 12 && random_.one_in(3)) reopen(/*salvages=*/false);
    if (choice == 13 && !damaged_) damage();
    if (choice >= 14 && choice < 18 && damaged_) reopen(/*salvages=*/true);
    if (choice >= 18 && choice < 28) update();
    if (choice >= 28) append();
    const std::uint64_t key = random_.one_in(10) ? all_keys : random_.below(keys_);
    check("busy", key, ask(*busy_, key));
    if (random_.one_in(40)) check("idle", key, ask(*idle_, key));
    if (random_.one_in(40)) check("new", key, ask(KeyIndex(*log_), key));
    if (random_.one_in(other_pause_)) {
      REQUIRE(other_->input().send(key));
      check("other process", key, other_->output().receive<Answer>().value());
    }
  }

 private:
  struct Stored {
    std::uint64_t key = 0;
    std::optional<std::string> value{};
    bool may_vanish = false;
  };

  void open() {
    log_.emplace(open_log(directory_, options_));
    busy_.emplace(*log_);
    idle_.emplace(*log_);
  }

  Stored make(std::uint64_t key) {
    if (random_.one_in(4)) return {key};
    return {key, std::to_string(random_.bits()) + std::string(random_.below(400), 'v')};
  }

  void append() {
    std::vector<Stored> records(random_.one_in(3) ? random_.between(2, 12) : 1);
    varve::Batch batch;
    for (Stored& record : records) {
      record = make(random_.below(keys_));
      batch.add({.key = std::to_string(record.key), .value = record.value});
    }
    const bool packs = random_.one_in(3);
    const bool is_doomed = packs && random_.one_in(other_pause_);
    const AppendOptions how{random_.one_in(8) ? Ack::disk : Ack::os, packs ? &packed_ : nullptr};
    std::uint64_t offset = log_->append(batch, how).value().begin.value;
    if (is_doomed) doomed_.insert(offset);
    for (const Stored& record : records) history_[offset++] = {record.key, record.value, is_doomed};
  }

  void update() {
    const Stored next = make(random_.below(keys_));
    const auto change = [&](const auto& latest, varve::Batch& batch) {
      Answer answer;
      if (latest) answer.add(latest->offset.value, latest->value.value());
      check("update", next.key, answer);
      batch.add({.key = std::to_string(next.key), .value = next.value});
    };
    const auto updated = busy_->update(std::to_string(next.key), change, os_ack);
    if (updated || !damaged_ || updated.error() != Errc::corrupt)
      history_[updated.value().begin.value] = next;
  }

  // Takes over the losses that were allowed, and notes which offsets are damaged now.
  void scan(bool anything_may_vanish = false) {
    history_.erase(history_.begin(), history_.lower_bound(log_->start_offset().value));
    std::set<std::uint64_t> held;
    damaged_.reset();
    for (Reader reader = log_->reader(log_->start_offset());;) {
      for (const RecordView& record : reader) held.insert(record.offset.value);
      if (reader.status()) break;
      damaged_ = reader.status().error().damaged_offsets().value();
      for (Offset lost = damaged_->begin; lost < damaged_->end; ++lost) held.insert(lost.value);
    }
    // What such a record had superseded may be gone as well.
    std::set<std::uint64_t> keys;
    for (const auto& [offset, record] : history_)
      if ((anything_may_vanish || record.may_vanish) && !held.contains(offset))
        keys.insert(record.key);
    seen_["vanished"] += std::erase_if(history_, [&](const auto& one) {
      return keys.contains(one.second.key) && !held.contains(one.first);
    });
  }

  void compact() {
    if (!random_.one_in(4)) REQUIRE(log_->roll());
    seen_["expired tombstones"] += log_->compact().value().tombstones_removed;
    scan();
  }

  void trim() {
    const Offset start = log_->start_offset();
    REQUIRE(log_->truncate_prefix(start + random_.below(log_->end_offset() - start + 1)));
    scan();
  }

  void expire() {
    REQUIRE(log_->set_retention({.bytes = small_segment}));
    REQUIRE(log_->tick());
    REQUIRE(log_->set_retention({}));
    scan();
  }

  void truncate() {
    const Offset end = std::max(log_->start_offset(), log_->end_offset() - random_.below(30));
    const auto truncated = log_->truncate_suffix(end);
    if (!truncated && truncated.error() == Errc::invalid_argument) return;  // it is compacted
    if (!truncated && damaged_ && truncated.error() == Errc::corrupt) return;
    truncated.value();
    history_.erase(history_.lower_bound(end.value), history_.end());
    doomed_.erase(doomed_.lower_bound(end.value), doomed_.end());
    ++seen_["truncations"];
    scan();
  }

  void reopen(bool salvages) {
    REQUIRE(log_->close());
    if (salvages) salvage(directory_).value();
    open();
    scan(salvages);
  }

  // Flips a bit in a frame of a sealed segment.
  void damage() {
    REQUIRE(log_->roll());
    std::vector<FrameInfo> frames;
    REQUIRE(dump(*open_file_storage(directory_, false).value(), [&](const FrameInfo& frame) {
      if (frame.records > 0 && frame.base_offset >= log_->start_offset()) frames.push_back(frame);
      return true;
    }));
    if (frames.size() < 2) return;
    // Opening for writing needs the last record, to try its cipher.
    const FrameInfo& frame = frames[random_.below(frames.size() - 1)];
    const auto at = static_cast<std::streamoff>(frame.position.value + 56 + frame.body_bytes / 2);
    std::fstream file(directory_ / frame.file, std::ios::binary | std::ios::in | std::ios::out);
    const auto flipped = static_cast<char>(file.seekg(at).get() ^ 1);
    REQUIRE(file.seekp(at).put(flipped).flush().good());
    scan();
    REQUIRE(damaged_);
  }

  // An index that has read records before they were damaged may still know their keys.
  void check(const std::string& index, std::uint64_t key, const Answer& answer) {
    std::map<std::uint64_t, std::uint64_t> latest;  // the offset of each key
    std::set<std::uint64_t> offsets;
    for (const auto& [offset, record] : history_)
      if (key == all_keys || key == record.key) latest[record.key] = offset;
    for (const auto& one : latest) offsets.insert(one.second);
    Answer expected;
    for (const std::uint64_t offset : offsets)
      if (const auto& value = history_.at(offset).value) expected.add(offset, *value);

    // A tombstone after the damage may have been dropped, so only a value must be found.
    const bool is_after =
        damaged_ && key != all_keys && !offsets.empty() && *offsets.begin() >= damaged_->end.value;
    const bool may_fail = damaged_ && (!is_after || expected.digest == 0);
    INFO("index: " << index << ", key: " << key << ", error: " << answer.error.data());
    if (index == "new" && damaged_ && !is_after) REQUIRE(answer.is_corrupt);
    if (may_fail && answer.is_corrupt) {
      ++seen_["damage in " + index];
      return;
    }
    REQUIRE(answer.error[0] == 0);
    REQUIRE(answer.digest == expected.digest);
  }

  Random random_;
  Counts& seen_;
  const std::uint64_t keys_ = random_.one_in(3) ? 300 : 12;
  const std::uint64_t other_pause_ = random_.one_in(2) ? 2 : 30;
  const TempDir folder_{std::filesystem::is_directory("/dev/shm")
                            ? "/dev/shm"  // no power is cut, and syncs would take most of the time
                            : std::filesystem::temp_directory_path()};
  const std::filesystem::path directory_ = folder_.path() / "log";
  const Compression packed_{run_codec()};
  std::int64_t now_ms_ = 1'000'000;
  std::shared_ptr<SettableEnvironment> clock_ =
      std::make_shared<SettableEnvironment>(random_.bits());
  Options options_ = small_log();

  std::map<std::uint64_t, Stored> history_{};  // by offset, without compaction
  std::set<std::uint64_t> doomed_{};           // the first offsets of batches to discard
  std::optional<OffsetRange> damaged_{};
  std::optional<Child> other_{};
  std::optional<Log> log_{};
  std::optional<KeyIndex> busy_{};
  std::optional<KeyIndex> idle_{};
};

TEST_CASE("model: a key index agrees with the log's history", "[model][key_index]") {
  const char* const seconds = ::secure_getenv("VARVE_TEST_SECONDS");
  const auto until = std::chrono::steady_clock::now() +
                     std::chrono::seconds(seconds != nullptr ? std::stoi(seconds) : 0);
  KeyRun::Counts seen;
  do {
    for (const std::uint64_t seed : fresh_seeds(swept(20))) {
      CAPTURE(seed);
      KeyRun run(seed, seen);
      for (int step = 0; step < 500; ++step) {
        CAPTURE(step);
        run.step();
      }
    }
  } while (std::chrono::steady_clock::now() < until);
  if (seconds == nullptr) return;
  for (const char* rare : {"vanished", "expired tombstones", "truncations", "damage in busy",
                           "damage in idle", "damage in new", "damage in other process"}) {
    CAPTURE(rare);
    CHECK(seen[rare] > 0);
  }
}

}  // namespace
}  // namespace varve::test::key_index_model
