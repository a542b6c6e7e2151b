// The state of a Consumer.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "stream/client/membership.hpp"
#include "stream/records.hpp"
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

  // Stores the positions, in the transaction if one is given.
  Result<void> commit(const TransactionRef& transaction);
  // Continues at the group's committed offsets.
  void rewind();

  const std::shared_ptr<Service>& service() const { return service_; }
  const std::string& group() const { return options_.group; }

 private:
  struct Cursor {
    Uuid topic_id{};
    std::optional<std::int64_t> position{};  // nullopt: not looked up yet
    Clock::time_point paused_until{};        // after an error
    std::optional<std::int64_t> start{};     // where a rewind goes without a committed offset
    std::optional<std::int64_t> sought{};    // by seek(), until a fetch has succeeded
  };
  struct Fetched {
    TopicPartition partition;
    FetchedRecords records;
    std::optional<Error> error;
  };

  // In a cluster, a fetch that waits for a leader goes on across calls.
  struct Fetching {
    std::vector<FetchPartition> partitions{};
    std::future<FetchResult> results{};
    Cancel cancel{};
    Clock::time_point due{};
  };

  // A deleted topic's position means nothing in a new topic with its name.
  bool is_deleted(const Cursor& cursor) const { return !service_->topic(cursor.topic_id); }

  Result<bool> follow_assignment(Clock::time_point deadline);
  Result<void> look_up_positions();
  Result<void> reset(const TopicPartition& partition, Cursor& cursor);
  void start_fetch(Clock::time_point deadline);
  void fetch(Clock::time_point deadline);
  void accept(const FetchPartition& wanted, FetchedPartition result);
  Result<std::optional<Message>> take();

  const std::shared_ptr<Service> service_;
  const std::vector<std::string> topics_;
  const ConsumerOptions options_;
  std::optional<Membership> membership_;
  std::map<TopicPartition, Cursor> cursors_;
  Fetching fetching_;
  std::deque<Fetched> fetched_;
  Clock::time_point check_at_{};  // when to send the next heartbeat
  std::size_t fetches_ = 0;
  bool uncommitted_ = false;  // next() has returned a record since the last commit
  bool interrupted_ = false;  // and a rebalance has discarded the positions since
};

}  // namespace varve::inline v0::stream
