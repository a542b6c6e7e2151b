// VarveBackup.
#include <utility>

#include "kafka/handlers/support.hpp"
#include "stream/backup/backup_relay.hpp"

namespace varve::inline v0::kafka {

// In Kafka too, ClusterAction is the right to replicate all data.
void handle(Call& call, wire::VarveBackupRequest& request, wire::VarveBackupResponse& response) {
  response.error = call.authorize_cluster(Operation::cluster_action);
  if (response.error != Code::none) return;
  // Such a server does not reveal the credentials for the broker's other servers.
  if (!call.context().options.security.access && !call.catalog().values("auth").empty()) {
    return set_status(
        response,
        {wire::code::security_disabled,
         "the broker stores users or ACLs; back it up through a server with access control"});
  }
  // At any step, because a client can continue a backup on another connection or under another login.
  const auto id = stream::backup_id_of(request.body.data);
  if (id && std::exchange(call.session().audited_backup, id) != id)
    audit_of(call).backup_admitted(*id);
  using Reply = Result<std::string>;
  stream::relay_backup(*call.context().routed, request.body.data,
                       call.then<Reply>([&response](Reply reply) {
                         if (!reply) return set_status(response, stream::to_status(reply.error()));
                         response.body.data = *std::move(reply);
                       }));
}

}  // namespace varve::inline v0::kafka
