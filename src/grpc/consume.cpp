// Consume, ConsumeStream and the offsets of groups.
#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "gateway/page_fetches.hpp"
#include "gateway/read_cursor.hpp"
#include "grpc/handlers.hpp"
#include "stream/format/records.hpp"
#include "varve/v1/broker.pb.h"

namespace varve::inline v0::grpc {
namespace {

constexpr std::int32_t page_records_max = 10'000;
constexpr std::int32_t page_bytes_max = 1 << 20;
constexpr std::int32_t small_page_bytes = 16 << 10;  // while response memory is used up
constexpr std::int32_t wait_ms_max = 60'000;
// An idle stream checks its ACLs this often.
constexpr std::chrono::seconds tail_wait{10};

std::int32_t limit_of(std::int32_t wanted, std::int32_t most, const char* field) {
  if (wanted < 0) throw invalid(field, "must not be negative");
  return wanted == 0 ? most : std::min(wanted, most);
}

// Returns about the size of the result.
std::size_t copy_record(const RecordView& record, v1::Record& into) {
  into.set_offset(static_cast<std::int64_t>(record.offset.value));
  into.set_timestamp_ms(record.timestamp.time_since_epoch().count());
  if (record.key) into.set_key(std::string(text(*record.key)));
  if (record.value) into.set_value(std::string(text(*record.value)));
  for (const Header& header : record.headers) {
    v1::Header& added = *into.add_headers();
    added.set_name(to_utf8(header.name));
    if (header.value) added.set_value(std::string(text(*header.value)));
  }
  return into.ByteSizeLong();
}

// Finds the first offset of a ConsumeRequest, and then sends one page or all of them.
class Reading : public std::enable_shared_from_this<Reading> {
 public:
  Reading(Call& call, bool follows)
      : call_(call),
        request_(call.request<v1::ConsumeRequest>()),
        topic_(call.find_topic(Operation::read, request_.topic())),
        partition_{request_.topic(), request_.partition()},
        isolation_(request_.read_uncommitted() ? stream::Isolation::read_uncommitted
                                               : stream::Isolation::read_committed),
        records_max_(limit_of(request_.max_records(), page_records_max, "max_records")),
        bytes_max_(limit_of(request_.max_bytes(), page_bytes_max, "max_bytes")),
        follows_(follows) {
    require_partition(*topic_, request_.partition());
    if (request_.offset() < 0) throw invalid("offset", "must not be negative");
    if (request_.timestamp_ms() < 0) throw invalid("timestamp_ms", "must not be negative");
    if (!v1::Edge_IsValid(request_.edge())) throw invalid("edge", "use EDGE_START or EDGE_END");
    if (request_.wait_ms() < 0 || request_.wait_ms() > wait_ms_max)
      throw invalid("wait_ms", fmt::format("must be from 0 to {}", wait_ms_max));
  }

  void start() {
    call_.first_topic = topic_->name;
    if (!request_.cursor().empty()) return resume();
    if (request_.group().empty()) return seek();
    call_.authorize(Operation::describe, ResourceType::group, request_.group(), "group");
    const auto found = [self = shared_from_this()](const stream::FetchOffsetsResult& result) {
      require_ok({result.error}, "group");
      const stream::CommittedOffset& committed = result.offsets.at(0);
      require_ok({committed.error}, "group");
      if (committed.offset < 0) return self->seek();
      self->at_committed_ = true;
      self->begin_at(committed.offset);
    };
    call_.send(
        stream::FetchOffsets{request_.group(), std::vector<stream::TopicPartition>{partition_}},
        found);
  }

 private:
  using Lookup = stream::ListOffset;

  void resume() {
    const auto cursor = gateway::ReadCursor::parse(request_.cursor());
    if (!cursor || cursor->partition != partition_.partition)
      throw invalid("cursor", "must be the cursor of a response from this partition");
    if (!cursor->is_of(*topic_))
      throw to_failure({stream::Errc::unknown_topic_id, gateway::cursor_of_deleted_topic},
                       "cursor");
    epoch_ = cursor->epoch;
    begin_at(cursor->offset);
  }

