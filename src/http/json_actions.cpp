#include "http/json_actions.hpp"

#include <algorithm>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "gateway/read_cursor.hpp"
#include "http/append.hpp"
#include "http/message.hpp"
#include "json/json_writer.hpp"
#include "stream/admin/topic_replication.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::size_t reply_bytes = 512 << 10;

// Other clients may have stored anything in the header.
void write_metadata(std::string& out, const std::optional<Bytes>& stored,
                    json_form::JsonParser& parser) {
  if (stored) {
    if (const auto parsed = parser.parse(text(*stored))) return (*parsed)->write_compact(out);
  }
  json_form::write_data(out, stored);
}

void write_message(std::string& out, const RecordView& record, std::int32_t partition,
                   json_form::JsonParser& parser) {
  json_form::write_integer(out, R"({"partition":)", partition);
  json_form::write_integer(out, R"(,"offset":)", record.offset.value);
  json_form::write_integer(out, R"(,"timestamp":)", record.timestamp.time_since_epoch().count());
  out += R"(,"level":)";
  json_form::write_data(out, record.headers.find("level").value_or(Header{}).value);
  out += R"(,"message":)";
  json_form::write_data(out, record.value);
  out += R"(,"metadata":)";
  write_metadata(out, record.headers.find("metadata").value_or(Header{}).value, parser);
  out += '}';
}

// Collects the messages of a time range from the parts of each partition that can hold it, up to the
// end that the partition had when the request began.
class RangeScan : public std::enable_shared_from_this<RangeScan> {
 public:
  RangeScan(JsonCall& call, const ParsedFields& fields)
      : call_(call),
        start_(fields.integer("start_ts", 0, INT64_MAX).value_or(0)),
        end_(fields.integer("end_ts", start_, INT64_MAX).value_or(INT64_MAX)),
        left_(static_cast<std::size_t>(fields.integer("max", 1, INT32_MAX).value_or(1000))) {
    if (const auto given = fields.text("cursor")) {
      cursor_ = gateway::ReadCursor::parse(*given);
      if (!cursor_) throw bad_cursor();
    }
  }

  void start(const stream::TopicMetadata& topic) {
    if (cursor_ && !cursor_->is_of(topic))
      throw Failure(410, "stream_ended", gateway::cursor_of_deleted_topic, "cursor");
    tag_ = gateway::tag_of(topic);
    const auto described = [self = shared_from_this()](Partitions all) {
      self->partitions_ = std::move(all);
      self->cursor_ ? self->resume_at(*self->cursor_) : self->advance();
    };
    call_.send(stream::DescribePartitions{stream::partitions_of(topic), false}, described);
  }

 private:
  using Partitions = std::vector<stream::PartitionDescription>;

  static Failure bad_cursor() {
    return invalid_field("cursor", "must be the cursor of the previous reply");
  }

  void resume_at(const gateway::ReadCursor& cursor) {
    index_ = static_cast<std::size_t>(cursor.partition);
    offset_ = cursor.offset;
    has_position_ = true;
    if (index_ >= partitions_.size()) throw bad_cursor();
    require_ok(partitions_[index_].status);
    const auto found = [self = shared_from_this()](const stream::OffsetResult& epoch_end) {
      const stream::CheckedFetch checked = stream::check_position(self->offset_, epoch_end);
      if (checked.lost_from) {
        Failure failure(checked.fetched.status, "cursor");
        failure.advise(self->way_to(*checked.lost_from));
        throw Failure(std::move(failure));
      }
      require_ok(checked.fetched.status);
      self->check_position(self->partitions_[self->index_]);
      self->advance();
    };
    if (cursor.epoch == stream::unknown_epoch) return found({});
    call_.send(stream::EndOfEpoch{partitions_[index_].id, cursor.epoch}, found);
  }

  std::string cursor_at(std::int64_t offset, std::int32_t epoch = stream::unknown_epoch) const {
    const gateway::ReadCursor cursor{static_cast<std::int64_t>(index_), offset, tag_, epoch};
    return '"' + cursor.to_text() + '"';
  }

  // The scan jumps over offsets, so the epoch of its last page may have ended before the position.
  void finish_with_cursor() {
    const auto found = [self = shared_from_this()](const stream::OffsetResult& result) {
      self->finish(self->cursor_at(self->offset_, result.leader_epoch));
    };
    call_.send(stream::ListOffset{partitions_[index_].id, stream::ListOffset::earliest}, found);
  }

