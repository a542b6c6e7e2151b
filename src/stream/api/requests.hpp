// All requests of Service::send(), by owner.
#pragma once

#include <utility>

#include "common/one_of.hpp"
#include "stream/api/backups.hpp"
#include "stream/api/consumer_groups.hpp"
#include "stream/api/groups.hpp"
#include "stream/api/offsets_topic.hpp"
#include "stream/api/partitions.hpp"
#include "stream/api/shares.hpp"
#include "stream/api/time_range.hpp"
#include "stream/api/transactions.hpp"

namespace varve::inline v0::stream {

// A request with its callback.
template <class R>
struct Sent {
  R request;
  Done<typename R::Reply> done;
};

template <class... R>
using AnySent = common::OneOf<Sent<R>...>;

struct LeaderRequest
    : AnySent<ListOffset, EndOfEpoch, DeleteRecords, DescribePartitions, FindTimeRange,
              DescribePartitionsV2, AbortTransaction, PartitionBackup> {
  using OneOf::OneOf;
};

struct CoordinatorRequest
    : AnySent<JoinGroup, SyncGroup, Heartbeat, LeaveGroup, ListGroups, DescribeGroup, DeleteGroup,
              CommitOffsets, FetchOffsets, DeleteOffsets, RewindOffsets, InitProducer,
              AddPartitionsToTransaction, AddOffsetsToTransaction, EndTransaction, ListTransactions,
              DescribeTransaction, CheckTransaction, OwesMarker, ConsumerHeartbeat,
              DescribeConsumerGroup, ShareHeartbeat, DescribeShareGroup, LocateShares,
              AcquireShares, AcknowledgeShares, AcknowledgeSharesV2, ClaimDeadLetters,
              AlterShareOffsets, DeleteShareOffsets, JoinTransaction, EndTransactionEpoch,
              FenceTransaction, CoordinatorBackup, ListGroupPage, FetchOffsetsTopic,
              SeekOffsetsTopic, DescribeShareGroupV2, FindReaders> {
  using OneOf::OneOf;
};

// For the classes that have a member dispatch() for LeaderRequest, CoordinatorRequest or both.
template <class R>
void send_to(auto& receiver, R request, Done<typename R::Reply> done) {
  using Any =
      std::conditional_t<R::traits.owner == Owner::leader, LeaderRequest, CoordinatorRequest>;
  receiver.dispatch(Any(Sent<R>{std::move(request), std::move(done)}));
}

}  // namespace varve::inline v0::stream