  void seek() {
    if (request_.has_offset()) return begin_at(request_.offset());
    if (!request_.has_timestamp_ms())
      return look_up(request_.edge() == v1::EDGE_END ? Lookup::latest : Lookup::earliest,
                     [this](std::int64_t offset) { begin_at(offset); });
    // The end comes first, or a record appended between the two lookups would be skipped.
    look_up(Lookup::latest, [this](std::int64_t end) {
      look_up(request_.timestamp_ms(),
              [this, end](std::int64_t offset) { begin_at(offset < 0 ? end : offset); });
    });
  }

  void look_up(std::int64_t time, const std::function<void(std::int64_t)>& next) {
    const auto found = [self = shared_from_this(), next](const stream::OffsetResult& result) {
      require_ok(result.status, "topic");
      self->epoch_ = result.leader_epoch;
      next(result.offset);
    };
    call_.send(stream::ListOffset{partition_, time, isolation_}, found);
  }

  void begin_at(std::int64_t offset) {
    offset_ = offset;
    begin_page(stream::Millis(follows_ ? 0 : request_.wait_ms()));
  }

  std::size_t page_bytes() const {
    const bool is_small = call_.context.short_of_memory();
    return static_cast<std::size_t>(is_small ? std::min(bytes_max_, small_page_bytes) : bytes_max_);
  }
  bool is_page_full() const {
    return page_size_ >= page_bytes() || page_.records_size() == records_max_;
  }

  void begin_page(stream::Millis wait) {
    fetches_ = gateway::PageFetches(page_bytes());
    page_size_ = 0;
    fetch(wait);
  }

  void fetch(stream::Millis wait) {
    const auto missing = static_cast<std::size_t>(records_max_ - page_.records_size());
    call_.fetch({.partitions = {{partition_, offset_, fetches_.next_bytes(missing)}},
                 .isolation = isolation_,
                 .wait = wait},
                epoch_, [self = shared_from_this()](stream::CheckedFetch checked) {
                  self->deliver(std::move(checked));
                });
  }

  void deliver(stream::CheckedFetch checked) {
    stream::FetchedPartition& fetched = checked.fetched;
    // Both may have changed during the wait.
    if (call_.find_topic(Operation::read, partition_.topic)->id != topic_->id)
      throw to_failure({stream::Errc::unknown_topic_id, "the topic was deleted"}, "topic");
    if (!fetches_.accept(fetched)) return send_page();
    if (fetched.status.code == stream::Errc::offset_out_of_range || fetched.status.damaged)
      refuse_position(fetched.status, checked.lost_from);
    require_ok(fetched.status, "topic");
    epoch_ = checked.epoch;
    const bool is_intact = add_records(std::move(fetched));
    if (is_intact && !is_page_full() && offset_ < page_.end_offset() && fetches_.may_continue())
      return fetch(stream::Millis(0));
    send_page();
  }

  // A committed offset takes precedence over the request's, so only a commit can move its reader.
  [[noreturn]] void refuse_position(stream::Status status, std::optional<std::int64_t> next) const {
    if (status.damaged) next = static_cast<std::int64_t>(status.damaged->end.value);
    const bool has_cursor = !request_.cursor().empty();
    status.message += fmt::format(
        "; to go on, {} {}{}", at_committed_ ? "call CommitOffsets with" : "read from",
        next ? fmt::format("offset {}", *next) : std::string("an offset that the partition has"),
        has_cursor ? ", without the cursor" : "");
    throw to_failure(status, at_committed_ ? "group" : has_cursor ? "cursor" : "offset");
  }

  void send_page() {
    page_.set_cursor(gateway::ReadCursor{partition_.partition, offset_, tag_, epoch_}.to_text());
    page_.set_next_offset(offset_);
    const v1::ConsumeResponse page = std::exchange(page_, {});
    // Records in an object store, or after aborted ones, take another fetch.
    const bool behind = page.records().empty() && offset_ < page.end_offset();
    if (!follows_ && behind && !std::exchange(has_retried_, true)) return begin_page(tail_wait);
    if (!follows_) return call_.reply(page);
    if (std::exchange(has_sent_, true) && page.records().empty()) return begin_page(tail_wait);
    call_.reply_part(page, [self = shared_from_this()] { self->begin_page(tail_wait); });
  }

