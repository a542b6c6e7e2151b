// varve search: has a broker scan a topic, and prints the records that match.
#include "kafka/wire/search.hpp"

#include <algorithm>
#include <chrono>
#include <set>
#include <thread>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "commands.hpp"
#include "record_printer.hpp"
#include "wire_client.hpp"

namespace varve::cli {
namespace {

using SearchResponse = wire::VarveSearchResponse;

struct SearchCommand {
  wire::VarveSearchRequest request{};
  std::set<std::string> parts{};
  std::uint64_t max = UINT64_MAX;
  bool uncommitted = false;
  bool stats = false;
  PrintOptions output{};
};

class TopicSearch {
 public:
  TopicSearch(const SearchCommand& command, Connection connection)
      : command_(command), request_(command.request), connection_(std::move(connection)) {
    request_.isolation = command.uncommitted ? 0 : 1;
    if (command.parts.empty()) return;
    request_.in_key = command.parts.contains("key");
    request_.in_value = command.parts.contains("value");
    request_.in_headers = command.parts.contains("headers");
  }

  Exit run();

 private:
  Result<void> search_all();
  Result<SearchResponse> ask_once();
  Result<SearchResponse> ask();
  void print(const SearchResponse::Match& match);
  void warn(const SearchResponse::Gap& gap);

