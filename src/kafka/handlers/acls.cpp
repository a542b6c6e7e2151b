// Requests that administer ACLs.
#include "kafka/wire/acls.hpp"

#include <map>
#include <tuple>

#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

stream::Status acl_status(const Result<void>& result) {
  return result ? stream::Status{} : security_status(result.error(), Code::invalid_request);
}

// With auth.acls=false, ACLs are prepared before they are enforced, so that is a success with a message.
void create_acls(auth::AccessControl& access, const auth::AuditedAdmin& audit,
                 const std::vector<auth::Acl>& valid, wire::CreateAclsResponse& response) {
  const stream::Status status = acl_status(access.add_acls(valid));
  std::set<std::string> warnings;
  auto next = valid.begin();
  for (auto& outcome : response.outcomes) {
    if (outcome.error != Code::none) continue;
    const auth::Acl& acl = *next++;
    audit.acl_created(acl, status);
    set_status(outcome,
               status.ok() ? stream::Status{Code::none, access.why_unenforced(acl)} : status);
    if (status.ok() && outcome.message) warnings.insert(*outcome.message);
  }
  for (const std::string& warning : warnings) audit.warn(warning);
}

// As in Kafka, a filter without matches succeeds. Few clients show its message, so it is logged too.
void delete_acls(auth::AccessControl& access, const auth::AuditedAdmin& audit,
                 const wire::DeleteAclsRequest& request, wire::DeleteAclsResponse& response) {
  std::map<std::size_t, std::vector<auth::Acl>> removed_by_filter;
  for (std::size_t i = 0; i < request.filters.size(); ++i) {
    auto& outcome = response.outcomes[i];
    const auto filter = wire::from_message<auth::AclFilter>(request.filters[i]);
    auto removed = access.remove_acls(filter);
    if (!removed) {
      set_status(outcome, acl_status(removed.error()));
      audit.acl_deletion_failed(filter, {outcome.error});
      continue;
    }
    for (const auth::Acl& acl : *removed) {
      audit.acl_deleted(acl);
      outcome.deleted.push_back({.binding = wire::to_message<wire::AclBinding>(acl)});
    }
    removed_by_filter[i] = *std::move(removed);
  }
  // Only now, because a later filter may remove the access that an earlier one leaves.
  std::set<std::string> warnings;
  for (const auto& [i, removed] : removed_by_filter) {
    const auto filter = wire::from_message<auth::AclFilter>(request.filters[i]);
    const std::string warning = access.why_unrevoked(filter, removed);
    set_status(response.outcomes[i], {Code::none, warning});
    if (!warning.empty() && warnings.insert(warning).second) audit.warn(warning);
  }
}

}  // namespace

void handle(Call& call, wire::DescribeAclsRequest& request, wire::DescribeAclsResponse& response) {
  const auto filter = wire::from_message<auth::AclFilter>(request);
  set_status(response, authorize_security(call, Operation::describe));
  if (response.error == Code::none) set_status(response, acl_status(validate(filter)));
  if (response.error != Code::none) return;
  std::map<std::tuple<std::int8_t, std::string, std::int8_t>, std::size_t> positions;
  for (const auth::Acl& acl : call.context().options.security.access->acls(filter)) {
    const auto one = wire::to_message<wire::AclBinding>(acl);
    const auto [found, is_new] =
        positions.try_emplace({one.resource_type, one.name, one.pattern}, positions.size());
    if (is_new) response.resources.push_back({one.resource_type, one.name, one.pattern});
    response.resources[found->second].entries.push_back(
        {one.principal, one.host, one.operation, one.permission});
  }
}

void handle(Call& call, wire::CreateAclsRequest& request, wire::CreateAclsResponse& response) {
  const stream::Status refused = authorize_security(call, Operation::alter);
  response.outcomes.resize(request.bindings.size());
  std::vector<auth::Acl> valid;
  for (std::size_t i = 0; i < request.bindings.size(); ++i) {
    auto acl = wire::from_message<auth::Acl>(request.bindings[i]);
    set_status(response.outcomes[i], refused.ok() ? acl_status(validate(acl)) : refused);
    if (response.outcomes[i].error == Code::none) valid.push_back(std::move(acl));
  }
  if (valid.empty()) return;
  call.offload([&access = *call.context().options.security.access, audit = audit_of(call),
                &response,
                valid = std::move(valid)] { create_acls(access, audit, valid, response); });
}

void handle(Call& call, wire::DeleteAclsRequest& request, wire::DeleteAclsResponse& response) {
  const stream::Status refused = authorize_security(call, Operation::alter);
  response.outcomes.resize(request.filters.size());
  if (!refused.ok()) {
    for (auto& outcome : response.outcomes) set_status(outcome, refused);
    return;
  }
  call.offload([&access = *call.context().options.security.access, audit = audit_of(call), &request,
                &response] { delete_acls(access, audit, request, response); });
}

}  // namespace varve::inline v0::kafka
