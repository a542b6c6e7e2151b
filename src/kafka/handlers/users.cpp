// Requests that administer SCRAM credentials.
#include <map>

#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

// The changes of one user, which apply together or not at all.
struct UserChange {
  std::vector<auth::Credential> set{};
  std::vector<auth::Mechanism> remove{};
  std::set<std::int8_t> mechanisms{};
  stream::Status status{};
};

// Returns whether the change is still valid.
bool mention_mechanism(UserChange& change, std::int8_t number) {
  const auto mechanism = static_cast<auth::Mechanism>(number);
  if (mechanism != auth::Mechanism::scram_sha_256 && mechanism != auth::Mechanism::scram_sha_512) {
    change.status = {wire::code::unsupported_sasl_mechanism, "unknown SCRAM mechanism"};
  } else if (!change.mechanisms.insert(number).second) {
    change.status = {wire::code::duplicate_resource, "a credential is changed more than once"};
  }
  return change.status.ok();
}

std::map<std::string, UserChange> changes_by_user(
    const wire::AlterUserScramCredentialsRequest& request) {
  std::map<std::string, UserChange> changes;
  for (const auto& deletion : request.deletions) {
    UserChange& change = changes[deletion.name];
    if (mention_mechanism(change, deletion.mechanism))
      change.remove.push_back(static_cast<auth::Mechanism>(deletion.mechanism));
  }
  for (const auto& upsertion : request.upsertions) {
    UserChange& change = changes[upsertion.name];
    if (!mention_mechanism(change, upsertion.mechanism)) continue;
    auto credential = auth::credential_from_salted_password(
        static_cast<auth::Mechanism>(upsertion.mechanism), upsertion.salted_password.data,
        upsertion.salt.data, static_cast<std::uint32_t>(upsertion.iterations));
    if (credential) {
      change.set.push_back(*std::move(credential));
    } else {
      change.status = security_status(credential.error(), wire::code::unacceptable_credential);
    }
  }
  return changes;
}

}  // namespace

void handle(Call& call, wire::DescribeUserScramCredentialsRequest& request,
            wire::DescribeUserScramCredentialsResponse& response) {
  set_status(response, authorize_security(call, Operation::describe));
  if (response.error != Code::none) return;
  std::map<std::string, int> mentions;
  if (request.users)
    for (const wire::Named& user : *request.users) ++mentions[user.name];
  const bool all = mentions.empty();

  for (const auth::UserInfo& user : call.context().options.security.access->users()) {
    const auto found = mentions.find(user.name);
    if (!all && (found == mentions.end() || found->second > 1)) continue;
    if (!all) mentions.erase(found);
    auto& answer = response.users.emplace_back();
    answer.name = user.name;
    for (const auth::UserInfo::Scram& scram : user.credentials)
      answer.credentials.push_back(
          {static_cast<std::int8_t>(scram.mechanism), static_cast<std::int32_t>(scram.iterations)});
  }
  for (const auto& [name, count] : mentions) {
    if (count > 1) {
      response.users.push_back({name, wire::code::duplicate_resource, "the user is named twice"});
    } else {
      response.users.push_back({name, wire::code::resource_not_found, "the user does not exist"});
    }
  }
}

void handle(Call& call, wire::AlterUserScramCredentialsRequest& request,
            wire::AlterUserScramCredentialsResponse& response) {
  stream::Status refused = authorize_security(call, Operation::alter);
  if (refused.ok() && !request.upsertions.empty()) {
    const auto checked =
        call.context().options.security.check_user_creation(call.session().principal);
    if (!checked) refused = security_status(checked.error(), Code::invalid_request);
  }
  if (!refused.ok()) {
    std::set<std::string> names;
    for (const auto& deletion : request.deletions) names.insert(deletion.name);
    for (const auto& upsertion : request.upsertions) names.insert(upsertion.name);
    for (const std::string& name : names) {
      response.users.push_back({.name = name});
      set_status(response.users.back(), refused);
    }
    return;
  }
  call.offload([&access = *call.context().options.security.access, audit = audit_of(call), &request,
                &response] {
    for (auto& [name, change] : changes_by_user(request)) {
      if (change.status.ok()) {
        if (const auto altered = access.alter_user(name, change.set, change.remove); !altered)
          change.status = security_status(altered.error(), wire::code::unacceptable_credential);
        audit.user_altered(name, change.set, change.remove, change.status);
      }
      response.users.push_back({.name = name});
      set_status(response.users.back(), std::move(change.status));
    }
  });
}

}  // namespace varve::inline v0::kafka
