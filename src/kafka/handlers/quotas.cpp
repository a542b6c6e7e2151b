// Requests that administer client quotas.
#include <algorithm>
#include <bit>
#include <cmath>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "kafka/client_quotas.hpp"
#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

using QuotaFilter = wire::DescribeClientQuotasRequest;
using QuotaAlteration = wire::AlterClientQuotasRequest::Entry;
using QuotaAnswer = wire::AlterClientQuotasResponse::Entry;

stream::Status check_quota_filter(const QuotaFilter& filter) {
  Seen types;
  for (const auto& [type, match, name] : filter.components) {
    if (type != "user" && type != "client-id" && type != "ip")
      return {type.empty() ? Code::invalid_request : Code::unsupported_version,
              "the entity type must be user, client-id or ip"};
    if (!types.first(type)) return {Code::invalid_request, "an entity type is named twice"};
    if (type == "ip" && filter.components.size() > 1)
      return {Code::invalid_request, "ip cannot be combined with another entity type"};
    if (match < QuotaFilter::match_name || match > QuotaFilter::match_any)
      return {Code::invalid_request, "the match type must be 0, 1 or 2"};
    if (name.has_value() != (match == QuotaFilter::match_name))
      return {Code::invalid_request, "an exact match needs a name, and other matches take none"};
  }
  return {};
}

std::vector<wire::QuotaEntityPart> to_quota_parts(const QuotaEntity& entity) {
  std::vector<wire::QuotaEntityPart> parts;
  const auto add = [&](const char* type, const QuotaName& part) {
    if (part.form == QuotaName::Form::exact) parts.push_back({type, part.name});
    if (part.form == QuotaName::Form::fallback) parts.push_back({type});
  };
  add("user", entity.user);
  add("client-id", entity.client);
  return parts;
}

bool selects_quota(const QuotaFilter& filter, const std::vector<wire::QuotaEntityPart>& parts) {
  if (filter.strict && parts.size() != filter.components.size()) return false;
  return std::ranges::all_of(filter.components, [&](const QuotaFilter::Component& wanted) {
    const auto part = std::ranges::find(parts, wanted.type, &wire::QuotaEntityPart::type);
    return part != parts.end() &&
           (wanted.match == QuotaFilter::match_any || wanted.name == part->name);
  });
}

// What one entry of a request asks for. It applies as a whole or not at all.
struct QuotaChange {
  QuotaEntity entity{};
  std::map<QuotaKind, std::optional<double>> values{};  // nullopt removes
};

stream::Status parse_quota_entity(const QuotaAlteration& asked, QuotaEntity& entity) {
  constexpr std::size_t name_bytes_max = 1024;
  if (asked.entity.empty()) return {Code::invalid_request, "name a user, a client id or both"};
  for (const auto& [type, name] : asked.entity) {
    if (type != "user" && type != "client-id")
      return {Code::invalid_request, "quotas are supported for the types user and client-id only"};
    QuotaName& part = type == "user" ? entity.user : entity.client;
    if (part.form != QuotaName::Form::absent)
      return {Code::invalid_request, "an entity type is named twice"};
    if (name && (name->empty() || name->size() > name_bytes_max))
      return {Code::invalid_request, "an entity's name must have 1 to 1,024 bytes"};
    part = {name ? QuotaName::Form::exact : QuotaName::Form::fallback, name.value_or("")};
  }
  return {};
}

stream::Status parse_quota_change(const QuotaAlteration& asked, QuotaChange& change) {
  if (auto status = parse_quota_entity(asked, change.entity); !status.ok()) return status;
  for (const auto& [key, bits, removes] : asked.changes) {
    const auto kind = parse_quota_key(key);
    if (!kind && removes) continue;  // tools remove every key that they were not given
    if (!kind)
      return {
          Code::invalid_request,
          "the supported quotas are producer_byte_rate, consumer_byte_rate and request_percentage"};
    if (!change.values.try_emplace(*kind).second)
      return {Code::invalid_request, key + " is changed twice"};
    if (removes) continue;
    const auto value = std::bit_cast<double>(bits);
    if (!std::isfinite(value) || value <= 0)
      return {Code::invalid_request, key + " must be greater than 0"};
    if (kind != QuotaKind::request_time && (value != std::floor(value) || value > 0x1p63))
      return {Code::invalid_request, key + " must be a whole number that fits 64 bits"};
    change.values[*kind] = value;
  }
  return {};
}

// Checks the entries of one request against each other and against the limit.
class QuotaAdmission {
 public:
  explicit QuotaAdmission(const Context& context)
      : table_(context.quotas->table()), limit_(context.options.limits.quotas_max) {}

