// varve acl create, list and delete.
#include "varve/auth/acl.hpp"

#include <algorithm>
#include <set>
#include <sstream>

#include <fmt/format.h>

#include "auth/acl_names.hpp"
#include "auth/acl_rules.hpp"
#include "cli/deletion.hpp"
#include "cli/parse.hpp"
#include "commands.hpp"
#include "kafka/wire/acls.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

using auth::Acl;
using auth::AclFilter;
using auth::Operation;
using auth::PatternType;
using auth::Permission;
using auth::ResourceType;

constexpr int acl_version = 2;  // of all three requests

struct AclRequest {
  std::vector<std::pair<ResourceType, std::string>> resources{};
  bool cluster = false;
  bool prefix = false;
  std::optional<std::string> principal{};
  std::optional<std::string> host{};
  std::vector<Operation> operations{};
  bool deny = false;
  bool allow = false;
  bool all = false;
  bool dry_run = false;
};

Result<void> add_operations(std::vector<Operation>& operations, const std::string& text) {
  std::istringstream list(text + ",");
  for (std::string word; std::getline(list, word, ',');) {
    const auto operation = auth::parse_acl_name<Operation>(normalized(word));
    if (!operation) return bad_value(word, "is not one of " + auth::acl_choices<Operation>());
    operations.push_back(*operation);
  }
  return {};
}

Result<std::string> parse_principal(const std::string& text) {
  const std::string name = normalized(text.substr(0, 5)) == "user:" ? text.substr(5) : text;
  if (name.empty()) return bad_value(text, "has no name; give NAME, User:NAME or '*'");
  return "User:" + name;
}

// One filter for each combination of a resource and an operation. What was not given matches all.
std::vector<AclFilter> filters_of(const AclRequest& request) {
  AclFilter common{.principal = request.principal, .host = request.host};
  if (request.deny || request.allow)
    common.permission = request.deny ? Permission::deny : Permission::allow;
  if (request.prefix) common.pattern_type = PatternType::prefixed;
  std::vector<AclFilter> by_resource;
  for (const auto& [type, name] : request.resources) {
    AclFilter& filter = by_resource.emplace_back(common);
    filter.resource_type = type;
    filter.resource_name = name;
    if (!request.prefix) filter.pattern_type = PatternType::literal;
  }
  if (request.cluster) {
    AclFilter& filter = by_resource.emplace_back(common);
    filter.resource_type = ResourceType::cluster;
    filter.resource_name = auth::cluster_name;
    filter.pattern_type = PatternType::literal;
  }
  if (by_resource.empty()) by_resource.push_back(common);
  if (request.operations.empty()) return by_resource;
  std::vector<AclFilter> filters;
  for (const AclFilter& filter : by_resource)
    for (const Operation operation : request.operations)
      filters.emplace_back(filter).operation = operation;
  return filters;
}

void print_acls(std::vector<Acl> acls, Report& report, bool dry_run = false) {
  std::sort(acls.begin(), acls.end());
  acls.erase(std::unique(acls.begin(), acls.end()), acls.end());
  Json rows = Json::array();
  for (const Acl& acl : acls)
    rows.push_back({{"principal", json_of(acl.principal)},
                    {"permission", auth::acl_name(acl.permission)},
                    {"operation", auth::acl_name(acl.operation)},
                    {"resource", auth::acl_name(acl.resource_type)},
                    {"name", json_of(acl.resource_name)},
                    {"pattern", auth::acl_name(acl.pattern_type)},
                    {"host", json_of(acl.host)}});
  if (dry_run)
    for (Json& row : rows) row["dry_run"] = true;
  report.list(rows,
              {"principal", "permission", "operation", "resource", "name", "pattern", "host"});
}

// The messages of the outcomes that succeeded. Returns whether there were any.
bool print_acl_warnings(const auto& outcomes) {
  std::set<std::string> warnings;
  for (const auto& outcome : outcomes)
    if (outcome.error == wire::Code::none && outcome.message && !outcome.message->empty())
      warnings.insert(*outcome.message);
  for (const std::string& warning : warnings) complain("warning: " + warning);
  return !warnings.empty();
}

