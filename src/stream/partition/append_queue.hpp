// AppendQueue: the batches and markers that wait for a leader's next submit. No I/O, one thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "stream/base/executor.hpp"
#include "stream/format/stored_batch.hpp"
#include "stream/partition/producer_state.hpp"

namespace varve::inline v0::stream {

struct QueuedAppend {
  StoredBatch batch{};
  Done<ProduceResult> done{};
  std::optional<Marker> marker{};
  // A marker is refused unless the producer is still in this state, which is empty for a new one.
  std::optional<ProducerDescription> only_if{};
  SentAfter sent_after{};
  std::string transactional_id{};  // as in ProduceRequest
  Purpose purpose = Purpose::records;
  ProducerState::Verdict verdict{};  // set by AppendQueue::take()

  bool is_appended() const { return verdict.status.ok() && !verdict.duplicate_of; }
};

// A transaction that the coordinator must confirm before its first batch is appended.
struct Confirmation {
  ProducerId producer{};
  std::uint64_t ticket = 0;
  std::string transactional_id{};  // if set, the partition is to be added
};

// What one submit decides. Batches that are appended have their base offsets.
struct AppendRound {
  std::int64_t base_offset = 0;
  std::vector<QueuedAppend> requests{};
};

// A producer's batches keep their order. Those of others, and markers, pass one that waits for the
// coordinator.
class AppendQueue {
 public:
  void add(QueuedAppend request) { waiting_.push_back(std::move(request)); }
  bool empty() const { return waiting_.empty(); }

  // Judges the waiting requests in order against `committed`, the state at offset `end`, and the
  // requests before them. Adds the transactions to ask the coordinator about to `ask`.
  // `admit` may refuse a producer's first batch, and `has_space` any new batch; it gets the size
  // of the round before that batch.
  AppendRound take(const ProducerState& committed, std::int64_t end, std::int32_t leader_epoch,
                   std::vector<Confirmation>& ask,
                   const std::function<Status(ProducerId)>& admit = {},
                   const std::function<Status(const QueuedAppend&, std::size_t)>& has_space = {});
  // Returns a round of which nothing was appended to the front, to be judged again.
  void put_back(AppendRound round);
  std::vector<QueuedAppend> take_all();

  void confirm(const Confirmation& asked, Errc result);

  // A batch may have been refused, here or by the previous leader, that its producer will send
  // again. For a few seconds a producer that is new to the partition must begin at sequence 0, so
  // that its second batch does not overtake its first.
  void expect_retries();

 private:
  struct Asked {
    Confirmation question{};
    std::optional<Errc> result{};
  };

  ProducerState::Verdict judge_marker(const QueuedAppend& request, const ProducerState& staged);
  // nullopt: the batch waits for the coordinator.
  std::optional<ProducerState::Verdict> judge_batch(const QueuedAppend& request,
                                                    const ProducerState& staged,
                                                    std::vector<Confirmation>& ask);

  std::vector<QueuedAppend> waiting_;
  std::map<std::int64_t, Asked> asked_;  // by producer id
  std::uint64_t tickets_ = 0;
  Clock::time_point retries_until_{};
};

}  // namespace varve::inline v0::stream
