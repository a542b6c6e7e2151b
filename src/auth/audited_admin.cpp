#include "auth/audited_admin.hpp"

#include <functional>
#include <type_traits>
#include <utility>

#include "auth/acl_names.hpp"
#include "auth/session_token.hpp"
#include "stream/admin/open_transactions.hpp"
#include "stream/admin/queue_changes.hpp"
#include "stream/admin/queue_resend.hpp"
#include "stream/api/audit_event.hpp"
#include "stream/share/group_settings.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::auth {
namespace {

using stream::Done;
using stream::Status;

void add_detail(std::string& details, const std::string& item) {
  details.append(details.empty() ? "" : " ").append(item);
}

std::string acl_details(const AclFilter& acl) {
  return acl_name(acl.permission) + " " + acl_name(acl.operation) + " on " +
         acl_name(acl.pattern_type) + " " + acl_name(acl.resource_type) + " from " +
         acl.host.value_or("any") + " to " + acl.principal.value_or("any");
}

std::string acl_details(const Acl& acl) {
  return acl_details(AclFilter{acl.resource_type, acl.resource_name, acl.pattern_type,
                               acl.principal, acl.host, acl.operation, acl.permission});
}

std::string change_details(const stream::ConfigChange& change) {
  if (change.op == stream::ConfigOp::remove) return "-" + change.name;
  if (change.op == stream::ConfigOp::set) return change.name + "=" + change.value;
  return change.name + (change.op == stream::ConfigOp::append ? "+=" : "-=") + change.value;
}

std::string config_details(const std::vector<stream::ConfigChange>& changes, std::string details) {
  for (const stream::ConfigChange& change : changes) add_detail(details, change_details(change));
  return details;
}

std::string name_list(const char* key, const std::vector<std::string>& names) {
  std::string list;
  for (const std::string& name : names) list.append(list.empty() ? key : ",").append(name);
  return list;
}

std::string queue_details(const stream::QueueChange& change) {
  using Kind = stream::ResetTarget::Kind;
  std::string details = name_list("topics=", change.topics);
  if (change.kind == stream::QueueChange::Kind::create) {
    const char* const end = change.start.kind == Kind::latest ? "latest" : "earliest";
    add_detail(
        details,
        "start=" + (change.start.kind == Kind::time ? std::to_string(change.start.value) : end));
  }
  return config_details(change.settings, std::move(details));
}

}  // namespace

AuditedAdmin::AuditedAdmin(stream::Service& service, const std::shared_ptr<Logger>& logger,
                           std::string_view listener, Principal who)
    : service_(&service),
      logger_(logger ? logger : service.options().logger),
      listener_(listener),
      who_(std::move(who)) {}

template <class Reply>
Done<Reply> AuditedAdmin::noting(const char* action, const std::string& topic, std::string details,
                                 Done<Reply> done) const {
  return [self = *this, action, topic, details = std::move(details),
          done = std::move(done)](Reply reply) {
    if constexpr (std::is_same_v<Reply, Status>) {
      self.note(action, topic, details, reply);
    } else {
      self.note(action, topic, details, reply.status);
    }
    done(std::move(reply));
  };
}

void AuditedAdmin::create_topic(stream::CreateTopicRequest request,
                                Done<stream::TopicResult> done) const {
  std::string details;
  if (request.partitions > 0) details = "partitions=" + std::to_string(request.partitions);
  if (request.replicas > 0) add_detail(details, "replicas=" + std::to_string(request.replicas));
  for (const auto& [name, value] : request.config)
    add_detail(details, change_details({name, stream::ConfigOp::set, value}));
  if (!request.validate_only)
    done = noting("create_topic", request.name, std::move(details), std::move(done));
  service_->catalog().create_topic(std::move(request), std::move(done));
}

// Catalog::resolve_topic() does not say which of several clients has created the topic.
void AuditedAdmin::resolve_topic(const std::string& name, Done<stream::TopicResult> done) const {
  stream::Catalog& catalog = service_->catalog();
  if (!catalog.options().auto_create_topics || catalog.topic(name))
    return catalog.resolve_topic(name, false, std::move(done));
  if (catalog.is_declaring()) return done({stream::still_declaring()});
  auto created = [&catalog, name, done = std::move(done)](stream::TopicResult result) {
    if (result.status.code != stream::Errc::topic_already_exists) return done(std::move(result));
    catalog.resolve_topic(name, false, done);
  };
  catalog.create_topic(
      {name}, noting<stream::TopicResult>("create_topic", name, "automatic", std::move(created)));
}

