// The list of varve's own requests, which ApiVersions does not announce.
#pragma once

#include "kafka/wire/apis.hpp"
#include "kafka/wire/backup.hpp"
#include "kafka/wire/disk.hpp"
#include "kafka/wire/queues.hpp"
#include "kafka/wire/reports.hpp"
#include "kafka/wire/search.hpp"

namespace varve::inline v0::kafka::wire {

using QueueRequests =
    RequestList<VarveQueuesRequest, VarveChangeQueueRequest, VarveResendRequest, VarveWorkRequest>;
using ReportRequests =
    RequestList<VarveTopicsRequest, VarveGroupsRequest, VarveResetPlanRequest, VarveResetRequest>;

// Calls `visit` as RequestList::for_each does, for Kafka's requests and then for varve's own.
template <class Visit>
void for_each_served_request(Visit visit) {
  Requests::for_each(visit);
  RequestList<VarveBackupRequest, VarveSearchRequest, VarveDiskRequest>::for_each(visit);
  DiagnosticRequests::for_each(visit);
  QueueRequests::for_each(visit);
  ReportRequests::for_each(visit);
}

}  // namespace varve::inline v0::kafka::wire
