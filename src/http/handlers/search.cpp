// Searching a topic.
#include <utility>

#include <nlohmann/json.hpp>

#include "common/base64.hpp"
#include "http/fields.hpp"
#include "http/handlers/handlers.hpp"
#include "http/truncation.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::http {
namespace {

std::string search_text(const Fields& fields) {
  const InputJson* const given = fields.find("text");
  if (given == nullptr || !given->is_object()) return fields.text("text").value_or("");
  const Fields encoded(*given, "text");
  encoded.allow_only({"base64"});
  if (auto decoded = common::from_lenient_base64(encoded.required_text("base64")))
    return *std::move(decoded);
  throw invalid_field("text.base64", "is not valid base64");
}

std::optional<std::int64_t> search_time(const Fields& fields, const char* name) {
  const InputJson* const given = fields.find(name);
  if (given == nullptr || !given->is_string()) return fields.integer(name, INT64_MIN, INT64_MAX);
  if (const auto time = json_form::parse_rfc3339(given->get<std::string>()))
    return time->time_since_epoch().count();
  throw invalid_field(name,
                      "must be a number of milliseconds or a time such as 2024-02-29T12:30:00Z");
}

const InputJson* search_list(const Fields& fields, const char* name) {
  const InputJson* const given = fields.find(name);
  if (given == nullptr || (given->is_array() && !given->empty())) return given;
  throw invalid_field(name, "must be an array with at least one element");
}

bool search_flag(const Fields& fields, const char* name) {
  const InputJson* const given = fields.find(name);
  if (given != nullptr && !given->is_boolean()) throw invalid_field(name, "must be true or false");
  return given != nullptr && given->get<bool>();
}

struct ParsedSearch {
  stream::SearchRequest request{};
  std::size_t field_bytes_max = SIZE_MAX;
};

ParsedSearch parse_search(std::string_view body, const stream::TopicMetadata& topic) {
  const InputJson input = parse_input(body.empty() ? "{}" : body);
  const Fields fields(input);
  fields.allow_only({"text", "in", "ignore_case", "partitions", "from", "until", "isolation", "max",
                     "cursor", "newest_first", "oldest_first", "truncate"});
  stream::SearchQuery query{topic.name, search_text(fields)};
  if (const InputJson* const parts = search_list(fields, "in")) {
    query.in_key = query.in_value = query.in_headers = false;
    for (const InputJson& part : *parts) {
      if (part != "key" && part != "value" && part != "headers")
        throw invalid_field("in", "may contain key, value and headers");
      query.in_key = query.in_key || part == "key";
      query.in_value = query.in_value || part == "value";
      query.in_headers = query.in_headers || part == "headers";
    }
  }
  query.ignore_case = search_flag(fields, "ignore_case");
  query.newest_first = search_flag(fields, "newest_first");
  query.oldest_first = search_flag(fields, "oldest_first");
  const InputJson* const wanted = fields.find("text");
  query.unescape = wanted == nullptr || !wanted->is_object();  // base64 asks for these very bytes
  if (const InputJson* const partitions = search_list(fields, "partitions")) {
    for (const InputJson& one : *partitions) {
      if (!one.is_number_integer()) throw invalid_field("partitions", "must contain whole numbers");
      query.partitions.push_back(existing_partition(topic, one.get<std::int64_t>(), "partitions"));
    }
  }
  query.from_ms = search_time(fields, "from").value_or(query.from_ms);
  query.until_ms = search_time(fields, "until").value_or(query.until_ms);
  if (const auto level = fields.text("isolation"); level && *level != "read_committed") {
    if (*level != "read_uncommitted")
      throw invalid_field("isolation", "must be read_committed or read_uncommitted");
    query.isolation = stream::Isolation::read_uncommitted;
  }
  const std::int64_t max = fields.integer("max", 1, stream::search_matches_max).value_or(100);
  return {{std::move(query), fields.text("cursor").value_or(""), static_cast<std::int32_t>(max)},
          static_cast<std::size_t>(fields.integer("truncate", 0, INT32_MAX).value_or(INT32_MAX))};
}

void write_match(std::string& out, const stream::SearchMatch& match, std::size_t field_bytes_max) {
  const auto view = [](const std::optional<std::string>& field) {
    return field ? std::optional(bytes(*field)) : std::nullopt;
  };
  std::vector<Header> headers;
  headers.reserve(match.headers.size());
  for (const auto& header : match.headers) headers.push_back({header.name, view(header.value)});
  Record record{view(match.key), view(match.value), headers};
  record.timestamp = Timestamp(stream::Millis(match.timestamp));
  write_truncated(out, {match.partition, match.offset, match.epoch}, record, field_bytes_max);
}

std::string format_search_reply(const stream::SearchReply& reply, std::size_t field_bytes_max) {
  Json json = {{"gaps", Json::array()},
               {"scanned_records", reply.scanned_records},
               {"scanned_bytes", reply.scanned_bytes},
               {"progress", reply.progress},
               {"cursor", reply.cursor ? Json(*reply.cursor) : Json()}};
  for (const stream::SearchGap& gap : reply.gaps) {
    json["gaps"].push_back({{"partition", gap.partition},
                            {"begin", gap.begin},
                            {"end", gap.end},
                            {"reason", gap.reason}});
  }
  std::string body = R"({"records":[)";
  for (const stream::SearchMatch& match : reply.matches) {
    if (!body.ends_with('[')) body += ',';
    write_match(body, match, field_bytes_max);
  }
  body.append("],").append(to_line(json), 1);  // without its opening brace
  return body;
}

void run_search(Exchange& exchange, stream::SearchRequest request, std::size_t field_bytes_max) {
  struct Formatted {
    stream::Status status{};
    std::string body{};
  };
  const net::MemoryPool& memory = *exchange.context().response_memory;
  if (memory.exhausted())
    throw Failure(503, "busy", "http.response_memory_bytes is used up; retry later");
  request.match_bytes_max = memory.fair_share(request.match_bytes_max);
  const auto respond = exchange.then<Formatted>([&exchange](Formatted formatted) {
    if (formatted.status.code == stream::Errc::policy_violation)
      throw Failure(503, "busy", formatted.status.message);
    require_ok(formatted.status);
    exchange.respond(Response{200, std::move(formatted.body)});
  });
  // It runs on the searcher's thread, so it delays no other kind of request.
  const auto format = [respond, field_bytes_max](const stream::SearchReply& reply) {
    Formatted formatted{reply.status};
    if (!detail::guarded([&] { formatted.body = format_search_reply(reply, field_bytes_max); }))
      formatted.status = {stream::Errc::unknown_server_error, "out of memory"};
    respond(std::move(formatted));
  };
  const auth::Principal& client = exchange.caller.principal;
  exchange.context().searcher->search(client.name + '@' + client.host, std::move(request), format);
}

}  // namespace

void search_records(Exchange& exchange) {
  exchange.request_kind = stream::CompletedRequest::Kind::consume;
  // Status 404 would tell the client that the topic was deleted and its cursor is void.
  exchange.require_metadata();
  const stream::TopicPtr topic = exchange.find_topic(Operation::read, exchange.variable("topic"));
  const auto parsed = std::make_shared<ParsedSearch>();
  exchange.offload(
      *exchange.context().worker,
      [parsed, topic, body = std::move(exchange.request.body)] {
        *parsed = parse_search(body, *topic);
      },
      [&exchange, parsed] {
        run_search(exchange, std::move(parsed->request), parsed->field_bytes_max);
      });
}

}  // namespace varve::inline v0::http
