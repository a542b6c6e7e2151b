// VarveDisk.
#include "auth/hold_access.hpp"
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {

void handle(Call& call, wire::VarveDiskRequest& /*request*/, wire::VarveDiskResponse& response) {
  response.error = call.authorize_cluster(Operation::describe);
  if (response.error != Code::none) return;
  const auto reply = [&call, &response](stream::DiskReport report) {
    response.is_full = report.is_full;
    response.available_bytes = report.available_bytes.value_or(-1);
    response.omitted_holds = report.keep_largest();
    auth::hide_denied_holds(call, report.holds);
    for (const stream::Hold& one : report.holds) {
      const stream::HoldRule& rule = stream::rule_of(one.kind);
      response.holds.push_back({std::string(rule.name), one.owner, one.topic, one.bytes,
                                one.age ? one.age->count() : -1, std::string(rule.bound),
                                std::string(rule.remedy)});
    }
  };
  call.service().direct().describe_disk(call.then<stream::DiskReport>(reply));
}

}  // namespace varve::inline v0::kafka