void AuditedAdmin::delete_topic(const std::string& name, Done<Status> done) const {
  service_->catalog().delete_topic(name, noting("delete_topic", name, "", std::move(done)));
}

void AuditedAdmin::alter_config(stream::AlterConfigRequest request, Done<Status> done) const {
  std::string details = config_details(request.changes, request.replace ? "-*" : "");
  if (!request.validate_only)
    done = noting("alter_topic", request.topic, std::move(details), std::move(done));
  service_->catalog().alter_config(std::move(request), std::move(done));
}

void AuditedAdmin::place_partitions(const stream::PlacePartitionsRequest& request,
                                    Done<Status> done) const {
  if (!request.validate_only)
    done = noting("add_partitions", request.topic, "partitions=" + std::to_string(request.total),
                  std::move(done));
  service_->catalog().place_partitions(request, done);
}

void AuditedAdmin::reassign(const stream::ReassignRequest& request, Done<Status> done) const {
  std::string details = "partition=" + std::to_string(request.partition.partition) + " replicas=";
  for (const std::int32_t node : request.replicas)
    details.append(details.ends_with('=') ? "" : ",").append(std::to_string(node));
  service_->catalog().reassign(request, noting("reassign_partition", request.partition.topic,
                                               std::move(details), std::move(done)));
}

void AuditedAdmin::rebalance(Done<Status> done) const {
  service_->catalog().rebalance(noting("rebalance", "", "", std::move(done)));
}

void AuditedAdmin::decommission_node(std::int32_t node, Done<Status> done) const {
  service_->catalog().decommission_node(
      node, noting("decommission_node", std::to_string(node), "", std::move(done)));
}

void AuditedAdmin::remove_node(std::int32_t node, Done<Status> done) const {
  service_->catalog().remove_node(node,
                                  noting("remove_node", std::to_string(node), "", std::move(done)));
}

void AuditedAdmin::abort_transaction(const stream::AbortTransaction& request,
                                     Done<Status> done) const {
  std::string details = "partition=" + std::to_string(request.of.partition) +
                        " producer=" + std::to_string(request.producer.id);
  service_->send(
      request, noting("abort_transaction", request.of.topic, std::move(details), std::move(done)));
}

void AuditedAdmin::delete_records(const stream::DeleteRecords& request,
                                  Done<stream::OffsetResult> done) const {
  std::string details = "partition=" + std::to_string(request.of.partition) +
                        " before=" + std::to_string(request.offset);
  service_->send(request,
                 noting("delete_records", request.of.topic, std::move(details), std::move(done)));
}

void AuditedAdmin::delete_group(const std::string& group, Done<stream::Errc> done) const {
  auto deleted = [self = *this, group, done = std::move(done)](stream::Errc code) {
    self.note("delete_group", group, "", {code});
    done(code);
  };
  stream::delete_group(*service_, group, std::move(deleted));
}

void AuditedAdmin::abort_transaction(const std::string& id, std::optional<std::int64_t> start_ms,
                                     Done<Status> done) const {
  stream::abort_open_transaction(*service_, id, start_ms,
                                 noting("abort_transaction", id, "", std::move(done)));
}

void AuditedAdmin::reset_group(const std::string& group, stream::GroupType type,
                               std::vector<stream::CommittedOffset> offsets,
                               Done<stream::ItemErrors> done) const {
  std::string details;
  for (const stream::CommittedOffset& one : offsets)
    add_detail(details, one.partition.topic + "/" + std::to_string(one.partition.partition) + "=" +
                            std::to_string(one.offset));
  auto committed = [self = *this, group, details,
                    done = std::move(done)](const stream::ItemErrors& result) {
    Status first{result.error};
    bool stored = false;  // the other offsets are, if a topic has just been deleted
    for (const stream::Errc code : result.items) {
      if (first.ok()) first.code = code;
      stored = stored || (code == stream::Errc::none && result.error == stream::Errc::none);
    }
    if (!result.items.empty()) self.note("reset_group", group, details, stored ? Status() : first);
    done(result);
  };
  if (type == stream::GroupType::share)
    return service_->send(stream::AlterShareOffsets{group, std::move(offsets)},
                          std::move(committed));
  service_->send(stream::CommitOffsets{{.group = group}, std::move(offsets)}, std::move(committed));
}

