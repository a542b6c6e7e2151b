// varve user create, alter, list and delete: the SCRAM credentials of a broker.
#include <map>

#include <fmt/format.h>

#include "cli/deletion.hpp"
#include "cli/parse.hpp"
#include "commands.hpp"
#include "kafka/wire/security.hpp"
#include "options/checks.hpp"
#include "scram.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

struct UserRequest {
  std::string name{};
  std::filesystem::path password_file{};
  std::uint64_t iterations = 4096;
  bool dry_run = false;
};

// The hashes that each user has a credential for, with their iterations.
using UserCredentials = std::map<std::string, std::map<auth::Mechanism, std::int32_t>>;

Result<UserCredentials> credentials_of_all(WireClient& client) {
  constexpr std::string_view what = "cannot list the users";
  const auto response = client.call(wire::DescribeUserScramCredentialsRequest{}, 0);
  if (!response) return response.error();
  VARVE_CLI_TRY(check_outcome(*response, what));
  UserCredentials users;
  for (const auto& user : response->users) {
    VARVE_CLI_TRY(check_outcome(user, what));
    auto& credentials = users[user.name];
    for (const auto& credential : user.credentials)
      credentials[static_cast<auth::Mechanism>(credential.mechanism)] = credential.iterations;
  }
  return users;
}

// Kafka accepts only one change per user in a request.
Result<void> alter_credential(WireClient& client,
                              const wire::AlterUserScramCredentialsRequest& request,
                              std::string_view what) {
  const auto response = client.call(request, 0);
  if (!response) return response.error();
  if (response->users.empty()) return invalid_response();
  return check_outcome(response->users.front(), what);
}

// Sets both credentials, so that no mechanism keeps an old password.
Result<void> set_password(WireClient& client, const UserRequest& request, std::string_view what) {
  VARVE_CLI_TRY(client.connection().check_may_send_secret());
  const Result<std::string> password =
      read_password({request.password_file, "--new-password-file", "VARVE_NEW_PASSWORD",
                     fmt::format("New password of {}: ", request.name), true});
  if (!password) return password.error();
  VARVE_CLI_TRY(auth::check_login("any user", *password));
  const auto iterations = static_cast<std::int32_t>(request.iterations);
  for (const auth::Mechanism hash :
       {auth::Mechanism::scram_sha_256, auth::Mechanism::scram_sha_512}) {
    const std::string salt = random_salt();
    const wire::Blob salted{salted_password(hash, *password, salt, iterations)};
    wire::AlterUserScramCredentialsRequest upsertion;
    upsertion.upsertions.push_back(
        {request.name, static_cast<wire::Int8>(hash), iterations, {salt}, salted});
    VARVE_CLI_TRY(alter_credential(client, upsertion, what));
  }
  return {};
}

Result<void> create_user(WireClient& client, const UserRequest& request, Report& report) {
  const std::string what = fmt::format("cannot create user '{}'", request.name);
  const Result<UserCredentials> users = credentials_of_all(client);
  if (!users) return users.error();
  if (users->contains(request.name))
    return broker_error(what + ": it exists; change its password with 'varve user alter'");
  VARVE_CLI_TRY(set_password(client, request, what));
  report.item({{"user", json_of(request.name)}, {"created", true}}, "created user " + request.name);
  return {};
}

Result<void> alter_user(WireClient& client, const UserRequest& request, Report& report) {
  const std::string what = fmt::format("cannot change user '{}'", request.name);
  const Result<UserCredentials> users = credentials_of_all(client);
  if (!users) return users.error();
  if (!users->contains(request.name))
    return broker_error(what + ": it does not exist; see 'varve user list'");
  VARVE_CLI_TRY(set_password(client, request, what));
  report.item({{"user", json_of(request.name)}, {"altered", true}}, "altered user " + request.name);
  return {};
}

Result<void> list_users(WireClient& client, const UserRequest&, Report& report) {
  const Result<UserCredentials> users = credentials_of_all(client);
  if (!users) return users.error();
  Json rows = Json::array();
  for (const auto& [name, credentials] : *users) {
    Json& row = rows.emplace_back(Json{
        {"user", json_of(name)}, {"mechanisms", Json::array()}, {"iterations", Json::array()}});
    for (const auto& [hash, iterations] : credentials) {
      row["mechanisms"].push_back(hash == auth::Mechanism::scram_sha_256 ? "SCRAM-SHA-256"
                                                                         : "SCRAM-SHA-512");
      row["iterations"].push_back(iterations);
    }
  }
  report.list(rows, {"user", "mechanisms", "iterations"});
  return {};
}

Result<void> delete_user(WireClient& client, const UserRequest& request, Report& report) {
  const std::string what = fmt::format("cannot delete user '{}'", request.name);
  const Result<UserCredentials> users = credentials_of_all(client);
  if (!users) return users.error();
  if (!users->contains(request.name))
    return broker_error(what + ": it does not exist; see 'varve user list'");
  announce(request.dry_run, fmt::format("delete user '{}' at {}; its ACLs stay", request.name,
                                        client.connection().broker_list()));
  if (request.dry_run) {
    report.preview({{"user", json_of(request.name)}, {"deleted", false}},
                   "delete user " + request.name);
    return {};
  }
  for (const auto& credential : users->at(request.name)) {
    wire::AlterUserScramCredentialsRequest deletion;
    deletion.deletions.push_back({request.name, static_cast<wire::Int8>(credential.first)});
    VARVE_CLI_TRY(alter_credential(client, deletion, what));
  }
  report.item({{"user", json_of(request.name)}, {"deleted", true}}, "deleted user " + request.name);
  return {};
}

void add_password_flags(Command& command, UserRequest& request) {
  command.argument("NAME", request.name, "Name of the user");
  command.option("--new-password-file", "FILE", request.password_file,
                 "File with the password to set (default: VARVE_NEW_PASSWORD, or a prompt)");
  command.option("--iterations", "N", request.iterations, count_between(4096, 16'384),
                 "Iterations of the password hash, 4096 (default) to 16384");
}

}  // namespace

void add_user_commands(Command& varve) {
  Command& user = varve.add_command("user", "Manage the users and passwords of a broker");
  auto& request = user.state<UserRequest>();

  Command& create = user.add_command("create", "Create a user for SCRAM and PLAIN logins");
  add_password_flags(create, request);
  on_client(create, request, create_user);

  Command& alter = user.add_command("alter", "Change the password of a user");
  add_password_flags(alter, request);
  on_client(alter, request, alter_user);

  on_client(user.add_command("list", "List the users"), request, list_users);

  Command& remove = user.add_command("delete", "Delete a user; its ACLs stay");
  remove.argument("NAME", request.name, "Name of the user");
  add_dry_run(remove, request.dry_run);
  on_client(remove, request, delete_user);
}

}  // namespace varve::cli
