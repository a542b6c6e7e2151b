// AcquiredRecords: the records of one partition that a ShareConsumer has locked but not returned.
#pragma once

#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "stream/format/records.hpp"
#include "stream/share/share_session.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/share_consumer.hpp"

namespace varve::inline v0::stream {

class AcquiredRecords {
 public:
  AcquiredRecords(std::string topic, ShareFetched fetched)
      : topic_(std::move(topic)),
        id_(fetched.id),
        left_(fetched.acquired.begin(), fetched.acquired.end()),
        records_({.batches = std::move(fetched.batches)}, 0) {}

  const ShareId& id() const { return id_; }

  // The next record, or nullopt at the end. Adds the offsets that have no record to `verdicts`.
  Result<std::optional<SharedMessage>> next(std::vector<ShareVerdicts>& verdicts) {
    while (!left_.empty()) {
      VARVE_TRY_ASSIGN(const auto record, records_.next());
      const auto offset =
          record ? static_cast<std::int64_t>(record->offset.value) : left_.back().end;
      drop_below(offset, ShareVerdict::gap, verdicts);
      if (left_.empty() || offset < left_.front().begin) continue;
      const auto deliveries = static_cast<std::uint32_t>(left_.front().deliveries);
      if (++left_.front().begin == left_.front().end) left_.pop_front();
      return std::optional(
          SharedMessage{topic_, static_cast<std::uint32_t>(id_.partition), *record, deliveries});
    }
    return std::optional<SharedMessage>();
  }

  void give_back(std::vector<ShareVerdicts>& verdicts) {
    if (!left_.empty()) drop_below(left_.back().end, ShareVerdict::undo, verdicts);
  }

 private:
  void drop_below(std::int64_t offset, ShareVerdict verdict, std::vector<ShareVerdicts>& verdicts) {
    while (!left_.empty() && left_.front().begin < offset) {
      ShareRange& range = left_.front();
      const std::int64_t end = std::min(range.end, offset);
      verdicts.push_back({id_, {{std::exchange(range.begin, end), end, verdict}}});
      if (range.begin == range.end) left_.pop_front();
    }
  }

  std::string topic_;
  ShareId id_;
  std::deque<ShareRange> left_;
  FetchedRecords records_;
};

}  // namespace varve::inline v0::stream