  stream::Status admit(const QuotaChange& change) {
    if (!seen_.insert(change.entity).second)
      return {Code::invalid_request, "the entity is named twice"};
    const auto sets = [](const auto& value) { return value.second.has_value(); };
    if (table_->entries().contains(change.entity) || std::ranges::none_of(change.values, sets) ||
        table_->entries().size() + ++added_ <= limit_)
      return {};
    return {Code::policy_violation,
            fmt::format("{} entities may have quotas; use a default or raise quotas_max", limit_)};
  }

 private:
  const std::shared_ptr<const QuotaTable> table_;
  const std::size_t limit_;
  std::set<QuotaEntity> seen_;
  std::size_t added_ = 0;
};

// The entity and its new values, for the audit log.
std::pair<std::string, std::string> quota_change_text(const QuotaChange& change) {
  std::vector<std::string> parts;
  for (const auto& [type, name] : to_quota_parts(change.entity))
    parts.push_back(name ? type + "=" + *name : "default-" + type);
  std::vector<std::string> values;
  for (const auto& [kind, value] : change.values) {
    const std::string_view key = quota_keys.at(static_cast<std::size_t>(kind));
    values.push_back(value ? fmt::format("{}={}", key, *value) : fmt::format("-{}", key));
  }
  return {fmt::format("{}", fmt::join(parts, " ")), fmt::format("{}", fmt::join(values, " "))};
}

// Stores many changes with few writes, none of which divides a change.
class QuotaWriter {
 public:
  explicit QuotaWriter(Call& call) : call_(call) {}

  void add(const QuotaChange& change, QuotaAnswer& answer) {
    constexpr std::size_t write_bytes_max = std::size_t{128} << 10;
    for (const auto& [kind, value] : change.values)
      bytes_ +=
          values_.emplace_back(QuotaTable::encode(change.entity, kind, value)).key.size() + 32;
    answers_.push_back(&answer);
    if (!change.values.empty()) texts_.push_back(quota_change_text(change));
    if (bytes_ >= write_bytes_max) flush();
  }

  void flush() {
    if (std::exchange(bytes_, 0) == 0) return;
    auto done = [answers = std::exchange(answers_, {})](const stream::Status& status) {
      for (QuotaAnswer* answer : answers) set_status(*answer, status);
    };
    auto stored = [audit = audit_of(call_), texts = std::exchange(texts_, {}),
                   reply =
                       call_.then<stream::Status>(std::move(done))](const stream::Status& status) {
      for (const auto& [entity, values] : texts) audit.quota_altered(entity, values, status);
      reply(status);
    };
    call_.catalog().write_values(std::string(QuotaTable::space), std::exchange(values_, {}),
                                 std::move(stored));
  }

 private:
  Call& call_;
  std::vector<stream::KeyValue> values_;
  std::vector<QuotaAnswer*> answers_;
  std::vector<std::pair<std::string, std::string>> texts_;
  std::size_t bytes_ = 0;
};

}  // namespace

void handle(Call& call, wire::DescribeClientQuotasRequest& request,
            wire::DescribeClientQuotasResponse& response) {
  response.error = call.authorize_cluster(Operation::describe_configs);
  if (response.error == Code::none) set_status(response, check_quota_filter(request));
  if (response.error != Code::none) return;
  auto& entries = response.entries.emplace();
  const auto table = call.context().quotas->table();
  for (const auto& [entity, values] : table->entries()) {
    auto parts = to_quota_parts(entity);
    if (!selects_quota(request, parts)) continue;
    entries.push_back({std::move(parts)});
    for (const auto& [kind, value] : values)
      entries.back().values.push_back({std::string(quota_keys.at(static_cast<std::size_t>(kind))),
                                       std::bit_cast<wire::Float64Bits>(value)});
  }
}

void handle(Call& call, wire::AlterClientQuotasRequest& request,
            wire::AlterClientQuotasResponse& response) {
  const stream::Status refused{call.authorize_cluster(Operation::alter_configs)};
  QuotaAdmission admission(call.context());
  QuotaWriter writer(call);
  response.entries.reserve(request.entries.size());
  for (QuotaAlteration& asked : request.entries) {
    QuotaAnswer& answer = response.entries.emplace_back();
    QuotaChange change;
    set_status(answer, refused.ok() ? parse_quota_change(asked, change) : refused);
    if (answer.error == Code::none) set_status(answer, admission.admit(change));
    if (answer.error == Code::none && !request.validate_only) writer.add(change, answer);
    answer.entity = std::move(asked.entity);
  }
  writer.flush();
}

}  // namespace varve::inline v0::kafka
