// BackwardReader: a reader with ReadOptions::newest_first that lives through the model's calls.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "model/expected_log.hpp"

namespace varve::test {

class BackwardReader {
 public:
  explicit BackwardReader(std::uint64_t seed) : random_(seed) {}

  // When the log is opened again.
  void reset() { reader_.reset(); }

  // After each call. It sometimes reads a few records.
  void step(const Log& log, const ExpectedLog& expected) {
    lowest_end_ = std::min(lowest_end_, expected.end);
    if (!random_.one_in(3)) return;
    if (!reader_) {
      top_ = std::min(log.end_offset().value, random_.below(2 * expected.end + 1));
      lowest_end_ = expected.end;
      reader_ = log.reader({top_}, {.visible = Visible::committed, .newest_first = true});
    }
    for (std::uint64_t left = random_.between(1, 10); left > 0 && reader_; --left) read(expected);
  }

 private:
  void read(const ExpectedLog& expected) {
    CAPTURE(top_, lowest_end_);
    const auto next = reader_->next();
    if (lowest_end_ < top_) {
      REQUIRE(fails_with(next, Errc::offset_out_of_range, {"truncated"}));
      return reset();
    }
    if (fails_with(next, Errc::offset_out_of_range, {"are gone"})) {
      // It has also passed the gap that compaction left below the last record that it returned.
      REQUIRE((top_ < expected.start_max || expected.compacts));
      require_superseded(expected, 0);
      return reset();
    }
    const std::optional<RecordView> record = next.value();
    require_superseded(expected, record ? record->offset.value + 1 : 0);
    if (!record) return reset();
    REQUIRE(record->offset.value < top_);
    top_ = record->offset.value;
    // It may finish its frame after a restart has removed the records.
    if (top_ >= expected.start_min || expected.records.contains(top_))
      REQUIRE(same(expected.records.at(top_), *record));
    REQUIRE(reader_->next_offset().value == top_);
  }

  // Of the records that the log has from `from` up to the top.
  void require_superseded(const ExpectedLog& expected, std::uint64_t from) const {
    for (std::uint64_t passed = std::max(from, expected.start_max); passed < top_; ++passed)
      if (!is_superseded(expected, passed)) FAIL("lost record: " << passed);
  }

  static bool is_superseded(const ExpectedLog& expected, std::uint64_t offset) {
    return expected.compacts &&
           std::any_of(expected.records.upper_bound(offset), expected.records.end(),
                       [&](const auto& later) {
                         return later.second.key == expected.records.at(offset).key;
                       });
  }

  Random random_;
  std::optional<Reader> reader_;
  std::uint64_t top_ = 0;
  std::uint64_t lowest_end_ = 0;  // of the log, since the reader was opened
};

}  // namespace varve::test
