// The state of a Consumer.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "stream/client/checked_fetch.hpp"
#include "stream/client/membership.hpp"
#include "stream/client/wakeup.hpp"
#include "stream/format/records.hpp"
#include "varve/stream/consumer.hpp"

namespace varve::inline v0::stream {

struct Consumer::Impl {
  Impl(std::shared_ptr<Service> service, std::vector<std::string> topics, ConsumerOptions options);
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl();

  // Takes over the partitions of the topics. Without a group only.
  Result<void> assign_all();

  Result<std::optional<Message>> next(Millis timeout);
  Result<void> seek(const Location& to);
  std::vector<Location> positions() const;
  std::vector<Location> resume_points() const;

  // See consumer_async.cpp.
  Result<std::optional<Message>> try_next();
  Result<Watch> watch(WatchHandler ready);
  Result<void> commit_async(std::function<void(const Result<void>&)> done);

  // Stores the positions, in the transaction if one is given.
  Result<void> commit(const TransactionRef& transaction);
  // Continues at the group's committed offsets.
  void rewind();

  const std::shared_ptr<Service>& service() const { return service_; }
  const std::string& group() const { return options_.group; }

 private:
  static constexpr Millis heartbeat_interval{100};  // how soon it notices a rebalance or partition

  struct Cursor {
    Uuid topic_id{};
    std::optional<std::int64_t> position{};  // nullopt: not looked up yet
    Clock::time_point paused_until{};        // after an error
    std::optional<std::int64_t> start{};     // where a rewind goes without a committed offset
    std::optional<std::int64_t> sought{};    // by seek(), until a fetch has succeeded
    std::optional<std::int64_t> resume{};    // see resume_points()
    std::future<OffsetResult> resetting{};   // the lookup of ConsumerOptions::start
    std::int32_t epoch = unknown_epoch;      // of `position`

    // The partition has ended before the position, so what it gets there later is another history.
    bool is_truncated() const { return resume && resume < position; }

    bool can_fetch() const {
      return position && !resetting.valid() && paused_until <= Clock::now();
    }
  };
  // The lookup of the group's offsets.
  struct Lookup {
    std::vector<TopicPartition> partitions{};
    std::future<FetchOffsetsResult> result{};
  };
  struct Fetched {
    TopicPartition partition;
    Cursor* cursor;  // `fetched_` is cleared whenever a cursor is erased
    FetchedRecords records;
    std::optional<Error> error;
  };

  // In a cluster, a fetch that waits for a leader goes on across calls.
  struct Fetching {
    std::vector<FetchPartition> partitions{};
    std::future<std::vector<CheckedFetch>> results{};
    Cancel cancel{};
    Clock::time_point due{};
    bool is_long = false;  // try_next() has started it, and nothing has cancelled it
  };

  // A deleted topic's position means nothing in a new topic with its name.
  bool is_deleted(const Cursor& cursor) const {
    return !service_->catalog().topic(cursor.topic_id);
  }

  bool is_new(const TopicPartition& partition, const Cursor& cursor) const;
  Clock::time_point recent_time();
  Result<bool> follow_assignment(Clock::time_point deadline);
  Result<void> look_up_positions();
  Result<void> reset(const TopicPartition& partition, Cursor& cursor);
  void start_fetch(Millis wait);
  void fetch(Clock::time_point deadline);
  void end_long_fetch();
  void accept_results();
  void accept(const FetchPartition& wanted, CheckedFetch checked);
  static std::optional<Error> note_outcome(const FetchPartition& wanted,
                                           const CheckedFetch& checked, Cursor& cursor);
  Result<std::optional<Message>> take();
  Result<std::optional<Message>> fetch_and_take(Millis timeout);
  Result<CommitOffsets> prepare_commit(const TransactionRef& transaction);
  static Error commit_error(Errc code, const std::string& group);

  // Whether to take the result now. If not, look_up_positions() is to be called again.
  template <class T>
  bool takes_now(const std::future<T>& lookup) {
    if (waits_ || has_result(lookup)) return true;
    looking_up_ = true;
    return false;
  }

  Result<std::optional<Message>> take_without_waiting();
  bool fetches_all_positions() const;
  Millis idle_interval() const;

  const std::shared_ptr<Service> service_;
  const std::vector<std::string> topics_;
  const ConsumerOptions options_;
  const std::shared_ptr<Wakeup> wakeup_ = std::make_shared<Wakeup>();
  std::map<Uuid, std::size_t> first_partition_counts_;  // when the consumer was made
  std::optional<Membership> membership_;
  std::map<TopicPartition, Cursor> cursors_;
  Lookup lookup_;
  Fetching fetching_;
  std::deque<Fetched> fetched_;
  Clock::time_point check_at_{};  // when to send the next heartbeat
  Clock::time_point recent_time_{};
  std::int64_t recent_tick_ms_ = -1;
  std::size_t fetches_ = 0;
  bool waits_ = true;  // false during try_next()
  bool looking_up_ = false;
  bool uncommitted_ = false;  // next() has returned a record since the last commit
  bool interrupted_ = false;  // and a rebalance has discarded the positions since
};

}  // namespace varve::inline v0::stream
