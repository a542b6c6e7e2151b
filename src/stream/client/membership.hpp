// Membership: a native consumer's side of the group protocol.
#pragma once

#include <future>
#include <map>
#include <string>
#include <vector>

#include "stream/api/service.hpp"
#include "stream/base/executor.hpp"
#include "stream/client/wakeup.hpp"
#include "varve/stream/consumer.hpp"

namespace varve::inline v0::stream {

// It has no thread. A join goes on across calls, so one thread can drive several members.
class Membership {
 public:
  // `wakeup` is raised when a join can continue.
  Membership(Service& service, const std::vector<std::string>& topics,
             const ConsumerOptions& options, Wakeup& wakeup);
  Membership(const Membership&) = delete;
  Membership& operator=(const Membership&) = delete;
  ~Membership();

  // Sends a heartbeat. False: the assignment is void; call join(). Unless it `waits`, a later call
  // sees the reply.
  bool is_current(bool waits);

  // True when there is a new assignment, false if `deadline` comes first. If it `waits`, the
  // group's leader also waits up to two seconds until the assignment is stored.
  Result<bool> join(Clock::time_point deadline, bool waits);

  const MemberRef& member() const { return member_; }
  const std::vector<TopicPartition>& assignment() const { return assignment_; }

 private:
  bool heartbeat(bool waits);
  void send_join();
  void send_sync(const JoinResult& joined);
  Result<void> handle(Errc error);
  std::size_t partition_count(const std::string& topic) const;

  Service& service_;
  Wakeup& wakeup_;
  JoinGroup request_;
  MemberRef member_;
  bool current_ = false;
  std::future<Errc> heartbeat_;
  std::future<JoinResult> joining_;
  std::future<SyncResult> syncing_;
  std::vector<TopicPartition> assignment_;
  std::map<std::string, std::size_t> assigned_counts_;  // of the leader: partitions of each topic
};

// Divides partitions as Kafka's "range" or "roundrobin" assignor does. `counts` has the number of
// partitions of each topic, and `topics` each member's subscription.
std::vector<std::vector<TopicPartition>> assign_partitions(
    std::string_view protocol, const std::map<std::string, std::size_t>& counts,
    const std::vector<std::vector<std::string>>& topics);

}  // namespace varve::inline v0::stream
