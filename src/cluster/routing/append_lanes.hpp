// AppendLanes: sends batches to their leaders in order, and once each across a fail-over.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "cluster/routing/router.hpp"

namespace varve::inline v0::cluster::routing {

// A partition has one call in flight, which carries the batches that were waiting. A batch without
// a producer gets this node's producer id and a sequence, so that the leader recognizes a retry.
// While no id can be had, such a batch is sent alone, and only repeated if it was not appended.
//
// Any thread; produce() does not block. Create it with std::make_shared.
class AppendLanes : public std::enable_shared_from_this<AppendLanes> {
 public:
  // Beyond these, batches are refused with Errc::leader_not_available.
  static constexpr std::size_t lane_bytes_max = std::size_t{64} << 20;

  explicit AppendLanes(Router& router) : router_(router) {}

  void produce(stream::ProduceRequest request, Done<stream::ProduceResult> done);

 private:
  struct Pending {
    enum class Kind : std::uint8_t {
      anonymous,   // it has no producer
      stamped,     // it has the lane's
      overtaking,  // it has none, and has passed stamped batches
      idempotent,  // it has the caller's
      malformed,   // the leader will say how
    };

    stream::ProduceRequest request;
    Done<stream::ProduceResult> done;
    stream::Uuid topic_id;
    Clock::time_point deadline;
    Kind kind = Kind::malformed;
    bool begins_sequence = false;
    bool maybe_stored = false;
  };
  using Batches = std::deque<Pending>;

  struct Lane {
    TopicPartition partition;
    // Under the lock.
    Batches waiting{};
    std::size_t bytes = 0;
    bool busy = false;
    // For the thread that has set `busy`.
    Batches sending{};
    stream::Uuid topic_id{};  // that the sequence belongs to
    stream::ProducerId producer{};
    std::int32_t next_sequence = 0;
    bool has_gap = false;  // a stamped batch of this epoch has failed
    unsigned failures = 0;
    Router::HeldTicket ticket{};
  };
  using LanePtr = std::shared_ptr<Lane>;

  void pump(const LanePtr& lane);
  bool take_waiting(Lane& lane);
  bool find_producer(const LanePtr& lane);
  void on_producer(const stream::InitProducerResult& result);
  ProduceCall make_call(Lane& lane);
  static void stamp(Lane& lane, Pending& batch);
  static bool is_stamped(const Pending& batch) { return batch.kind == Pending::Kind::stamped; }
  void on_results(const LanePtr& lane, std::vector<stream::ProduceResult> results);
  void restart_sequence(Lane& lane);
  void let_jobs_overtake(Lane& lane);
  void retry(const LanePtr& lane, const Status& why, bool is_final);
  void finish(Lane& lane, Pending& batch, stream::ProduceResult result);
  void drop_unused_lanes();

  Router& router_;

  std::mutex mutex_;
  std::map<TopicPartition, LanePtr> lanes_;
  std::size_t sweep_at_ = 1024;  // lanes
  std::size_t bytes_ = 0;
  std::int64_t producer_id_ = -1;
  bool asking_ = false;
  bool asked_in_vain_ = false;
  std::vector<LanePtr> parked_;  // until the coordinator has replied
};

}  // namespace varve::inline v0::cluster::routing