  const SearchCommand& command_;
  wire::VarveSearchRequest request_;
  Connection connection_;
  std::unique_ptr<WireClient> client_;
  bool answered_ = false;
  const StopSignals stop_;
  Output output_;
  RecordPrinter printer_{command_.output, output_};
  std::int64_t scanned_records_ = 0;
  std::int64_t scanned_bytes_ = 0;
  bool met_damage_ = false;
};

Result<SearchResponse> TopicSearch::ask_once() {
  if (!client_) {
    auto connected = WireClient::connect(connection_);
    if (!connected.has_value()) return connected.error();
    client_ = *std::move(connected);
  }
  auto response = client_->call(request_, request_.newest_first ? 1 : 0);
  answered_ = answered_ || response.has_value();
  if (answered_) return response;
  return broker_error(response.error().context() + ". A search needs a varve broker");
}

Result<SearchResponse> TopicSearch::ask() {
  using Clock = std::chrono::steady_clock;
  Clock::time_point deadline = Clock::time_point::max();  // counts from the first failure
  for (std::size_t attempts = 1;; ++attempts) {
    auto response = ask_once();
    const bool may_pass = response ? stream::is_retriable(response->error) ||
                                         response->error == wire::Code::policy_violation ||
                                         response->error == wire::Code::broker_not_available
                                   : answered_ || attempts < connection_.brokers.size();
    if (!may_pass || stop_.requested() || Clock::now() >= deadline) return response;
    if (attempts == 1) deadline = Clock::now() + connection_.timeout;
    // Any node accepts the cursor, and this one may be busy or cut off from the leaders.
    auto& brokers = connection_.brokers;
    if (!response || brokers.size() > 1) client_.reset();
    std::rotate(brokers.begin(), brokers.begin() + 1, brokers.end());
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
}

void TopicSearch::print(const SearchResponse::Match& match) {
  const auto view = [](const std::optional<SearchResponse::Data>& field) {
    return field ? std::optional(bytes(field->content.data)) : std::nullopt;
  };
  std::vector<Header> headers;
  headers.reserve(match.headers.size());
  for (const auto& header : match.headers)
    headers.push_back({header.name.data, view(header.value)});
  Record record{view(match.key), view(match.value), headers};
  if (match.timestamp >= 0)
    record.timestamp = Timestamp(std::chrono::milliseconds(match.timestamp));
  printer_.print(request_.topic, match.partition, match.offset, record);
}

void TopicSearch::warn(const SearchResponse::Gap& gap) {
  std::string why = gap.reason;
  if (gap.reason == "deleted") why = "they were deleted during the search";
  if (gap.reason == "damaged") why = "they are damaged; the broker's log has the cause";
  if (gap.reason == "open_transaction") why = "a transaction is open; --uncommitted includes them";
  met_damage_ = met_damage_ || gap.reason == "damaged";
  complain(fmt::format("warning: offsets [{}, {}) of partition {} were not searched: {}", gap.begin,
                       gap.end, gap.partition, why));
}

Result<void> TopicSearch::search_all() {
  std::optional<ProgressLine> progress;
  while (printer_.printed() < command_.max && !stop_.requested() && output_.open()) {
    if (!progress) progress.emplace("percent searched");
    request_.matches_max = static_cast<std::int32_t>(std::min(
        command_.max - printer_.printed(), static_cast<std::uint64_t>(request_.matches_max)));
    const Result<SearchResponse> response = ask();
    if (stop_.requested()) break;
    if (!response) return response.error();
    VARVE_CLI_TRY(
        check_outcome(*response, fmt::format("cannot search topic '{}'", request_.topic)));
    if (response->percent >= 0) progress->update(static_cast<std::uint8_t>(response->percent));
    if (!response->gaps.empty() || (!response->matches.empty() && is_terminal(1))) progress.reset();
    for (const auto& match : response->matches) print(match);
    output_.flush();
    for (const auto& gap : response->gaps) warn(gap);
    scanned_records_ += response->scanned_records;
    scanned_bytes_ += response->scanned_bytes;
    const wire::NullableString& cursor = response->cursor;
    if (!cursor) break;
    request_.cursor = *cursor;
  }
  return {};
}

Exit TopicSearch::run() {
  const Result<void> searched = search_all();
  if (command_.stats) {
    complain(fmt::format("{} of {} records matched; {} bytes were read", printer_.printed(),
                         scanned_records_, scanned_bytes_));
  }
  if (stop_.requested()) stop_.die_of_it();  // so that no script takes the output for complete
  if (!searched) return output_.finish(fail_request(searched.error()));
  return output_.finish(met_damage_ ? Exit::corrupt : Exit::ok);
}

Result<std::int64_t> read_search_time(std::string_view given) {
  // The @ rules out that "-1M" is a count.
  const bool relative = normalized(given).starts_with('-');
  const Result<Place> place = read_place((relative ? "@" : "") + std::string(given));
  if (!place) return place.error();
  if (const auto* time = std::get_if<Timestamp>(&*place)) return time->time_since_epoch().count();
  return bad_value(given, "is not a time; write a Unix time with a leading @");
}

}  // namespace

void add_search_command(Command& varve) {
  Command& command =
      varve.add_command("search", "Print the records of a topic that contain a text");
  auto& search = command.state<SearchCommand>();
  wire::VarveSearchRequest& request = search.request;
  const Command::Setter add_part = [&search](const std::string& given) -> Result<void> {
    const std::string part = normalized(given);
    if (part != "key" && part != "value" && part != "headers")
      return bad_value(given, "is not key, value or headers");
    search.parts.insert(part);
    return {};
  };
  const Command::Setter add_partition = [&request](const std::string& given) -> Result<void> {
    const Result<std::uint64_t> index = parse_count(given, 0, INT32_MAX);
    if (!index) return index.error();
    request.partitions.push_back(static_cast<std::int32_t>(*index));
    return {};
  };
  command.argument("TOPIC", request.topic, "Name of the topic");
  command.argument("TEXT", request.text.data, "Text to find; without it, every record matches")
      .optional();
  command.flag("-i,--ignore-case", request.ignore_case, "Match upper and lower case alike");
  command.option("--in", "PART", add_part, "Look only in key, value or headers").repeatable();
  command.option("-p,--partition", "N", add_partition, "Search only this partition").repeatable();
  command.option("--from", "TIME", request.from_ms, read_search_time,
                 "Only records with this timestamp or a later one");
  command.option("--until", "TIME", request.until_ms, read_search_time,
                 "Only records with an earlier timestamp");
  command.flag("--newest-first", request.newest_first,
               "Begin with the newest records of all partitions");
  command.option("--max", "N", search.max, count_between(1, UINT64_MAX), "Stop after N matches");
  command.flag("--uncommitted", search.uncommitted,
               "Also search the records of open and aborted transactions");
  command.flag("--stats", search.stats, "At the end, say how much was searched");
  add_print_flags(command, search.output);
  command.footer(
      "The broker scans the records and sends only the matches. TEXT is not a pattern, and is also "
      "found where JSON has it with escapes. TIME is a time such as '2024-02-29 12:30 UTC' or "
      "'2h ago'.");
  on_connection(command, [&search](const Connection& connection) {
    return TopicSearch(search, connection).run();
  });
}

}  // namespace varve::cli
