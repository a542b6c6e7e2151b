// AuditedAdmin: makes a client's changes for every gateway, and logs them with its principal.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "stream/api/service.hpp"
#include "varve/auth/acl.hpp"
#include "varve/auth/credential.hpp"
#include "varve/auth/principal.hpp"
#include "varve/logger.hpp"

namespace varve::inline v0::stream {
struct QueueChange;
struct QueueChanged;
struct ResendResult;
struct ResendStep;
}  // namespace varve::inline v0::stream

namespace varve::inline v0::auth {

// A value for any thread. It authorizes nothing. A change is logged before its client is answered,
// and also if the client has left. One that was refused or only validated is not logged.
class VARVE_EXPORT AuditedAdmin {
 public:
  // A null `logger` stands for the broker's.
  AuditedAdmin(stream::Service& service, const std::shared_ptr<Logger>& logger,
               std::string_view listener, Principal who);

  // These make the change, as their namesakes in Catalog and Service do.
  void create_topic(stream::CreateTopicRequest request,
                    stream::Done<stream::TopicResult> done) const;
  void resolve_topic(const std::string& name, stream::Done<stream::TopicResult> done) const;
  void delete_topic(const std::string& name, stream::Done<stream::Status> done) const;
  void alter_config(stream::AlterConfigRequest request, stream::Done<stream::Status> done) const;
  void place_partitions(const stream::PlacePartitionsRequest& request,
                        stream::Done<stream::Status> done) const;
  void reassign(const stream::ReassignRequest& request, stream::Done<stream::Status> done) const;
  void rebalance(stream::Done<stream::Status> done) const;
  void decommission_node(std::int32_t node, stream::Done<stream::Status> done) const;
  void remove_node(std::int32_t node, stream::Done<stream::Status> done) const;
  void abort_transaction(const stream::AbortTransaction& request,
                         stream::Done<stream::Status> done) const;
  void delete_records(const stream::DeleteRecords& request,
                      stream::Done<stream::OffsetResult> done) const;
  void delete_group(const std::string& group, stream::Done<stream::Errc> done) const;
  void abort_transaction(const std::string& id, std::optional<std::int64_t> start_ms,
                         stream::Done<stream::Status> done) const;
  // Moves a group without members.
  void reset_group(const std::string& group, stream::GroupType type,
                   std::vector<stream::CommittedOffset> offsets,
                   stream::Done<stream::ItemErrors> done) const;
  void delete_share_offsets(stream::DeleteShareOffsets request,
                            stream::Done<stream::ItemErrors> done) const;
  void alter_group_config(const stream::AlterConfigRequest& request,
                          stream::Done<stream::Status> done) const;
  // These two need a Service that reaches all nodes.
  void change_queue(stream::QueueChange change, stream::Done<stream::QueueChanged> done) const;
  void resend_dead_letters(stream::ResendStep step, stream::Done<stream::ResendResult> done) const;

  // These log a change that the caller has made.
  void user_altered(std::string_view user, std::span<const Credential> set,
                    std::span<const Mechanism> removed, const stream::Status& status) const;
  void acl_created(const Acl& acl, const stream::Status& status) const;
  void acl_deleted(const Acl& acl) const;
  void acl_deletion_failed(const AclFilter& filter, const stream::Status& status) const;
  void quota_altered(std::string_view entity, std::string_view changes,
                     const stream::Status& status) const;
  void backup_admitted(std::uint64_t id) const;
  void warn(std::string_view advice) const;

  // The start of a session, and its end, which revokes the principal's session tokens.
  void logged_in() const;
  void log_out(stream::Done<stream::Status> done) const;

 private:
  template <class Reply>
  stream::Done<Reply> noting(const char* action, const std::string& topic, std::string details,
                             stream::Done<Reply> done) const;
  void note(std::string_view action, std::string_view resource, std::string_view details,
            const stream::Status& status) const;
  void log(const LogEvent& event) const;

  stream::Service* service_;
  std::shared_ptr<Logger> logger_;
  std::string listener_;
  Principal who_;
};

}  // namespace varve::inline v0::auth