// With several types of resource, an operation goes to those that have it. Whatever else can never
// match is an error.
Result<void> keep_matchable(std::vector<Acl>& acls) {
  std::set<Operation> used_operations;
  std::set<ResourceType> used_types;
  for (const Acl& acl : acls) {
    if (!auth::has_usable_operation(acl)) continue;
    used_operations.insert(acl.operation);
    used_types.insert(acl.resource_type);
  }
  std::erase_if(acls, [&](const Acl& acl) {
    return !auth::has_usable_operation(acl) && used_operations.contains(acl.operation) &&
           used_types.contains(acl.resource_type);
  });
  for (const Acl& acl : acls) VARVE_CLI_TRY(auth::validate(acl));
  return {};
}

Result<void> create_acl(WireClient& client, const AclRequest& request, Report& report) {
  if (!request.principal || request.operations.empty() ||
      (request.resources.empty() && !request.cluster))
    return Error(Errc::invalid_argument,
                 "--principal, --operation and a resource such as --topic are required (see "
                 "'varve acl create --help')");
  for (const auto& resource : request.resources)
    if (resource.second.size() > 1 && resource.second.ends_with('*'))
      return bad_value(resource.second,
                       "would match only itself; give the start of the name and --prefix");
  std::vector<Acl> acls;
  for (const AclFilter& filter : filters_of(request))
    acls.push_back({filter.resource_type, filter.resource_name.value_or(""), filter.pattern_type,
                    *request.principal, request.host.value_or("*"), filter.operation,
                    request.deny ? Permission::deny : Permission::allow});
  VARVE_CLI_TRY(keep_matchable(acls));
  wire::CreateAclsRequest creation;
  for (const Acl& acl : acls) creation.bindings.push_back(wire::to_message<wire::AclBinding>(acl));
  const auto response = client.call(std::move(creation), acl_version);
  if (!response) return response.error();
  if (response->outcomes.size() != acls.size()) return invalid_response();
  std::vector<Acl> created;
  Result<void> all;
  for (std::size_t i = 0; i < acls.size(); ++i) {
    if (Result<void> one = check_outcome(response->outcomes[i], "cannot create the ACL"))
      created.push_back(acls[i]);
    else
      all = std::move(one);
  }
  print_acl_warnings(response->outcomes);
  if (!created.empty()) print_acls(created, report);
  return all;
}

Result<std::vector<Acl>> matching_acls(WireClient& client, const std::vector<AclFilter>& filters) {
  std::vector<Acl> acls;
  for (const AclFilter& filter : filters) {
    const auto response = client.call(
        wire::DescribeAclsRequest{wire::to_message<wire::AclFilter>(filter)}, acl_version);
    if (!response) return response.error();
    VARVE_CLI_TRY(check_outcome(*response, "cannot list the ACLs"));
    for (const auto& resource : response->resources)
      for (const auto& entry : resource.entries)
        acls.push_back(wire::from_message<Acl>(
            wire::AclBinding{resource.type, resource.name, resource.pattern, entry.principal,
                             entry.host, entry.operation, entry.permission}));
  }
  return acls;
}

Result<void> list_acls(WireClient& client, const AclRequest& request, Report& report) {
  std::vector<AclFilter> filters = filters_of(request);
  for (AclFilter& filter : filters)
    if (filter.pattern_type == PatternType::literal) filter.pattern_type = PatternType::match;
  const auto acls = matching_acls(client, filters);
  if (!acls) return acls.error();
  for (const std::string& warning : auth::unmatchable_acl_warnings(*acls))
    complain("warning: " + warning);
  print_acls(*acls, report);
  return {};
}

std::string acl_deletion_plan(const AclFilter& filter) {
  std::string conditions;
  const auto add = [&](std::string_view field, const std::string& value) {
    conditions += fmt::format("{} {} '{}'", conditions.empty() ? " with" : ",", field, value);
  };
  if (filter.principal) add("principal", *filter.principal);
  if (filter.permission != Permission::any) add("permission", auth::acl_name(filter.permission));
  if (filter.operation != Operation::any) add("operation", auth::acl_name(filter.operation));
  if (filter.resource_name) add(auth::acl_name(filter.resource_type), *filter.resource_name);
  if (filter.pattern_type != PatternType::any) add("pattern", auth::acl_name(filter.pattern_type));
  if (filter.host) add("host", *filter.host);
  return "delete all ACLs" + conditions;
}

