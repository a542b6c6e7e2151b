// Access control lists, with the fields of `varve acl list --json`.
#include <algorithm>
#include <set>

#include <nlohmann/json.hpp>

#include "auth/acl_names.hpp"
#include "auth/acl_rules.hpp"
#include "http/fields.hpp"
#include "http/handlers/access_change.hpp"
#include "http/handlers/handlers.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::size_t acls_per_request_max = 1000;

Json acls_json(const std::vector<auth::Acl>& acls) {
  Json list = Json::array();
  for (const auth::Acl& acl : acls)
    list.push_back({{"principal", acl.principal},
                    {"permission", auth::acl_name(acl.permission)},
                    {"operation", auth::acl_name(acl.operation)},
                    {"resource", auth::acl_name(acl.resource_type)},
                    {"name", acl.resource_name},
                    {"pattern", auth::acl_name(acl.pattern_type)},
                    {"host", acl.host}});
  return list;
}

template <class Enum>
Enum acl_part(std::string_view field, std::string_view given,
              Enum first = auth::AclNames<Enum>::first) {
  if (const auto value = auth::parse_acl_name(given, first)) return *value;
  throw invalid_field(field, "must be one of " + auth::acl_choices(first));
}

std::string acl_principal(const std::string& given) {
  return "User:" + given.substr(lower_case(given).starts_with("user:") ? 5 : 0);
}

auth::Acl acl_in(const InputJson& item, const std::string& path) {
  const Fields fields(item, path);
  fields.allow_only(
      {"principal", "permission", "operation", "resource", "name", "pattern", "host"});
  auth::Acl acl;
  acl.principal = acl_principal(fields.required_text("principal"));
  acl.permission = acl_part<auth::Permission>(fields.path_of("permission"),
                                              fields.text("permission").value_or("allow"));
  acl.operation =
      acl_part<Operation>(fields.path_of("operation"), fields.required_text("operation"));
  acl.resource_type =
      acl_part<ResourceType>(fields.path_of("resource"), fields.required_text("resource"));
  acl.resource_name = acl.resource_type == ResourceType::cluster
                          ? fields.text("name").value_or(std::string(auth::cluster_name))
                          : fields.required_text("name");
  acl.pattern_type = acl_part<auth::PatternType>(fields.path_of("pattern"),
                                                 fields.text("pattern").value_or("literal"));
  acl.host = fields.text("host").value_or("*");
  const bool is_wildcard =
      acl.resource_name == "*" && acl.pattern_type == auth::PatternType::literal;
  if (acl.resource_name.ends_with('*') && !is_wildcard)
    throw invalid_field(
        fields.path_of("name"),
        "has a '*' that would match only itself; use the pattern 'prefix' without it");
  if (const auto valid = auth::validate(acl); !valid) throw Failure(access_status(valid), path);
  return acl;
}

auth::AclFilter acl_filter_in(const NamedValues& query) {
  const auto part = [&query](const char* key, auto any) {
    return acl_part(key, find_value(query, key).value_or("any"), any);
  };
  auth::AclFilter filter;
  if (const auto given = find_value(query, "principal")) filter.principal = acl_principal(*given);
  filter.permission = part("permission", auth::Permission::any);
  filter.operation = part("operation", Operation::any);
  filter.resource_type = part("resource", ResourceType::any);
  filter.resource_name = find_value(query, "name");
  filter.pattern_type = part("pattern", auth::PatternType::any);
  filter.host = find_value(query, "host");
  return filter;
}

// Names have both spaces and plus signs, so the stored ACLs decide what a '+' in a query means.
class AclQuery {
 public:
  explicit AclQuery(const Exchange& exchange) : with_space_(acl_filter_in(exchange.query)) {
    if (exchange.query != exchange.query_with_plus)
      with_plus_ = acl_filter_in(exchange.query_with_plus);
  }