  std::string way_to(std::int64_t offset) const {
    return "to go on, send the cursor " + cursor_at(offset);
  }

  [[noreturn]] void refuse_position(std::int64_t start, std::int64_t end) const {
    throw outside_partition(offset_, {partitions_[index_].id.partition, start, end}, "cursor",
                            way_to(std::clamp(offset_, start, std::max(start, end))));
  }

  void check_position(const stream::PartitionDescription& partition) const {
    require_ok(partition.status);
    if (offset_ < partition.log_start_offset || offset_ > partition.high_watermark)
      refuse_position(partition.log_start_offset, partition.high_watermark);
  }

  void advance() {
    for (; index_ < partitions_.size() && start_ != end_; ++index_, offset_ = part_end_ = 0) {
      require_ok(partitions_[index_].status);
      if (offset_ < partitions_[index_].last_stable_offset)
        return offset_ < part_end_ ? read_page() : find_part();
      has_position_ = false;
    }
    finish("null");
  }

  void find_part() {
    const auto found = [self = shared_from_this()](const stream::TimeRangePart& part) {
      require_ok(part.status);
      if (self->has_position_ && part.begin > self->offset_) return self->check_and_enter(part);
      self->enter(part);
    };
    call_.send(stream::FindTimeRange{partitions_[index_].id, start_, end_, offset_}, found);
  }

  // The lookup passes over deleted records as it does over those outside the range.
  void check_and_enter(const stream::TimeRangePart& part) {
    const auto described = [self = shared_from_this(), part](const Partitions& one) {
      self->check_position(one.at(0));
      self->enter(part);
    };
    call_.send(stream::DescribePartitions{{partitions_[index_].id}, false}, described);
  }

  void enter(const stream::TimeRangePart& part) {
    offset_ = part.is_last && part.begin == part.end ? INT64_MAX : part.begin;
    part_end_ = part.end;
    advance();
  }

  void read_page() {
    if (left_ == 0 || line_.size() >= reply_bytes) return finish_with_cursor();
    PageRequest request{.from = partitions_[index_].id, .offset = offset_, .records_max = left_};
    request.end = part_end_;
    request.format = [from = start_, to = end_, parser = std::make_shared<json_form::JsonParser>()](
                         std::string& out, const RecordView& record, std::int32_t partition) {
      const std::int64_t time = record.timestamp.time_since_epoch().count();
      if (time >= from && time < to) write_message(out, record, partition, *parser);
    };
    const auto received = [self = shared_from_this()](const PagePtr& page) { self->add(*page); };
    call_.context().pages->read(std::move(request), call_.then<PagePtr>(received));
  }

  void add(const Page& page) {
    // The messages before a failure are delivered first, and the next request meets it again.
    if (!page.status.ok() && has_messages_) return finish_with_cursor();
    if (page.status.code == stream::Errc::offset_out_of_range)
      refuse_position(page.start_offset, page.end_offset);
    if (const auto& damaged = page.status.damaged) {
      Failure failure(page.status);
      failure.advise(way_to(static_cast<std::int64_t>(damaged->end.value)));
      throw Failure(std::move(failure));
    }
    require_ok(page.status);
    has_position_ = true;
    has_messages_ = has_messages_ || !page.entries.empty();
    call_.hold_memory(page.lease.bytes());
    append_elements(line_, page);
    left_ -= page.entries.size();
    if (page.next_offset <= offset_)
      throw Failure(503, "busy", "archived records are still being downloaded; retry later");
    offset_ = page.next_offset;
    advance();
  }

  void finish(const std::string& cursor) {
    call_.respond(200, std::move(line_) + R"(],"cursor":)" + cursor + "}\n");
  }

  JsonCall& call_;
  const std::int64_t start_;
  const std::int64_t end_;
  std::size_t left_;
  Partitions partitions_;
  std::size_t index_ = 0;
  std::int64_t offset_ = 0;
  std::int64_t part_end_ = 0;
  std::optional<gateway::ReadCursor> cursor_;  // of the request
  std::int64_t tag_ = 0;
  bool has_position_ = false;  // `offset_` continues an earlier page of this partition
  bool has_messages_ = false;
  std::string line_ = R"({"status":"ok","messages":[)";
};

