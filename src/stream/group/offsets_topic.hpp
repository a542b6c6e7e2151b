// OffsetsTopic: serves one coordinator's groups as __consumer_offsets.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "stream/api/offsets_topic.hpp"
#include "stream/base/context.hpp"
#include "stream/group/offsets_log.hpp"
#include "stream/table/store.hpp"

namespace varve::inline v0::stream {

// It costs nothing until its first request. That stores a generation, whose offsets are above those
// of all earlier coordinators, so a reader continues with a copy of the whole state. Any thread; no
// member blocks. A shared_ptr must own it.
class OffsetsTopic : public std::enable_shared_from_this<OffsetsTopic> {
 public:
  static constexpr const char* generation_key = "offsets_topic";

  // `subscribe` is called at most once. It appends the current state, and then each change.
  // The topic keeps the latest records that fit in `bytes_max` of memory.
  OffsetsTopic(Context& context, Store& metadata, std::uint64_t bytes_max, Task subscribe)
      : context_(context),
        metadata_(metadata),
        bytes_max_(bytes_max),
        subscribe_(std::move(subscribe)) {}

  std::uint64_t bytes_max() const { return bytes_max_; }

  void handle(FetchOffsetsTopic request, Done<FetchedPartition> done);
  void handle(SeekOffsetsTopic request, Done<OffsetResult> done);
  void append(OffsetsRecord record);  // may be called under a lock
  void close();

 private:
  struct Waiter {
    FetchOffsetsTopic request;
    Done<FetchedPartition> done;
    Executor::Timer timer;
  };

  void when_open(Done<Status> next);
  void finish_opening(const Status& stored, std::int64_t generation);
  void fetch(const FetchOffsetsTopic& request, Done<FetchedPartition> done);
  // A task that completes the waiters with ids in [begin, end). It may outlive the broker.
  Task waker(std::uint64_t begin, std::uint64_t end);
  bool wake_one(std::uint64_t begin, std::uint64_t end);
  FetchedPartition read(const FetchOffsetsTopic& request) const;  // requires the lock

  Context& context_;
  Store& metadata_;
  const std::uint64_t bytes_max_;
  const Task subscribe_;

  std::mutex mutex_;
  std::optional<OffsetsLog> log_;
  bool is_open_ = false;  // the log has the whole state
  bool is_closed_ = false;
  std::vector<Done<Status>> opening_;
  std::map<std::uint64_t, Waiter> waiters_;
  std::uint64_t next_waiter_ = 0;
  std::uint64_t woken_end_ = 0;  // the waiters before it are being woken
};

}  // namespace varve::inline v0::stream
