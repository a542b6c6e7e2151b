// RecordAppend: the records of one request on their way to a topic. It returns verdicts, and each
// gateway words its own errors.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "gateway/topic_rules.hpp"
#include "stream/api/service.hpp"
#include "stream/base/task_group.hpp"
#include "stream/format/records.hpp"

namespace varve::inline v0::gateway {

struct AppendOptions {
  std::optional<std::int64_t> partition{};  // must exist; if not set, chosen by key
  std::uint32_t turn = 0;                   // chooses the partition of records without a key
  Ack ack = Ack::disk;
  // A partition's records that exceed max.message.bytes make several batches instead of failing.
  bool split = false;
  stream::BatchOptions batch{};
};

// Why a topic does not take a batch.
struct Refusal {
  stream::Status status{};
  std::size_t record = 0;  // in the request: the record at fault, or the first of the batch
  std::optional<std::string> fault{};  // of that record, as the rest of "record N"
};

// The topic that automatic creation would make. A request that it would refuse must not create it.
stream::TopicPtr planned_topic(const stream::Service& service, const std::string& name);

// The partition of a record that asks for none. `turn` is as in AppendOptions.
std::int32_t choose_partition(const stream::TopicMetadata& topic, const std::optional<Bytes>& key,
                              std::uint32_t turn);

// Call encode(), check() and send() in this order, each on any thread. Own it by shared_ptr.
class RecordAppend : public std::enable_shared_from_this<RecordAppend> {
 public:
  // Copies a record. The partition that it asks for must exist, and takes precedence over the key,
  // but not over AppendOptions::partition.
  using Add = std::function<void(const Record&, std::optional<std::int32_t> partition)>;
  // Passes each record of the request to its argument.
  using Source = std::function<void(const Add&)>;

  struct Stored {
    std::int32_t partition = 0;
    std::int64_t offset = -1;  // -1: not acknowledged
    std::int64_t timestamp = 0;
  };

  RecordAppend(stream::TopicPtr topic, AppendOptions options)
      : topic_(std::move(topic)), options_(std::move(options)) {}

  // Partitions the records and copies them into batches. What `source` throws passes through.
  stream::Status encode(const stream::Service& service, TopicRules& rules, const Source& source);
  std::size_t batch_count() const noexcept { return batches_.size(); }

  // The first batch that the topic would refuse. Appends nothing.
  std::optional<Refusal> check(const stream::Service& service, TopicRules& rules) const;

  // Runs `next` with an ok status when every batch has its result. If one of several partitions is
  // offline, sends nothing and passes its status: otherwise each retry of the request would append
  // again to the others. `call` has then(), which runs a callback as its step, and
  // shared_service().
  template <class Call>
  void send(Call& call, const stream::Done<stream::Status>& next) {
    using Described = std::vector<stream::PartitionDescription>;
    std::vector<stream::TopicPartition> used = partitions();
    if (used.size() <= 1) return send_batches(call, next);
    const auto described = [self = shared_from_this(), &call, next](const Described& all) {
      for (const stream::PartitionDescription& one : all)
        if (!one.status.ok()) return next(one.status);
      self->send_batches(call, next);
    };
    call.shared_service()->send(stream::DescribePartitions{std::move(used), false},
                                call.template then<Described>(described));
  }

  // After send(): the first batch that failed, and all records in the order of the request.
  std::optional<Refusal> failure() const;
  const std::vector<Stored>& stored() const noexcept { return stored_; }

 private:
  struct Batch {
    std::int32_t partition = 0;
    std::vector<std::size_t> records{};  // their indexes in the request
    stream::Buffer bytes{};
    stream::ProduceResult result{};
  };

  template <class Call>
  void send_batches(Call& call, const stream::Done<stream::Status>& next) {
    pending_ = batches_.size();
    if (batches_.empty()) return next({});
    // The call may end, and its server stop, before the last produce() returns.
    const std::shared_ptr<stream::Service> service = call.shared_service();
    const stream::TaskGroup group;
    for (Batch& batch : batches_) {
      const auto done = [self = shared_from_this(), &batch, next](stream::ProduceResult result) {
        self->note_result(batch, std::move(result));
        if (--self->pending_ == 0) next({});
      };
      service->produce(stream::make_produce_request({topic_->name, batch.partition},
                                                    std::move(batch.bytes), options_.ack),
                       call.template then<stream::ProduceResult>(done));
    }
  }

  std::vector<stream::TopicPartition> partitions() const;
  void note_result(Batch& batch, stream::ProduceResult result);  // batches may do so concurrently
  static Refusal refusal_of(const Batch& batch, const stream::ProduceResult& result);

  const stream::TopicPtr topic_;
  const AppendOptions options_;
  std::vector<Batch> batches_;
  std::vector<Stored> stored_;
  std::atomic<std::size_t> pending_{0};
};

}  // namespace varve::inline v0::gateway
