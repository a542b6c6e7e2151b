// Producing, reading and tailing records.
#include <algorithm>
#include <span>

#include <fmt/compile.h>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "http/append.hpp"
#include "http/fields.hpp"
#include "http/handlers/handlers.hpp"
#include "http/record_body.hpp"
#include "http/truncation.hpp"
#include "json/json_writer.hpp"
#include "stream/admin/topic_replication.hpp"
#include "stream/node/settled_bounds.hpp"

namespace varve::inline v0::http {
namespace {

using Cursors = std::vector<EventStream::Cursor>;

constexpr std::string_view from_advice =
    "to go on, read without a cursor from an offset that the partition has, or with from=start or "
    "from=end";

// The parameter `from`.
struct From {
  enum class Kind : std::uint8_t { start, offset, before_end, time };
  Kind kind = Kind::start;
  std::int64_t value = 0;
};

From parse_from(const Exchange& exchange, const char* fallback) {
  const std::string given = find_value(exchange.query_with_plus, "from").value_or(fallback);
  if (given == "start") return {};
  if (given == "end") return {From::Kind::before_end, 0};
  if (const auto number = to_integer(given); number && *number != INT64_MIN)
    return {given.starts_with('-') ? From::Kind::before_end : From::Kind::offset,
            std::max(*number, -*number)};
  const std::string time = given.substr(given.starts_with('@') ? 1 : 0);
  std::optional<std::int64_t> milliseconds = to_integer(time);
  if (const auto parsed = json_form::parse_rfc3339(time))
    milliseconds = parsed->time_since_epoch().count();
  if (milliseconds) return {From::Kind::time, std::max<std::int64_t>(*milliseconds, 0)};
  throw invalid_field("from",
                      "must be start, end, an offset, -N, or @ and a time in milliseconds or "
                      "such as 2024-02-29T12:30:00Z");
}

stream::Isolation isolation_of(const Exchange& exchange) {
  const std::string given = exchange.parameter("isolation").value_or("read_committed");
  if (given == "read_committed") return stream::Isolation::read_committed;
  if (given == "read_uncommitted") return stream::Isolation::read_uncommitted;
  throw invalid_field("isolation", "must be read_committed or read_uncommitted");
}

bool follows(const Exchange& exchange) {
  const std::string given = exchange.parameter("follow").value_or("true");
  if (given != "true" && given != "false") throw invalid_field("follow", "must be true or false");
  return given == "true";
}

void format_truncated(std::string& out, const RecordView& view, std::int32_t partition,
                      std::size_t bytes_max) {
  std::vector<Header> headers;
  for (const Header one : view.headers) headers.push_back(one);
  Record record{view.key, view.value, headers};
  record.timestamp = view.timestamp;
  const auto offset = static_cast<std::int64_t>(view.offset.value);
  write_truncated(out, {partition, offset, view.epoch.value}, record, bytes_max);
}

stream::TopicPartition partition_in_path(const Exchange& exchange,
                                         const stream::TopicMetadata& topic) {
  const auto number = to_integer(exchange.variable("partition"));
  if (!number) throw invalid_field("partition", "must be a whole number");
  return {topic.name, existing_partition(topic, *number)};
}

// Moves cursors that are at the end back to the first record at or after `time`, if there is one.
void seek_time(Exchange& exchange, const std::string& topic, std::int64_t time, Cursors at_end,
               const std::function<void(Cursors)>& next) {
  const auto missing = std::make_shared<std::size_t>(at_end.size());
  const auto cursors = std::make_shared<Cursors>(std::move(at_end));
  for (EventStream::Cursor& cursor : *cursors) {
    const auto found = [&cursor, cursors, missing, next](const stream::OffsetResult& result) {
      require_ok(result.status);
      cursor.behind = result.offset >= 0 && result.offset < cursor.next;
      if (cursor.behind) cursor.next = result.offset;
      if (--*missing == 0) next(*cursors);
    };
    exchange.send(stream::ListOffset{{topic, cursor.partition}, time, isolation_of(exchange)},
                  found);
  }
}

// For a time, it is the end. An offset that an open transaction still hides is valid.
std::int64_t offset_in(const PartitionBounds& bounds, std::int64_t high_watermark, From from) {
  if (from.kind == From::Kind::start) return bounds.start;
  if (from.kind != From::Kind::offset) {
    const std::int64_t back = from.kind == From::Kind::before_end ? from.value : 0;
    return std::max(bounds.end - back, bounds.start);
  }
  if (from.value < bounds.start || from.value > high_watermark)
    throw outside_partition(from.value, bounds, "from", from_advice);
  return from.value;
}

// Finds where `from` is in each partition. An offset outside one is an error.
void locate(Exchange& exchange, std::vector<stream::TopicPartition> partitions, From from,
            std::function<void(Cursors)> next) {
  using Described = std::vector<stream::PartitionDescription>;
  const bool committed = isolation_of(exchange) == stream::Isolation::read_committed;
  const auto described = [&exchange, from, committed,
                          next = std::move(next)](const Described& all) {
    Cursors cursors;
    for (const stream::PartitionDescription& one : all) {
      require_ok(one.status);
      const std::int64_t end = committed ? one.last_stable_offset : one.high_watermark;
      const std::int64_t offset =
          offset_in({one.id.partition, one.log_start_offset, end}, one.high_watermark, from);
      cursors.push_back({one.id.partition, offset, offset < end, false, end});
    }
    if (from.kind != From::Kind::time) return next(std::move(cursors));
    seek_time(exchange, all.front().id.topic, from.value, std::move(cursors), next);
  };
  if (partitions.size() == 1) {
    if (auto settled = stream::settled_bounds(exchange.service(), partitions.front()))
      return described({*std::move(settled)});
  }
  exchange.send(stream::DescribePartitions{std::move(partitions), false}, described);
}

// An event's id is "PARTITION:NEXT_OFFSET" for each partition, separated by commas.
std::map<std::int64_t, std::int64_t> parse_event_id(const std::string& id) {
  std::map<std::int64_t, std::int64_t> offsets;
  if (id.empty()) return offsets;
  if (id.ends_with(ended_id_suffix))
    throw Failure(
        410, "stream_ended",
        "the next records of this stream no longer exist; start a new stream without Last-Event-ID",
        "Last-Event-ID");
  for (const std::string_view item : split_at(id, ',')) {
    const std::vector<std::string_view> parts = split_at(item, ':');
    const std::int64_t partition = to_integer(parts.front()).value_or(-1);
    const std::int64_t offset = to_integer(parts.back()).value_or(-1);
    if (parts.size() != 2 || partition < 0 || offset < 0)
      throw invalid_field("Last-Event-ID", "must be the id of an event, such as 0:42");
    offsets[partition] = offset;
  }
  return offsets;
}

std::optional<std::int64_t> topic_tag_for(const Exchange& exchange,
                                          const stream::TopicMetadata& topic,
                                          const std::map<std::int64_t, std::int64_t>& resumed) {
  if (const auto found = resumed.find(topic_tag_partition); found != resumed.end())
    return found->second;
  const bool is_event_source =
      exchange.request.header("accept").value_or("").find("text/event-stream") != std::string::npos;
  if (!is_event_source) return std::nullopt;
  return gateway::tag_of(topic);
}

// See first_epoch_partition.
std::int32_t epoch_in_id(const std::map<std::int64_t, std::int64_t>& id, std::int32_t partition) {
  const auto& [number, epoch] = *std::prev(id.upper_bound(first_epoch_partition + partition));
  if (number < first_epoch_partition || epoch > INT32_MAX) return stream::unknown_epoch;
  return static_cast<std::int32_t>(epoch - 1);
}

// Gives each position an epoch, so that the stream can be resumed safely before its first record.
void look_up_epochs(Exchange& exchange, EventStream::Setup given,
                    const std::function<void(EventStream::Setup)>& next) {
  if (!given.topic_tag || given.cursors.size() > exact_id_partitions_max)
    return next(std::move(given));
  const auto setup = std::make_shared<EventStream::Setup>(std::move(given));
  const auto missing = std::make_shared<std::size_t>(1);
  const auto count_down = [setup, missing, next] {
    if (--*missing == 0) next(std::move(*setup));
  };
  for (EventStream::Cursor& cursor : setup->cursors) {
    if (cursor.epoch != stream::unknown_epoch) continue;
    ++*missing;
    const auto found = [&cursor, count_down](const stream::OffsetResult& result) {
      cursor.epoch = result.leader_epoch;
      count_down();
    };
    exchange.send(
        stream::ListOffset{{setup->topic->name, cursor.partition}, stream::ListOffset::earliest},
        found);
  }
  count_down();
}

// A browser's EventSource drops events that its page does not listen for. Other clients may take
// an event of a new type for a record.
bool is_browser_event_source(const Request& request) {
  return request.header("accept") == "text/event-stream" &&
         request.header("cache-control") == "no-cache" &&
         request.header("user-agent").value_or("").starts_with("Mozilla/");
}

void describe_source(NamedValues& headers, const stream::TopicMetadata& topic, bool unverified) {
  headers.emplace_back("Varve-Topic-Id", stream::to_text(topic.id));
  if (unverified) headers.emplace_back("Varve-Resume", "unverified");
  headers.emplace_back("Access-Control-Expose-Headers", "Varve-Topic-Id, Varve-Resume");
}

void tail(Exchange& exchange, bool whole_topic) {
  exchange.request_kind = stream::CompletedRequest::Kind::consume;
  const stream::TopicPtr topic = exchange.find_topic(Operation::read, exchange.variable("topic"));
  const auto resumed = parse_event_id(exchange.request.header("last-event-id").value_or(""));
  const From from = parse_from(exchange, "end");
  const bool follow = follows(exchange);
  const auto located = [&exchange, topic, resumed, whole_topic, follow](Cursors cursors) {
    for (EventStream::Cursor& cursor : cursors) {
      const auto found = resumed.find(cursor.partition);
      if (found == resumed.end()) continue;
      cursor = {cursor.partition, found->second, follow || found->second != cursor.end};
      cursor.epoch = epoch_in_id(resumed, cursor.partition);
    }
    const bool unverified =
        !resumed.empty() && !resumed.contains(topic_tag_partition) && !exchange.topic_id;
    describe_source(exchange.response_headers, *topic, unverified);
    look_up_epochs(
        exchange,
        EventStream::Setup{exchange.caller.principal, topic, isolation_of(exchange), whole_topic,
                           std::move(cursors), topic_tag_for(exchange, *topic, resumed),
                           unverified && is_browser_event_source(exchange.request), follow},
        [&exchange](EventStream::Setup setup) {
          exchange.respond(std::make_shared<EventStream>(exchange.context(), std::move(setup)));
        });
  };
  std::vector<stream::TopicPartition> partitions;
  if (whole_topic) {
    partitions = stream::partitions_of(*topic);
  } else {
    partitions.push_back(partition_in_path(exchange, *topic));
  }
  // A partition that the id does not name was added since, and is read from its start.
  locate(exchange, std::move(partitions), resumed.empty() ? from : From(), located);
}

std::optional<gateway::ReadCursor> given_cursor(const Exchange& exchange,
                                                const stream::TopicMetadata& topic,
                                                std::int32_t partition) {
  const auto text = exchange.parameter("cursor");
  if (!text || text->empty()) return std::nullopt;
  const auto cursor = gateway::ReadCursor::parse(*text);
  if (!cursor || cursor->partition != partition)
    throw invalid_field("cursor", "must be the cursor of a page of this partition");
  if (!cursor->is_of(topic))
    throw Failure(410, "stream_ended", gateway::cursor_of_deleted_topic, "cursor");
  return cursor;
}

void send_page(Exchange& exchange, const stream::TopicMetadata& topic, std::int32_t partition,
               const Page& page) {
  // The fetch goes by the name.
  if (const auto now = exchange.catalog().topic(topic.name); now && now->id != topic.id)
    throw Failure(410, "stream_ended", gateway::cursor_of_deleted_topic);
  if (page.lost_from)
    throw loss_failure(page, partition, "read without the cursor, and with from=");
  // Retention may have overtaken the read.
  if (page.status.code == stream::Errc::offset_out_of_range)
    throw outside_partition(page.next_offset, {partition, page.start_offset, page.end_offset},
                            "from", from_advice);
  if (!page.status.ok()) throw read_failure(page.status);
  constexpr std::size_t envelope_bytes_max = 192;
  std::string body = R"({"records":[)";
  body.reserve(page.text.size() + envelope_bytes_max);
  append_elements(body, page);
  json_form::write_integer(body, R"(],"next_offset":)", page.next_offset);
  json_form::write_integer(body, R"(,"start_offset":)", page.start_offset);
  json_form::write_integer(body, R"(,"end_offset":)", page.end_offset);
  const gateway::ReadCursor cursor{partition, page.next_offset, gateway::tag_of(topic), page.epoch};
  body.append(R"(,"cursor":")").append(cursor.to_text()) += "\"}\n";
  exchange.respond(Response{200, std::move(body)});
}

// Writes in place, because appending each piece would cost more than storing the record.
void write_locations(std::string& out, std::span<const gateway::RecordAppend::Stored> all) {
  constexpr std::size_t location_bytes_max = 64;
  const std::size_t begin = out.size();
  out.resize(begin + location_bytes_max * all.size());
  char* end = &out[begin];
  for (const gateway::RecordAppend::Stored& one : all) {
    if (&one != all.data()) *end++ = ',';
    end = one.offset < 0 ? fmt::format_to(end, FMT_COMPILE("null"))
                         : fmt::format_to(end, FMT_COMPILE(R"({{"partition":{},"offset":{}}})"),
                                          one.partition, one.offset);
  }
  out.resize(static_cast<std::size_t>(end - out.data()));
}

// A storage failure can hit some batches only. The reply then says which records are stored.
void send_offsets(Exchange& exchange, const gateway::RecordAppend& append) {
  Response response{200, "{"};
  if (const auto failed = append.failure()) {
    const Failure failure(failed->status);
    response = {failure.status, to_line(failure.to_json())};
    response.body.replace(response.body.size() - 2, 2, ",");  // reopens the object
  }
  response.body += R"("records":[)";
  write_locations(response.body, append.stored());
  response.body += "]}\n";
  exchange.respond(std::move(response));
}

// Waking the worker, and being woken by it, takes longer than the work on a small body.
void work_on_body(Exchange& exchange, std::function<void()> work, std::function<void()> next) {
  constexpr std::size_t small_request_bytes = 16 << 10;
  if (exchange.request_bytes > small_request_bytes)
    return exchange.offload(*exchange.context().worker, std::move(work), std::move(next));
  work();
  next();
}

}  // namespace

void produce_records(Exchange& exchange) {
  exchange.request_kind = stream::CompletedRequest::Kind::produce;
  const std::string name = exchange.variable("topic");
  // A request that names a topic's id must not create another topic.
  const stream::TopicPtr existing = exchange.topic_id ? exchange.find_topic(Operation::write, name)
                                                      : exchange.catalog().topic(name);
  authorize_append(exchange, name);
  const auto append = std::make_shared<Append>();
  append->options.partition = exchange.number("partition", 0, INT32_MAX);
  append->options.ack = to_ack(exchange.parameter("ack"));
  append->options.turn = exchange.context().next_turn++;
  append->records = [body = std::move(exchange.request.body),
                     type = exchange.request.header("content-type").value_or("")](
                        const gateway::RecordAppend::Add& add) {
    read_record_body(body, type, add);
  };
  const auto send = [&exchange, append] {
    append->send(exchange, [&exchange, append] {
      append->require_accepted();
      send_offsets(exchange, *append->batches);
    });
  };
  const auto opened = [&exchange, append, send](const stream::TopicPtr& topic) {
    work_on_body(
        exchange, [&exchange, append, topic] { append->prepare(exchange.context(), topic); }, send);
  };
  if (existing) return opened(existing);
  // Validation comes first, so that a refused request creates no topic.
  work_on_body(
      exchange, [&exchange, append, name] { append->check_new_topic(exchange.context(), name); },
      [&exchange, name, opened] { open_topic(exchange, name, opened); });
}

void read_records(Exchange& exchange) {
  exchange.request_kind = stream::CompletedRequest::Kind::consume;
  const stream::TopicPtr topic = exchange.find_topic(Operation::read, exchange.variable("topic"));
  describe_source(exchange.response_headers, *topic, false);
  PageRequest request;
  request.from = partition_in_path(exchange, *topic);
  request.isolation = isolation_of(exchange);
  request.records_max =
      static_cast<std::size_t>(exchange.number("max", 1, INT32_MAX).value_or(100));
  request.end = exchange.number("until", 0, INT64_MAX).value_or(request.end);
  if (const auto limit = exchange.number("truncate", 0, INT32_MAX)) {
    request.format = [bytes_max = static_cast<std::size_t>(*limit)](
                         std::string& out, const RecordView& record, std::int32_t partition) {
      format_truncated(out, record, partition, bytes_max);
    };
  }
  const stream::TopicPartition from = request.from;
  auto located = [&exchange, topic, request = std::move(request)](const Cursors& cursors) mutable {
    request.offset = cursors.front().next;
    request.epoch = cursors.front().epoch;
    request.end = std::max(request.end, request.offset);
    auto send = [&exchange, topic, call = exchange.shared_from_this(),
                 partition = request.from.partition](const PagePtr& page) {
      call->step([&] { send_page(exchange, *topic, partition, *page); });
    };
    exchange.context().pages->read(std::move(request), std::move(send));
  };
  const From start = parse_from(exchange, "start");
  if (const auto cursor = given_cursor(exchange, *topic, from.partition))
    return located({{.partition = from.partition, .next = cursor->offset, .epoch = cursor->epoch}});
  locate(exchange, {from}, start, std::move(located));
}

void tail_partition(Exchange& exchange) { tail(exchange, false); }

void tail_topic(Exchange& exchange) { tail(exchange, true); }

}  // namespace varve::inline v0::http
