// One handler per API. Each checks authorization and translates to calls of stream::Service.
// A handler may move data out of its request.
#pragma once

#include "kafka/call.hpp"
#include "kafka/wire/apis.hpp"
#include "kafka/wire/backup.hpp"
#include "kafka/wire/diagnostics.hpp"
#include "kafka/wire/disk.hpp"
#include "kafka/wire/queues.hpp"
#include "kafka/wire/reports.hpp"
#include "kafka/wire/search.hpp"

namespace varve::inline v0::kafka {

// produce.cpp
void handle(Call& call, wire::ProduceRequest& request, wire::ProduceResponse& response);

// fetch.cpp
void handle(Call& call, wire::FetchRequest& request, wire::FetchResponse& response);

// partitions.cpp
void handle(Call& call, wire::ListOffsetsRequest& request, wire::ListOffsetsResponse& response);
void handle(Call& call, wire::OffsetForLeaderEpochRequest& request,
            wire::OffsetForLeaderEpochResponse& response);
void handle(Call& call, wire::DeleteRecordsRequest& request, wire::DeleteRecordsResponse& response);
void handle(Call& call, wire::DescribeLogDirsRequest& request,
            wire::DescribeLogDirsResponse& response);
void handle(Call& call, wire::DescribeProducersRequest& request,
            wire::DescribeProducersResponse& response);
void handle(Call& call, wire::AlterReplicaLogDirsRequest& request,
            wire::AlterReplicaLogDirsResponse& response);

// metadata.cpp
void handle(Call& call, wire::ApiVersionsRequest& request, wire::ApiVersionsResponse& response);
void handle(Call& call, wire::MetadataRequest& request, wire::MetadataResponse& response);
void handle(Call& call, wire::DescribeTopicPartitionsRequest& request,
            wire::DescribeTopicPartitionsResponse& response);

// cluster.cpp
void handle(Call& call, wire::FindCoordinatorRequest& request,
            wire::FindCoordinatorResponse& response);
void handle(Call& call, wire::DescribeClusterRequest& request,
            wire::DescribeClusterResponse& response);
void handle(Call& call, wire::ElectLeadersRequest& request, wire::ElectLeadersResponse& response);
void handle(Call& call, wire::AlterPartitionReassignmentsRequest& request,
            wire::AlterPartitionReassignmentsResponse& response);
void handle(Call& call, wire::ListPartitionReassignmentsRequest& request,
            wire::ListPartitionReassignmentsResponse& response);
void handle(Call& call, wire::UnregisterBrokerRequest& request,
            wire::UnregisterBrokerResponse& response);

// quorum.cpp
void handle(Call& call, wire::DescribeQuorumRequest& request,
            wire::DescribeQuorumResponse& response);

// features.cpp
void handle(Call& call, wire::UpdateFeaturesRequest& request,
            wire::UpdateFeaturesResponse& response);

// topics.cpp
void handle(Call& call, wire::CreateTopicsRequest& request, wire::CreateTopicsResponse& response);
void handle(Call& call, wire::DeleteTopicsRequest& request, wire::DeleteTopicsResponse& response);
void handle(Call& call, wire::CreatePartitionsRequest& request,
            wire::CreatePartitionsResponse& response);

// configs.cpp
void handle(Call& call, wire::ListConfigResourcesRequest& request,
            wire::ListConfigResourcesResponse& response);
void handle(Call& call, wire::DescribeConfigsRequest& request,
            wire::DescribeConfigsResponse& response);
void handle(Call& call, wire::AlterConfigsRequest& request, wire::AlterConfigsResponse& response);
void handle(Call& call, wire::IncrementalAlterConfigsRequest& request,
            wire::AlterConfigsResponse& response);

// groups.cpp
void handle(Call& call, wire::JoinGroupRequest& request, wire::JoinGroupResponse& response);
void handle(Call& call, wire::SyncGroupRequest& request, wire::SyncGroupResponse& response);
void handle(Call& call, wire::HeartbeatRequest& request, wire::HeartbeatResponse& response);
void handle(Call& call, wire::LeaveGroupRequest& request, wire::LeaveGroupResponse& response);
void handle(Call& call, wire::DescribeGroupsRequest& request,
            wire::DescribeGroupsResponse& response);
void handle(Call& call, wire::ListGroupsRequest& request, wire::ListGroupsResponse& response);
void handle(Call& call, wire::DeleteGroupsRequest& request, wire::DeleteGroupsResponse& response);

// consumer_groups.cpp
void handle(Call& call, wire::ConsumerGroupHeartbeatRequest& request,
            wire::ConsumerGroupHeartbeatResponse& response);
void handle(Call& call, wire::ConsumerGroupDescribeRequest& request,
            wire::ConsumerGroupDescribeResponse& response);

// offsets.cpp
void handle(Call& call, wire::OffsetCommitRequest& request, wire::OffsetCommitResponse& response);
void handle(Call& call, wire::TxnOffsetCommitRequest& request,
            wire::PartitionErrorsResponse& response);
void handle(Call& call, wire::OffsetFetchRequest& request, wire::OffsetFetchResponse& response);
void handle(Call& call, wire::OffsetDeleteRequest& request, wire::OffsetDeleteResponse& response);

// share_groups.cpp
void handle(Call& call, wire::ShareGroupHeartbeatRequest& request,
            wire::ShareGroupHeartbeatResponse& response);
void handle(Call& call, wire::ShareGroupDescribeRequest& request,
            wire::ShareGroupDescribeResponse& response);
void handle(Call& call, wire::DescribeShareGroupOffsetsRequest& request,
            wire::DescribeShareGroupOffsetsResponse& response);
void handle(Call& call, wire::AlterShareGroupOffsetsRequest& request,
            wire::AlterShareGroupOffsetsResponse& response);
void handle(Call& call, wire::DeleteShareGroupOffsetsRequest& request,
            wire::DeleteShareGroupOffsetsResponse& response);

// queues.cpp
void handle(Call& call, wire::VarveQueuesRequest& request, wire::VarveQueuesResponse& response);
void handle(Call& call, wire::VarveChangeQueueRequest& request,
            wire::VarveChangeQueueResponse& response);
void handle(Call& call, wire::VarveResendRequest& request, wire::VarveResendResponse& response);

// queue_work.cpp
void handle(Call& call, wire::VarveWorkRequest& request, wire::VarveWorkResponse& response);

// reports.cpp
void handle(Call& call, wire::VarveTopicsRequest& request, wire::VarveTopicsResponse& response);
void handle(Call& call, wire::VarveGroupsRequest& request, wire::VarveGroupsResponse& response);
void handle(Call& call, wire::VarveResetPlanRequest& request,
            wire::VarveResetPlanResponse& response);
void handle(Call& call, wire::VarveResetRequest& request, wire::VarveResetResponse& response);

// share_fetch.cpp
void handle(Call& call, wire::ShareFetchRequest& request, wire::ShareFetchResponse& response);
void handle(Call& call, wire::ShareAcknowledgeRequest& request,
            wire::ShareAcknowledgeResponse& response);

// transactions.cpp
void handle(Call& call, wire::InitProducerIdRequest& request,
            wire::InitProducerIdResponse& response);
void handle(Call& call, wire::AddPartitionsToTxnRequest& request,
            wire::PartitionErrorsResponse& response);
void handle(Call& call, wire::AddOffsetsToTxnRequest& request, wire::ErrorResponse& response);
void handle(Call& call, wire::EndTxnRequest& request, wire::EndTxnResponse& response);
void handle(Call& call, wire::WriteTxnMarkersRequest& request,
            wire::WriteTxnMarkersResponse& response);
// As Call::send(), but it first adds the group to a transaction of version 2.
void send_commit(Call& call, stream::CommitOffsets commit, stream::Done<stream::ItemErrors> next);
void handle(Call& call, wire::DescribeTransactionsRequest& request,
            wire::DescribeTransactionsResponse& response);
void handle(Call& call, wire::ListTransactionsRequest& request,
            wire::ListTransactionsResponse& response);

// sasl.cpp
void handle(Call& call, wire::SaslHandshakeRequest& request, wire::SaslHandshakeResponse& response);
void handle(Call& call, wire::SaslAuthenticateRequest& request,
            wire::SaslAuthenticateResponse& response);

// acls.cpp
void handle(Call& call, wire::DescribeAclsRequest& request, wire::DescribeAclsResponse& response);
void handle(Call& call, wire::CreateAclsRequest& request, wire::CreateAclsResponse& response);
void handle(Call& call, wire::DeleteAclsRequest& request, wire::DeleteAclsResponse& response);

// quotas.cpp
void handle(Call& call, wire::DescribeClientQuotasRequest& request,
            wire::DescribeClientQuotasResponse& response);
void handle(Call& call, wire::AlterClientQuotasRequest& request,
            wire::AlterClientQuotasResponse& response);

// backup.cpp
void handle(Call& call, wire::VarveBackupRequest& request, wire::VarveBackupResponse& response);

// disk.cpp
void handle(Call& call, wire::VarveDiskRequest& request, wire::VarveDiskResponse& response);

// diagnostics.cpp
void handle(Call& call, wire::VarveStatusRequest& request, wire::VarveStatusResponse& response);
void handle(Call& call, wire::VarveHealthRequest& request, wire::VarveHealthResponse& response);
void handle(Call& call, wire::VarveTransactionsRequest& request,
            wire::VarveTransactionsResponse& response);
void handle(Call& call, wire::VarveAbortRequest& request, wire::VarveAbortResponse& response);

// search.cpp
void handle(Call& call, wire::VarveSearchRequest& request, wire::VarveSearchResponse& response);

// users.cpp
void handle(Call& call, wire::DescribeUserScramCredentialsRequest& request,
            wire::DescribeUserScramCredentialsResponse& response);
void handle(Call& call, wire::AlterUserScramCredentialsRequest& request,
            wire::AlterUserScramCredentialsResponse& response);

}  // namespace varve::inline v0::kafka
