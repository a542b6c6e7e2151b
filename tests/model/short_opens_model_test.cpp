// The same random history, by one writer that stays open and by one writer for each call: they must
// leave the same records, and take about the same disk space, writes and page cache.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "support/log_tools.hpp"
#include "support/page_cache.hpp"
#include "support/temp_dir.hpp"
#include "varve/values.hpp"

namespace varve::test {
namespace short_opens_model {

using std::chrono::seconds;

constexpr std::uint32_t segment_bytes = 256u << 10;
constexpr std::uint64_t steps = 120;

enum class Rules : std::uint8_t { none, size, age, compaction, expiry, checkpoints };

struct Outcome {
  std::vector<std::pair<std::uint64_t, std::uint64_t>> ranges{};  // after each step
  std::vector<std::pair<std::uint64_t, std::size_t>> records{};   // offsets, and hashes of values
  std::uint64_t passes = 0;
  std::uint64_t file_bytes = 0;
  std::uint64_t written_bytes = 0;
  std::uint64_t cached_bytes = 0;
};

class History {
 public:
  History(std::uint64_t seed, Rules rules, bool stays_open)
      : random_(seed), rules_(rules), stays_open_(stays_open) {}

  Outcome run() {
    const std::uint64_t written_before = disk_bytes_written();
    for (std::uint64_t step = 0; step < steps; ++step) {
      const bool is_pause = random_.one_in(6);
      if (is_pause) clock_->set(now_ms_ += static_cast<std::int64_t>(random_.below(100'000)));
      if (!log_) log_.emplace(open_log(directory_.path(), options()));
      if (!is_pause) call(*log_);
      if (stays_open_) REQUIRE(log_->tick());
      if (!stays_open_ || step + 1 == steps) REQUIRE(log_->close());
      const Metrics metrics = log_->metrics();
      outcome_.ranges.emplace_back(metrics.start_offset, metrics.end_offset);
      outcome_.passes = metrics.compactions + (stays_open_ ? 0 : outcome_.passes);
      if (!stays_open_) log_.reset();
    }
    log_.reset();
    outcome_.written_bytes = disk_bytes_written() - written_before;
    look_at_files();
    return outcome_;
  }

 private:
  Options options() const {
    Options options;
    options.background = stays_open_ ? Background::manual : Background::thread;
    options.environment = clock_;
    options.segment_bytes = segment_bytes;
    options.page_cache_bytes = 2 * segment_bytes;
    options.keep_batch_ends = true;  // so that both ways have the same frames
    if (rules_ == Rules::size) options.retention.bytes = 4 * segment_bytes;
    if (rules_ == Rules::age) options.retention.age = seconds(150);
    if (rules_ != Rules::compaction && rules_ != Rules::expiry) return options;
    Compaction& compaction = options.compaction.emplace();
    compaction.delete_retention = seconds(200);
    compaction.expire_when_idle = rules_ == Rules::expiry;
    compaction.bytes_per_second = 1;  // the worst case: the background never finishes
    return options;
  }

  // The choices depend on nothing that the two ways could do differently.
  void call(Log& log) {
    const std::uint64_t choice = random_.below(20);
    const Offset recent{end_ - random_.below(std::min<std::uint64_t>(end_ - floor_, 10) + 1)};
    if (choice == 0) {
      REQUIRE(store_value(log, "vote", bytes(random_.text(8))));
    } else if (choice == 1 && rules_ != Rules::expiry) {
      REQUIRE(log.pin("reader", Offset{end_}));
    } else if (choice <= 3 && rules_ == Rules::checkpoints) {
      REQUIRE(log.checkpoint(recent, bytes(random_.text(100))));
      floor_ = recent.value;
    } else if (choice == 2 && rules_ == Rules::none) {
      REQUIRE(log.truncate_suffix(recent));
      end_ = recent.value;
    } else if (choice == 3 && rules_ == Rules::none) {
      floor_ += (end_ - floor_) / 10;
      REQUIRE(log.truncate_prefix({floor_}));
    } else if (choice == 4) {
      REQUIRE(log.sync());
    } else {
      append(log);
    }
  }

  void append(Log& log) {
    std::vector<OwnedRecord> records(random_.between(1, 30));
    for (OwnedRecord& record : records) {
      record.key = std::to_string(random_.below(100));
      if (random_.one_in(8)) continue;
      record.value = random_.text(8);
      record.value->resize(random_.between(8, 6000), 'v');
    }
    const Ack ack = random_.one_in(2) ? Ack::disk : Ack::os;
    end_ = log.append(Batch(records).records(), {ack}).value().end.value;
  }

  void look_at_files() {
    for (const auto& file : std::filesystem::directory_iterator(directory_.path())) {
      if (!file.is_regular_file()) continue;
      outcome_.file_bytes += file.file_size();
      outcome_.cached_bytes += cached_bytes(file.path());
    }
    const Log log = open_log(directory_.path(), read_only());
    Reader reader = log.reader(log.start_offset());
    for (const RecordView& record : reader) {
      const std::string_view value = text(record.value.value_or(Bytes()));
      outcome_.records.emplace_back(record.offset.value, std::hash<std::string_view>()(value));
    }
    REQUIRE(reader.status());
  }

  Random random_;
  const Rules rules_;
  const bool stays_open_;
  TempDir directory_;
  std::int64_t now_ms_ = 1'000'000;
  std::shared_ptr<SettableEnvironment> clock_ = std::make_shared<SettableEnvironment>();
  std::uint64_t floor_ = 0;  // no call goes below it
  std::uint64_t end_ = 0;
  std::optional<Log> log_;
  Outcome outcome_;
};

TEST_CASE("model: many short opens equal one long one", "[model][short_opens]") {
  const Rules rules = GENERATE(Rules::none, Rules::size, Rules::age, Rules::compaction,
                               Rules::expiry, Rules::checkpoints);
  const std::uint64_t seed = fresh_seed();
  CAPTURE(seed, rules);
  const Outcome one = History(seed, rules, /*stays_open=*/true).run();
  const Outcome many = History(seed, rules, /*stays_open=*/false).run();
  CHECK(many.ranges == one.ranges);
  CHECK(many.records == one.records);
  CHECK(many.passes == one.passes);
  CHECK(many.file_bytes <= one.file_bytes + segment_bytes);
  CHECK(many.cached_bytes <= one.cached_bytes + 2 * segment_bytes);
  // Each writer stores both copies of the manifest twice, an index and a stamp, with their metadata.
  constexpr std::uint64_t bytes_per_open = 64u << 10;
  CHECK(many.written_bytes <= one.written_bytes + steps * bytes_per_open);
}

}  // namespace short_opens_model
}  // namespace varve::test