Result<void> preview_acl_deletion(WireClient& client, const AclRequest& request, Report& report) {
  const auto acls = matching_acls(client, filters_of(request));
  if (!acls) return acls.error();
  if (acls->empty()) complain("warning: no ACL matches; see 'varve acl list'");
  print_acls(*acls, report, /*dry_run=*/true);
  return {};
}

Result<void> delete_acl(WireClient& client, const AclRequest& request, Report& report) {
  if (!request.all && !request.principal && request.resources.empty() && !request.cluster)
    return Error(Errc::invalid_argument,
                 "give --principal or a resource such as --topic, or --all to delete without them");
  for (const AclFilter& filter : filters_of(request))
    announce(request.dry_run, acl_deletion_plan(filter));
  if (request.dry_run) return preview_acl_deletion(client, request, report);
  constexpr std::string_view what = "cannot delete the ACLs";
  wire::DeleteAclsRequest deletion;
  for (const AclFilter& filter : filters_of(request))
    deletion.filters.push_back(wire::to_message<wire::AclFilter>(filter));
  const auto response = client.call(std::move(deletion), acl_version);
  if (!response) return response.error();
  std::vector<Acl> deleted;
  Result<void> all;
  for (const auto& outcome : response->outcomes) {
    if (all) all = check_outcome(outcome, what);
    for (const wire::DeletedAcl& match : outcome.deleted) {
      VARVE_CLI_TRY(check_outcome(match, what));
      deleted.push_back(wire::from_message<Acl>(match.binding));
    }
  }
  if (!all && deleted.empty()) return all;
  if (!print_acl_warnings(response->outcomes) && deleted.empty())
    complain("warning: no ACL matches; see 'varve acl list'");
  print_acls(deleted, report);
  return all;
}

void add_acl_flags(Command& command, AclRequest& request) {
  command.option("--principal", "NAME", request.principal, parse_principal,
                 "The user, as NAME or User:NAME; '*' is everyone");
  const auto operations = [&request](const std::string& text) {
    return add_operations(request.operations, text);
  };
  command
      .option("--operation", "LIST", operations,
              "Operations, separated by commas: " + auth::acl_choices<Operation>())
      .repeatable();
  for (const ResourceType type :
       {ResourceType::topic, ResourceType::group, ResourceType::transactional_id}) {
    const std::string kind = auth::acl_name(type);
    const auto add = [&request, type](const std::string& name) -> Result<void> {
      request.resources.emplace_back(type, name);
      return {};
    };
    command.option("--" + kind, "NAME", add, "Resource: this " + kind + ", or '*'; repeatable")
        .repeatable();
  }
  command.flag("--cluster", request.cluster, "Resource: the cluster");
  command.flag("--prefix", request.prefix, "The resource names are prefixes");
  command.option(
      "--host", "ADDRESS", request.host,
      [](const std::string& text) -> Result<std::string> { return normalized(text); },
      "IP address of the client, or '*' (default: any)");
  const Flag deny =
      command.flag("--deny", request.deny, "ACLs that deny; they override all others");
  command.flag("--allow", request.allow, "ACLs that allow (default for create)").excludes(deny);
}

}  // namespace

void add_acl_commands(Command& varve) {
  Command& acl = varve.add_command("acl", "Manage the access control lists (ACLs) of a broker");
  auto& request = acl.state<AclRequest>();

  Command& create = acl.add_command("create", "Allow or deny operations on resources");
  add_acl_flags(create, request);
  create.footer(
      "Examples:\n"
      "  varve acl create --principal shop --operation write --topic orders\n"
      "  varve acl create --principal billing --operation read --topic orders --group billing");
  on_client(create, request, create_acl);

  Command& list = acl.add_command("list", "List all ACLs, or those that apply to a resource");
  add_acl_flags(list, request);
  on_client(list, request, list_acls);

  Command& remove = acl.add_command("delete", "Delete and print the ACLs that match all flags");
  add_acl_flags(remove, request);
  remove.flag("--all", request.all, "Allow deleting without --principal or a resource");
  add_dry_run(remove, request.dry_run);
  on_client(remove, request, delete_acl);
}

}  // namespace varve::cli