void AuditedAdmin::delete_share_offsets(stream::DeleteShareOffsets request,
                                        Done<stream::ItemErrors> done) const {
  auto deleted = [self = *this, request, done = std::move(done)](const stream::ItemErrors& result) {
    std::vector<std::string> topics;
    for (std::size_t i = 0; i < result.items.size(); ++i)
      if (result.items[i] == result.error) topics.push_back(request.topics.at(i));
    if (!topics.empty())
      self.note("delete_offsets", request.group, name_list("topics=", topics), {result.error});
    done(result);
  };
  service_->send(std::move(request), std::move(deleted));
}

void AuditedAdmin::alter_group_config(const stream::AlterConfigRequest& request,
                                      Done<Status> done) const {
  if (!request.validate_only)
    done = noting("alter_group", request.topic,
                  config_details(request.changes, request.replace ? "-*" : ""), std::move(done));
  stream::alter_group_config(service_->catalog(), request, std::move(done));
}

void AuditedAdmin::change_queue(stream::QueueChange change, Done<stream::QueueChanged> done) const {
  using Kind = stream::QueueChange::Kind;
  const bool creates = change.kind == Kind::create;
  const char* const action = creates                      ? "create_queue"
                             : change.kind == Kind::alter ? "alter_queue"
                                                          : "delete_queue";
  done = noting(action, change.name, queue_details(change), std::move(done));
  stream::change_queue(*service_, std::move(change),
                       std::bind_front(&AuditedAdmin::create_topic, *this), std::move(done));
}

void AuditedAdmin::resend_dead_letters(stream::ResendStep step,
                                       Done<stream::ResendResult> done) const {
  auto resent = [self = *this, name = step.queue.name,
                 route = "from=" + step.queue.dead_letter_topic +
                         name_list(" to=", step.queue.resend_topics()),
                 done = std::move(done)](stream::ResendResult result) {
    const bool has_effect = result.resent + result.skipped > 0;
    if (has_effect || !result.status.ok())
      self.note("resend_dead_letters", name,
                route + " resent=" + std::to_string(result.resent) +
                    " skipped=" + std::to_string(result.skipped),
                has_effect ? Status() : result.status);
    done(std::move(result));
  };
  stream::resend_dead_letters(*service_, std::move(step), std::move(resent));
}

void AuditedAdmin::user_altered(std::string_view user, std::span<const Credential> set,
                                std::span<const Mechanism> removed, const Status& status) const {
  for (const Mechanism one : removed) note("delete_credential", user, to_text(one), status);
  for (const Credential& one : set) note("set_credential", user, to_text(one.mechanism), status);
}

void AuditedAdmin::acl_created(const Acl& acl, const Status& status) const {
  note("create_acl", acl.resource_name, acl_details(acl), status);
}

void AuditedAdmin::acl_deleted(const Acl& acl) const {
  note("delete_acl", acl.resource_name, acl_details(acl), {});
}

void AuditedAdmin::acl_deletion_failed(const AclFilter& filter, const Status& status) const {
  note("delete_acl", filter.resource_name.value_or(""), acl_details(filter), status);
}

void AuditedAdmin::quota_altered(std::string_view entity, std::string_view changes,
                                 const Status& status) const {
  note("alter_quota", entity, changes, status);
}

void AuditedAdmin::backup_admitted(std::uint64_t id) const {
  note("backup", service_->catalog().cluster_id(), "id=" + std::to_string(id), {});
}

void AuditedAdmin::logged_in() const { note("log_in", who_.name, "", {}); }

void AuditedAdmin::log_out(Done<Status> done) const {
  auto revoked = [self = *this, done = std::move(done)](Status status) {
    self.note("log_out", self.who_.name, status.ok() ? "" : "not revoked: " + status.message, {});
    done(std::move(status));
  };
  revoke_session_tokens(service_->catalog(), who_.name, std::move(revoked));
}

void AuditedAdmin::warn(std::string_view advice) const {
  const LogField fields[] = {{"advice", advice}};
  log({LogLevel::warn, "security_warning", fields});
}

void AuditedAdmin::note(std::string_view action, std::string_view resource,
                        std::string_view details, const Status& status) const {
  detail::guarded([&] {  // the client must get its reply
    stream::log_audit(logger_.get(),
                      {action, resource, details, who_.to_text(), who_.host, listener_}, status);
  });
}

void AuditedAdmin::log(const LogEvent& event) const {
  if (logger_ && event.level >= logger_->level()) detail::guarded([&] { logger_->log(event); });
}

}  // namespace varve::inline v0::auth
