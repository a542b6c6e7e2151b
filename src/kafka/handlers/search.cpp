// VarveSearch.
#include <algorithm>
#include <utility>

#include "kafka/handlers/support.hpp"

namespace varve::inline v0::kafka {
namespace {

void set_search_reply(wire::VarveSearchResponse& response, stream::SearchReply reply) {
  using Data = wire::VarveSearchResponse::Data;
  const auto take = [](std::optional<std::string>& field) {
    return field ? std::optional(Data{{*std::move(field)}}) : std::nullopt;
  };
  set_status(response, std::move(reply.status));
  for (stream::SearchMatch& match : reply.matches) {
    response.matches.push_back(
        {match.partition, match.offset, match.timestamp, take(match.key), take(match.value)});
    for (auto& header : match.headers)
      response.matches.back().headers.push_back({{std::move(header.name)}, take(header.value)});
  }
  for (const stream::SearchGap& gap : reply.gaps)
    response.gaps.push_back({gap.partition, gap.begin, gap.end, std::string(gap.reason)});
  response.scanned_records = static_cast<std::int64_t>(reply.scanned_records);
  response.scanned_bytes = static_cast<std::int64_t>(reply.scanned_bytes);
  response.percent = static_cast<std::int8_t>(std::min(reply.progress, 1.0) * 100);
  response.cursor = std::move(reply.cursor);
}

}  // namespace

void handle(Call& call, wire::VarveSearchRequest& request, wire::VarveSearchResponse& response) {
  response.error = authorize_topic(call, Operation::read, request.topic);
  if (response.error != Code::none) return;
  if (call.records_bytes_max == 0) {
    response.cursor = request.cursor;
    return;
  }
  const MemoryPool& memory = *call.context().response_memory;
  if (memory.exhausted()) {
    return set_status(
        response, {Code::policy_violation, "kafka.response_memory_bytes is used up; retry later"});
  }
  stream::SearchRequest search{
      {request.topic, std::move(request.text.data), request.in_key, request.in_value,
       request.in_headers, request.ignore_case, std::move(request.partitions), request.from_ms,
       request.until_ms, to_isolation(request.isolation), request.newest_first},
      request.cursor,
      request.matches_max};
  search.match_bytes_max = memory.fair_share(search.match_bytes_max);
  search.scan_bytes_max =
      std::min(search.scan_bytes_max, static_cast<std::size_t>(call.records_bytes_max));
  const auth::Principal& client = call.session().principal;
  call.context().searcher->search(
      client.name + '@' + client.host, std::move(search),
      call.then<stream::SearchReply>([&call, &response](stream::SearchReply reply) {
        call.outcome.scanned_bytes = reply.scanned_bytes;
        set_search_reply(response, std::move(reply));
      }));
}

}  // namespace varve::inline v0::kafka