// Renames the field of a refused record to the field of the write.
void with_message_fields(const std::function<void()>& check) {
  try {
    check();
  } catch (Failure& failure) {
    failure.field = failure.code == "invalid_timestamp" ? "timestamp"
                    : failure.code == "invalid_record"  ? "key"
                                                        : "message";
    throw;
  }
}

json_form::JsonRecord record_of_message(const ParsedFields& fields) {
  json_form::JsonRecord record;
  record.value = fields.required_text("message");
  record.key = fields.text("key");
  if (const auto number = fields.integer("timestamp", 0, INT64_MAX)) {
    const auto time = json_form::time_of_number(*number);
    if (!time) throw invalid_field("timestamp", time.error().context());
    record.timestamp = *time;
  }
  if (auto level = fields.text("level")) record.headers.push_back({"level", std::move(level)});
  if (const json_form::JsonValue* const given = fields.find("metadata")) {
    std::string metadata;
    given->write_compact(metadata);
    record.headers.push_back({"metadata", std::move(metadata)});
  }
  return record;
}

}  // namespace

JsonCall::JsonCall(Context& shared, auth::Principal who, std::uint32_t turn,
                   std::function<void()> wake)
    : Call(shared, std::move(who)), turn_(turn), wake_(std::move(wake)) {}

void JsonCall::parse(json_form::JsonParser& parser, std::string_view line,
                     const std::string& default_topic) {
  request_bytes = line.size() + 1;
  // A web page can make a browser post lines of JSON to any port.
  closes = line[0] >= 'A' && line[0] <= 'Z' && line.find(" HTTP/1.") != std::string_view::npos;
  if (closes) throw Failure(400, "invalid_json", "this port does not speak HTTP");
  spend_rate();
  hold_memory(line.size());
  request_ = &parse_input(parser, line);
  const ParsedFields fields(*request_);
  const std::string action = fields.required_text("action");
  for (const std::string_view known : {"write", "read", "login"})
    if (action == known) name = known;
  if (name != action || name == "unknown")
    throw invalid_field("action", "must be write, read or login");
  topic_name = fields.text("topic").value_or(default_topic);
  traceparent = fields.text("traceparent").value_or("");
  if (name == "write") request_kind = stream::CompletedRequest::Kind::produce;
  if (name == "read") request_kind = stream::CompletedRequest::Kind::consume;
  if (name == "write") topic_ = catalog().topic(topic_name);
  runs_alone = topic_ == nullptr;
}

void JsonCall::run() {
  const ParsedFields fields(*request_);
  if (name == "login") return log_in_with(fields);
  if (caller.needs_login())
    throw Failure(401, "unauthenticated",
                  R"(begin with {"action":"login","user":"...","password":"..."})");
  if (name == "write") return write(fields);
  read(fields);
}

void JsonCall::respond(unsigned status, std::string line) {
  if (is_finished()) return;
  reply = std::move(line);
  finish(status, reply.size());
  wake_();
}

void JsonCall::fail(const Failure& failure) {
  closes = closes || failure.status == 401;
  respond(failure.status, to_line({{"status", "error"}, {"error", failure.to_json()["error"]}}));
}

void JsonCall::log_in_with(const ParsedFields& fields) {
  fields.allow_only({"action", "user", "password"});
  if (!caller.needs_login())
    throw invalid_field("action", "cannot be login: this connection needs none");
  log_in(fields.required_text("user"), fields.required_text("password"), [this] {
    respond(200, to_line({{"status", "ok"}, {"principal", caller.principal.to_text()}}));
  });
}

void JsonCall::write(const ParsedFields& fields) {
  fields.allow_only({"action", "topic", "message", "level", "timestamp", "metadata", "key", "ack",
                     "traceparent"});
  record_ = record_of_message(fields);
  ack_ = to_ack(fields.text("ack"));
  if (!topic_) {
    authorize_append(*this, topic_name);
    return append_alone();
  }
  authorize(Operation::write, ResourceType::topic, topic_name);
  const auto key = record_.key ? std::optional(bytes(*record_.key)) : std::nullopt;
  partition_ = gateway::choose_partition(*topic_, key, turn_);
}

