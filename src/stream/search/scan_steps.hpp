// ScanSteps: what a search request does in either order, from finding its topic to its reply.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>
#include <vector>

#include "stream/api/service.hpp"
#include "stream/search/batch_scanner.hpp"
#include "stream/search/search.hpp"
#include "stream/search/search_thread.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::stream {

// Small enough to stay in the processor's cache, and to occupy a broker's thread only briefly.
inline constexpr std::size_t search_fetch_bytes = 512 << 10;
// A merge reads many partitions at a time, so it begins with little of each.
inline constexpr std::size_t search_first_fetch_bytes = 16 << 10;

// The end of the damaged offsets at which a fetch has failed. Returns 0 for other errors.
std::int64_t end_of_damage(const Status& status);

// The callbacks of its steps own it.
class ScanSteps : public std::enable_shared_from_this<ScanSteps> {
 public:
  ScanSteps(Service& service, std::shared_ptr<SearchThread> thread, SearchRequest request,
            Done<SearchReply> done);
  ScanSteps(const ScanSteps&) = delete;
  ScanSteps& operator=(const ScanSteps&) = delete;
  virtual ~ScanSteps() = default;

  // Refuses an invalid request at once. All later steps and `done` run on the thread.
  void start();

 protected:
  // The first step, once `partitions_` and `topic_id_` are set.
  virtual void begin() = 0;
  // Responds with a cursor.
  virtual void pause() = 0;

  // A callback for any thread, which runs `step` on the search thread.
  template <class Scan, class T>
  Done<std::remove_const_t<T>> then(void (Scan::*step)(T&)) {
    return [self = shared_from_this(), step](std::remove_const_t<T> result) {
      self->thread_->post([self, step, value = std::move(result)]() mutable {
        if (!self->done_) return;
        if (!detail::guarded([&] { (static_cast<Scan&>(*self).*step)(value); }) && self->done_)
          self->refuse({Errc::unknown_server_error, "out of memory"});
      });
    };
  }

  void fetch(std::int32_t partition, std::int64_t offset, std::size_t bytes_max,
             Done<FetchResult> done);
  void find_time_range(std::int32_t partition, std::int64_t offset, Done<TimeRangePart> done);
  bool has_time_range() const;
  // The offsets that a search of the partition covers. Reports those behind an open transaction.
  SearchCursor cover(const PartitionDescription& partition);

  // For a merge: passes on the offsets that are left in each partition, from the request's cursor
  // or, at first, from the leaders.
  using Positions = std::vector<MergedCursor::Position>;
  void open_merge(Done<Positions> next);
  // Responds with the positions that have offsets left.
  void pause_merge(Positions positions);
  // Whether a merge must pause, if the matches that wait for their turn take `waiting_bytes`.
  bool is_merge_spent(std::size_t waiting_bytes) const;

  void fail(std::int32_t partition, const Status& why);
  void fail_as_shortened(std::int32_t partition);
  void finish();
  void refuse(Status why);
  void refuse_cursor();
  void respond();

  std::int64_t visible_end(const auto& partition) const {
    return query_.isolation == Isolation::read_committed ? partition.last_stable_offset
                                                         : partition.high_watermark;
  }

  Service& service_;
  const SearchRequest request_;
  const SearchQuery& query_ = request_.query;
  SearchReply reply_;
  BatchScanner scanner_{request_, reply_};
  std::vector<std::int32_t> partitions_;  // ascending
  Uuid topic_id_{};                       // of the cursor, if the request has one
  // A request advances before it looks at its limits, so that every search ends.
  bool advanced_ = false;

 private:
  void on_topic(const TopicPtr& topic);
  void on_merge_described(const std::vector<PartitionDescription>& described);

  const std::shared_ptr<SearchThread> thread_;
  std::int64_t merged_offsets_ = 0;  // of all partitions, when the search began
  Done<Positions> merge_opened_;
  Done<SearchReply> done_;  // empty once it has been called
};

}  // namespace varve::inline v0::stream
