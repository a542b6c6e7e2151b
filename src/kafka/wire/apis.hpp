// The list of all requests that are served, ordered by API key.
#pragma once

#include <type_traits>

#include "kafka/wire/cluster.hpp"
#include "kafka/wire/consumer_groups.hpp"
#include "kafka/wire/diagnostics.hpp"
#include "kafka/wire/groups.hpp"
#include "kafka/wire/operations.hpp"
#include "kafka/wire/quotas.hpp"
#include "kafka/wire/records.hpp"
#include "kafka/wire/security.hpp"
#include "kafka/wire/shares.hpp"
#include "kafka/wire/topics.hpp"
#include "kafka/wire/transactions.hpp"

namespace varve::inline v0::kafka::wire {

template <class... Request>
struct RequestList {
  // Calls `visit(std::type_identity<Request>)` for each request.
  template <class Visit>
  static void for_each(Visit visit) {
    (visit(std::type_identity<Request>{}), ...);
  }
};

using Requests = RequestList<
    ProduceRequest, FetchRequest, ListOffsetsRequest, MetadataRequest, OffsetCommitRequest,
    OffsetFetchRequest, FindCoordinatorRequest, JoinGroupRequest, HeartbeatRequest,
    LeaveGroupRequest, SyncGroupRequest, DescribeGroupsRequest, ListGroupsRequest,
    SaslHandshakeRequest, ApiVersionsRequest, CreateTopicsRequest, DeleteTopicsRequest,
    DeleteRecordsRequest, InitProducerIdRequest, OffsetForLeaderEpochRequest,
    AddPartitionsToTxnRequest, AddOffsetsToTxnRequest, EndTxnRequest, WriteTxnMarkersRequest,
    TxnOffsetCommitRequest, DescribeAclsRequest, CreateAclsRequest, DeleteAclsRequest,
    DescribeConfigsRequest, AlterConfigsRequest, AlterReplicaLogDirsRequest, DescribeLogDirsRequest,
    SaslAuthenticateRequest, CreatePartitionsRequest, DeleteGroupsRequest, ElectLeadersRequest,
    IncrementalAlterConfigsRequest, AlterPartitionReassignmentsRequest,
    ListPartitionReassignmentsRequest, OffsetDeleteRequest, DescribeClientQuotasRequest,
    AlterClientQuotasRequest, DescribeUserScramCredentialsRequest, AlterUserScramCredentialsRequest,
    DescribeQuorumRequest, UpdateFeaturesRequest, DescribeClusterRequest, DescribeProducersRequest,
    UnregisterBrokerRequest, DescribeTransactionsRequest, ListTransactionsRequest,
    ConsumerGroupHeartbeatRequest, ConsumerGroupDescribeRequest, ListConfigResourcesRequest,
    DescribeTopicPartitionsRequest, ShareGroupHeartbeatRequest, ShareGroupDescribeRequest,
    ShareFetchRequest, ShareAcknowledgeRequest, DescribeShareGroupOffsetsRequest,
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest>;

using DiagnosticRequests = RequestList<VarveStatusRequest, VarveHealthRequest,
                                       VarveTransactionsRequest, VarveAbortRequest>;

}  // namespace varve::inline v0::kafka::wire