  // False if damage ends the page.
  bool add_records(stream::FetchedPartition fetched) {
    page_.set_start_offset(fetched.log_start_offset);
    page_.set_end_offset(request_.read_uncommitted() ? fetched.high_watermark
                                                     : fetched.last_stable_offset);
    stream::FetchedRecords records(std::move(fetched), offset_);
    while (!is_page_full()) {
      const auto next = records.next();
      if (!next.has_value()) {
        // The records before the damage are delivered first.
        if (!page_.records().empty()) return false;
        throw to_failure(stream::to_status(next.error()), "");
      }
      offset_ = records.next_offset();
      const std::optional<RecordView>& record = *next;
      if (!record) break;
      page_size_ += copy_record(*record, *page_.add_records());
    }
    return true;
  }

  Call& call_;
  const v1::ConsumeRequest request_;
  const stream::TopicPtr topic_;
  const stream::TopicPartition partition_;
  const stream::Isolation isolation_;
  const std::int32_t records_max_;
  const std::int32_t bytes_max_;
  const bool follows_;
  const std::int64_t tag_ = gateway::tag_of(*topic_);
  std::int64_t offset_ = 0;
  std::int32_t epoch_ = stream::unknown_epoch;  // of `offset_`
  gateway::PageFetches fetches_{0};
  v1::ConsumeResponse page_;
  std::size_t page_size_ = 0;
  bool at_committed_ = false;  // it began at a group's offset
  bool has_sent_ = false;
  bool has_retried_ = false;
};

void authorize_group(const Call& call, Operation operation, const std::string& group) {
  call.authorize(operation, ResourceType::group, group, "group");
  if (group.empty()) throw invalid("group", "must not be empty");
}

stream::CommittedOffset checked_offset(const Call& call, const v1::GroupOffset& offset,
                                       const std::string& field) {
  const auto topic = call.find_topic(Operation::read, offset.topic(), field + ".topic");
  require_partition(*topic, offset.partition(), field + ".partition");
  if (offset.offset() < 0) throw invalid(field + ".offset", "must not be negative");
  const std::uint32_t limit = call.service().options().groups.offset_metadata_bytes_max;
  if (offset.metadata().size() > limit)
    throw invalid(field + ".metadata", fmt::format("must have at most {} bytes", limit));
  return {{offset.topic(), offset.partition()}, offset.offset(), -1, offset.metadata()};
}

}  // namespace

void consume(Call& call) { std::make_shared<Reading>(call, false)->start(); }

void consume_stream(Call& call) { std::make_shared<Reading>(call, true)->start(); }

void commit_offsets(Call& call) {
  const auto request = call.request<v1::CommitOffsetsRequest>();
  authorize_group(call, Operation::read, request.group());
  stream::CommitOffsets commit{.member = {.group = request.group()}};
  for (int index = 0; index < request.offsets_size(); ++index)
    commit.offsets.push_back(
        checked_offset(call, request.offsets(index), fmt::format("offsets[{}]", index)));
  const auto committed = [&call](const stream::ItemErrors& errors) {
    if (errors.error == stream::Errc::unknown_member_id)
      throw to_failure({errors.error, "the group has Kafka consumers; stop them first"}, "group");
    require_ok({errors.error}, "group");
    for (std::size_t index = 0; index < errors.items.size(); ++index)
      require_ok({errors.items[index]}, fmt::format("offsets[{}]", index));
    call.reply(v1::CommitOffsetsResponse());
  };
  call.send(std::move(commit), committed);
}

void fetch_offsets(Call& call) {
  const auto request = call.request<v1::FetchOffsetsRequest>();
  authorize_group(call, Operation::describe, request.group());
  const auto found = [&call](const stream::FetchOffsetsResult& result) {
    require_ok({result.error}, "group");
    v1::FetchOffsetsResponse response;
    for (const stream::CommittedOffset& offset : result.offsets) {
      if (offset.offset < 0 ||
          !call.caller.allows(Operation::describe, ResourceType::topic, offset.partition.topic))
        continue;
      v1::GroupOffset& added = *response.add_offsets();
      added.set_topic(offset.partition.topic);
      added.set_partition(offset.partition.partition);
      added.set_offset(offset.offset);
      added.set_metadata(to_utf8(offset.metadata));
    }
    call.reply(response);
  };
  call.send(stream::FetchOffsets{request.group()}, found);
}

}  // namespace varve::inline v0::grpc