void JsonCall::append_all(std::vector<std::shared_ptr<JsonCall>> writes) {
  const auto target = [](const std::shared_ptr<JsonCall>& call) {
    return std::tie(call->partition_, call->topic_name);
  };
  if (!std::ranges::is_sorted(writes, {}, target)) std::ranges::stable_sort(writes, {}, target);
  for (auto begin = writes.begin(); begin != writes.end();) {
    const JsonCall& first = **begin;
    const auto end = std::find_if(begin, writes.end(), [&](const std::shared_ptr<JsonCall>& call) {
      return call->topic_ != first.topic_ || call->partition_ != first.partition_ ||
             call->ack_ != first.ack_;
    });
    const std::span<const std::shared_ptr<JsonCall>> batch(std::exchange(begin, end), end);
    if (append_as_batch(batch)) continue;
    for (const auto& call : batch) call->step([&] { call->append_alone(); });
  }
}

// Returns false, and sends nothing, if the topic would refuse the batch: one record is invalid, or
// all are too large together.
bool JsonCall::append_as_batch(std::span<const std::shared_ptr<JsonCall>> writes) {
  JsonCall& first = *writes.front();
  gateway::TopicRules& rules = *first.context().topic_rules;
  const auto batch = std::make_shared<gateway::RecordAppend>(
      first.topic_, gateway::AppendOptions{.partition = first.partition_, .ack = first.ack_});
  const auto source = [writes](const gateway::RecordAppend::Add& add) {
    std::vector<Header> headers;
    for (const auto& call : writes) add(call->record_.view(headers), std::nullopt);
  };
  if (!batch->encode(first.service(), rules, source).ok() || batch->check(first.service(), rules))
    return false;
  for (const auto& call : writes) call->record_ = {};
  batch->send(first,
              [batch, calls = std::vector(writes.begin(), writes.end())](const stream::Status&) {
                const std::optional<gateway::Refusal> failed = batch->failure();
                for (std::size_t index = 0; index < calls.size(); ++index) {
                  calls[index]->step([&] {
                    if (failed) throw Failure(failed->status);
                    calls[index]->acknowledge(batch->stored()[index]);
                  });
                }
                calls.front()->wake_();
              });
  return true;
}

void JsonCall::append_alone() {
  const auto append = std::make_shared<Append>();
  append->records = [record = std::move(record_)](const gateway::RecordAppend::Add& add) {
    std::vector<Header> headers;
    add(record.view(headers), std::nullopt);
  };
  append->options.ack = ack_;
  append->options.turn = turn_;
  with_message_fields([&] { append->check_new_topic(context(), topic_name); });
  open_topic(*this, topic_name, [this, append](const stream::TopicPtr& topic) {
    with_message_fields([&] { append->prepare(context(), topic); });
    append->send(*this, [this, append] {
      with_message_fields([&] { append->require_accepted(); });
      if (const auto failed = append->batches->failure()) throw Failure(failed->status);
      acknowledge(append->batches->stored().front());
      wake_();
    });
  });
}

// The caller wakes the connection, so that it takes its next lines after all replies of a batch.
void JsonCall::acknowledge(const gateway::RecordAppend::Stored& stored) {
  constexpr std::size_t usual_bytes = 96;
  reply.reserve(usual_bytes + topic_name.size());
  reply = R"({"status":"ok","topic":)";
  json_form::write_string(reply, topic_name);
  json_form::write_integer(reply, R"(,"partition":)", stored.partition);
  json_form::write_integer(reply, R"(,"offset":)", stored.offset);
  json_form::write_integer(reply, R"(,"timestamp":)", stored.timestamp);
  reply += "}\n";
  finish(200, reply.size());
}

void JsonCall::read(const ParsedFields& fields) {
  fields.allow_only({"action", "topic", "start_ts", "end_ts", "max", "cursor", "traceparent"});
  const auto scan = std::make_shared<RangeScan>(*this, fields);
  authorize(Operation::read, ResourceType::topic, topic_name);
  // The default topic does not exist until the first write.
  if (fields.find("topic") == nullptr && !service().catalog().topic(topic_name))
    return scan->start({});
  scan->start(*find_topic(Operation::read, topic_name));
}

}  // namespace varve::inline v0::http
