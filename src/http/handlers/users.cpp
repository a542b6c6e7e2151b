// Users and their passwords.
#include <nlohmann/json.hpp>

#include "http/fields.hpp"
#include "http/handlers/access_change.hpp"
#include "http/handlers/handlers.hpp"

namespace varve::inline v0::http {
namespace {

// Empty for an unknown user.
std::vector<auth::Mechanism> mechanisms_of(const auth::AccessControl& access,
                                           const std::string& name) {
  std::vector<auth::Mechanism> mechanisms;
  for (const auth::UserInfo& user : access.users())
    if (user.name == name)
      for (const auth::UserInfo::Scram& one : user.credentials) mechanisms.push_back(one.mechanism);
  return mechanisms;
}

Failure unknown_user(const std::string& name) {
  return {404, "unknown_user", "the user " + in_quotes(name) + " does not exist"};
}

struct NewPassword {
  explicit NewPassword(const Fields& fields)
      : password(fields.required_text("password")),
        iterations(static_cast<std::uint32_t>(
            fields.integer("iterations", auth::iterations_min, auth::iterations_max)
                .value_or(auth::iterations_min))) {}

  // Sets both credentials, so that no mechanism keeps an old password.
  void store(auth::AccessControl& access, const auth::AuditedAdmin& audit,
             const std::string& user) const {
    std::vector<auth::Credential> credentials;
    for (const auto mechanism : {auth::Mechanism::scram_sha_256, auth::Mechanism::scram_sha_512}) {
      auto made = auth::make_credential(mechanism, password, iterations);
      if (!made) throw Failure(access_status(made), "password");
      credentials.push_back(*std::move(made));
    }
    const stream::Status status = access_status(access.alter_user(user, credentials));
    audit.user_altered(user, credentials, {}, status);
    require_ok(status);
  }

  std::string password;
  std::uint32_t iterations;
};

}  // namespace

void list_users(Exchange& exchange) {
  const auth::AccessControl& access = authorize_access(exchange, Operation::describe);
  const bool login_required = !exchange.context().security.offered_mechanisms().empty();
  respond_from(*exchange.context().worker, exchange, [&access, login_required] {
    Json users = Json::array();
    for (const auth::UserInfo& user : access.users()) {
      Json credentials = Json::array();
      for (const auth::UserInfo::Scram& one : user.credentials)
        credentials.push_back({{"mechanism", std::string(auth::to_text(one.mechanism))},
                               {"iterations", one.iterations}});
      users.push_back({{"name", user.name}, {"credentials", std::move(credentials)}});
    }
    return Response{200,
                    to_line({{"users", std::move(users)}, {"login_required", login_required}})};
  });
}

void create_user(Exchange& exchange) {
  auth::AccessControl& access = authorize_access(exchange, Operation::alter);
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"name", "password", "iterations"});
  require_ok(
      access_status(exchange.context().security.check_user_creation(exchange.caller.principal)));
  const std::string name = fields.required_text("name");
  const NewPassword password(fields);
  change_access(exchange, [&access, name, password](const auth::AuditedAdmin& audit) {
    if (!mechanisms_of(access, name).empty())
      throw Failure(409, "user_already_exists",
                    "the user " + in_quotes(name) + " exists; change its password instead", "name");
    password.store(access, audit, name);
    return Response{201, to_line({{"name", name}})};
  });
}

void set_password(Exchange& exchange) {
  auth::AccessControl& access = authorize_access(exchange, Operation::alter);
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"password", "iterations"});
  const std::string name = exchange.variable("user");
  const NewPassword password(fields);
  change_access(exchange, [&access, name, password](const auth::AuditedAdmin& audit) {
    if (mechanisms_of(access, name).empty()) throw unknown_user(name);
    password.store(access, audit, name);
    return Response{204};
  });
}

void delete_user(Exchange& exchange) {
  auth::AccessControl& access = authorize_access(exchange, Operation::alter);
  change_access(exchange,
                [&access, name = exchange.variable("user")](const auth::AuditedAdmin& audit) {
                  const std::vector<auth::Mechanism> mechanisms = mechanisms_of(access, name);
                  if (mechanisms.empty()) throw unknown_user(name);
                  const stream::Status status = access_status(access.remove_user(name));
                  audit.user_altered(name, {}, mechanisms, status);
                  require_ok(status);
                  return Response{204};
                });
}

}  // namespace varve::inline v0::http
