// A bounded log with conditional appends and named readers, against a vector and a map of
// positions, under truncation, restarts and power loss.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "support/log_tools.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {
namespace queue_model_tests {

constexpr std::uint64_t limit = std::uint64_t{4} * small_segment;
constexpr std::uint64_t value_bytes_max = 6000;

struct Coverage {
  int conflicts = 0;
  int refusals = 0;
  int lowered_pins = 0;
  int interrupted_pins = 0;
};

class QueueRun {
 public:
  QueueRun(std::uint64_t seed, Coverage& seen) : random_(seed), seen_(seen) {
    options_.environment = std::make_shared<SettableEnvironment>(seed);
    options_.retention.bytes = random_.between(1, limit / 2);
    options_.log_bytes_max = limit;
    options_.reader_pins = true;
    options_.reuse_segments = seed % 2 == 0;
    reopen();
  }

  void step() {
    const std::uint64_t choice = random_.below(40);
    if (choice == 0) reopen();
    if (choice == 1) cut_power();
    if (choice == 2) truncate();
    if (choice == 3) REQUIRE(log_->tick());
    if (choice >= 4 && choice < 8) consume(random_.one_in(3) ? "slow" : "fast");
    if (choice >= 8) append();
    REQUIRE(log_->end_offset() == end());
    REQUIRE(log_->metrics().bytes <= limit + value_bytes_max + 4096 + 1024);
    REQUIRE(log_->start_offset() <= lowest_position());
    std::map<std::string, Offset> stored;
    for (const NamedPin& pin : log_->pins().value()) stored[pin.name] = pin.offset;
    REQUIRE(stored == positions_);
  }

 private:
  Offset end() const { return {values_.size()}; }
  Offset lowest_position() const {
    Offset lowest = end();
    for (const auto& [name, offset] : positions_) lowest = std::min(lowest, offset);
    return lowest;
  }

  void reopen() {
    log_.reset();
    log_.emplace(open_log(storage_, options_));
  }

  Result<OffsetRange> send(const Record& record, const AppendOptions& how) {
    if (!random_.one_in(6)) return log_->append(std::span(&record, 1), how);
    Result<OffsetRange> result = Errc::timed_out;
    REQUIRE(log_->append_async(record, how, [&](const auto& range) { result = range; }));
    REQUIRE(log_->tick());
    return result;
  }

  void append() {
    AppendOptions how{.ack = random_.one_in(8) ? Ack::disk : Ack::os};
    if (random_.one_in(3)) how.expected_end = end() + random_.below(2);
    if (random_.one_in(3)) how.expected_epoch = random_.one_in(3) ? Epoch{1} : log_->epoch();
    const bool holds = how.expected_end.value_or(end()) == end() &&
                       how.expected_epoch.value_or(log_->epoch()) == log_->epoch();
    const std::string value =
        random_.text(8) + std::string(random_.below(value_bytes_max - 8), 'x');
    const auto result = send({.value = bytes(value)}, how);
    if (!holds) {
      REQUIRE(fails_with(result, Errc::conflict));
      ++seen_.conflicts;
    } else if (result) {
      REQUIRE(result->begin == end());
      values_.push_back(value);
    } else {
      REQUIRE(fails_with(result, Errc::full));
      REQUIRE(log_->metrics().bytes > limit - small_segment);
      REQUIRE(lowest_position() < log_->segments().front().offsets.end);
      ++seen_.refusals;
    }
  }

  void consume(const std::string& name) {
    Log reader = open_log(storage_, read_only(options_));
    const auto pin = reader.find_pin(name).value();
    Offset next = pin ? pin->offset : reader.start_offset();
    for (const std::string& value : read_values(reader, next))
      REQUIRE(value == values_.at(next.value++));
    REQUIRE(next == end());
    if (random_.one_in(4))
      storage_->inject({.ops = {StorageOp::write, StorageOp::sync, StorageOp::rename},
                        .name = ".pin",
                        .after = random_.below(4),
                        .half_done = true});
    const bool moved = reader.pin(name, next).has_value();
    storage_->clear_faults();
    if (!moved) {
      ++seen_.interrupted_pins;
      REQUIRE(log_->tick());
      cut_power();
      next = std::min(next, end());
      const auto found = log_->find_pin(name).value();
      if (!found || found->offset != next) return;  // step() then expects the old position
    }
    positions_[name] = next;
  }

  void shorten_to(Offset new_end) {
    REQUIRE(new_end <= end());
    values_.resize(new_end.value);
    for (auto& [name, offset] : positions_) {
      if (offset > new_end) ++seen_.lowered_pins;
      offset = std::min(offset, new_end);
    }
  }

  void truncate() {
    shorten_to({random_.between(log_->start_offset().value, end().value)});
    REQUIRE(log_->truncate_suffix(end()));
  }

  void cut_power() {
    const Offset durable = log_->durable_offset();
    REQUIRE(storage_->cut_power({random_.bits(), random_.fraction()}));
    reopen();
    REQUIRE(log_->end_offset() >= durable);
    shorten_to(log_->end_offset());
  }

  Random random_;
  Coverage& seen_;
  Options options_ = small_log();
  std::shared_ptr<FaultyStorage> storage_ = std::make_shared<FaultyStorage>(make_memory_storage());
  std::optional<Log> log_;
  std::vector<std::string> values_;
  std::map<std::string, Offset> positions_;
};

TEST_CASE("model: named readers of a bounded log miss no record", "[model]") {
  Coverage seen;
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    QueueRun run(seed, seen);
    for (int step = 0; step < 300; ++step) {
      CAPTURE(seed, step);
      run.step();
    }
  }
  CHECK(seen.conflicts > 0);
  CHECK(seen.refusals > 0);
  CHECK(seen.lowered_pins > 0);
  CHECK(seen.interrupted_pins > 0);
}

}  // namespace queue_model_tests
}  // namespace varve::test