  auth::AclFilter filter(const auth::AccessControl& access) const {
    if (!with_plus_ || access.acls(*with_plus_).empty()) return with_space_;
    if (access.acls(with_space_).empty() || access.acls(with_space_) == access.acls(*with_plus_))
      return *with_plus_;
    throw Failure(400, "invalid_request",
                  "ACLs match both with '+' as a space and as itself; write %20 or %2B");
  }

 private:
  auth::AclFilter with_space_;
  std::optional<auth::AclFilter> with_plus_;
};

std::size_t count_new_acls(const auth::AccessControl& access, const std::vector<auth::Acl>& acls) {
  std::set<auth::Acl> missing(acls.begin(), acls.end());
  for (const auth::Acl& stored : access.acls()) missing.erase(stored);
  return missing.size();
}

// Elsewhere an empty parameter selects the default. Here a script's unset variable would then
// delete more than it should.
void require_narrow_deletion(const Exchange& exchange) {
  if (!exchange.parameter("principal") && !exchange.parameter("name"))
    throw invalid_field("principal", "or 'name' must select the ACLs to delete");
  const std::string_view target = exchange.request.target;
  if (std::ranges::count(target.substr(target.find('?')), '&') >= std::ssize(exchange.query))
    throw Failure(400, "invalid_request", "a parameter is empty; give it a value or leave it out");
}

}  // namespace

void list_acls(Exchange& exchange) {
  const auth::AccessControl& access = authorize_access(exchange, Operation::describe);
  respond_from(*exchange.context().worker, exchange, [&access, query = AclQuery(exchange)] {
    const std::vector<auth::Acl> acls = access.acls(query.filter(access));
    Json reply{{"acls", acls_json(acls)}, {"enforced", access.enforces_acls()}};
    for (const std::string& warning : auth::unmatchable_acl_warnings(acls))
      reply["warnings"].push_back(warning);
    return Response{200, to_line(reply)};
  });
}

void create_acls(Exchange& exchange) {
  auth::AccessControl& access = authorize_access(exchange, Operation::alter);
  const InputJson body = parse_input(exchange.request.body);
  const Fields fields(body);
  fields.allow_only({"acls"});
  const InputJson* const list = fields.find("acls");
  if (list == nullptr || !list->is_array() || list->empty() || list->size() > acls_per_request_max)
    throw invalid_field("acls", "must be an array of 1 to 1,000 ACLs");
  std::vector<auth::Acl> acls;
  for (const InputJson& item : *list)
    acls.push_back(acl_in(item, "acls[" + std::to_string(acls.size()) + "]"));
  change_access(exchange, [&access, acls = std::move(acls)](const auth::AuditedAdmin& audit) {
    const std::size_t created = count_new_acls(access, acls);
    const stream::Status status = access_status(access.add_acls(acls));
    for (const auth::Acl& acl : acls) audit.acl_created(acl, status);
    require_ok(status);
    std::set<std::string> warnings;
    for (const auth::Acl& acl : acls) warnings.insert(access.why_unenforced(acl));
    warnings.erase("");
    for (const std::string& warning : warnings) audit.warn(warning);
    return Response{
        201, to_line({{"acls", acls_json(acls)}, {"created", created}, {"warnings", warnings}})};
  });
}

void delete_acls(Exchange& exchange) {
  auth::AccessControl& access = authorize_access(exchange, Operation::alter);
  const AclQuery query(exchange);
  require_narrow_deletion(exchange);
  change_access(exchange, [&access, query](const auth::AuditedAdmin& audit) {
    const auth::AclFilter filter = query.filter(access);
    const auto removed = access.remove_acls(filter);
    const stream::Status status = access_status(removed);
    if (!removed) audit.acl_deletion_failed(filter, status);
    require_ok(status);
    for (const auth::Acl& acl : *removed) audit.acl_deleted(acl);
    Json reply{{"acls", acls_json(*removed)}};
    if (const std::string warning = access.why_unrevoked(filter, *removed); !warning.empty()) {
      audit.warn(warning);
      reply["warnings"].push_back(warning);
    }
    return Response{200, to_line(reply)};
  });
}

}  // namespace varve::inline v0::http
