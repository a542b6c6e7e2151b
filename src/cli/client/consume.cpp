#include "consume.hpp"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <set>
#include <thread>

#include <fmt/format.h>

#include "client.hpp"
#include "common/missing_offsets.hpp"
#include "damage.hpp"
#include "held_back.hpp"
#include "loss_watch.hpp"
#include "offset_queries.hpp"
#include "positions.hpp"
#include "report.hpp"
#include "topic_watch.hpp"

namespace varve::cli {
namespace {

using KafkaMessage = Owned<rd_kafka_message_t, rd_kafka_message_destroy>;
using ConsumeClock = std::chrono::steady_clock;

// How long a partition may deliver nothing before its leader is asked for the reason.
constexpr std::chrono::seconds stall_time{2};
// Between two questions about a partition that an open transaction may block.
constexpr std::chrono::seconds held_back_interval{5};
// Less than librdkafka's pause after a failed fetch, so that a topic's new ID is seen before its
// new records.
constexpr std::chrono::milliseconds topic_check_interval{100};
// librdkafka's work for each topic grows with the number of topics that its client has ever used. A
// read that ends by itself takes a new client after this many.
constexpr std::size_t topics_per_client_max = 256;
// librdkafka stops fetching when its queue reaches either of these, which are its defaults.
constexpr std::size_t full_queue_messages = 100'000;
constexpr std::size_t full_queue_bytes = 65'536'000;

bool is_missing_topic(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION || code == RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC ||
         code == RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART;
}

// For a command that a message shows in single quotes.
std::string shell_word(std::string_view name) {
  const auto is_plain = [](unsigned char c) {
    return std::isalnum(c) != 0 ||
           std::string_view("._-:/@").find(static_cast<char>(c)) != std::string_view::npos;
  };
  if (std::ranges::all_of(name, is_plain)) return std::string(name);
  std::string word = "\"";
  for (const char c : name) {
    if (c == '"' || c == '\\' || c == '$' || c == '`') word += '\\';
    word += c == '!' ? std::string(R"("\!")") : std::string(1, c);
  }
  return word + '"';
}

class TopicReader {
 public:
  explicit TopicReader(const ConsumeRequest& request) : request_(request) {}

  Exit run(const Connection& connection);

 private:
  struct Position {
    std::optional<std::int64_t> next{};  // without a commit, unknown until the first record
    bool at_end = false;
    std::optional<ConsumeClock::time_point> idle_since{};  // the first check after its last record
    std::string obstacle{};
    // While it waits at its end although later offsets exist: when to ask the broker for the reason.
    std::optional<ConsumeClock::time_point> ask_at{};
  };

  bool waits() const { return request_.follow && !request_.until; }
  bool in_group() const { return !request_.group.empty(); }
  bool finished() const;
  Result<void> connect(const Connection& connection);
  Result<void> start();
  Result<void> start_partitions(const PartitionOffsets& from);
  Result<void> start_next_topics();
  Result<void> subscribe();
  Result<void> read_all(const Connection& connection);
  Result<void> read_until_change(const StopSignals& stop);
  void resume_fetching();
  void check_topics();
  Result<void> check_losses(std::set<TopicPartition>& refetched);
  Result<void> reopen(const Connection& connection);
  Result<void> handle(const rd_kafka_message_t& message);
  void print(const TopicPartition& id, std::int64_t offset, const Record& record);
  Result<void> between_records(bool idle);
  PartitionOffsets stalled_partitions();
  void check_stalled();
  void check_held_back();
  void stop_reading(const TopicPartition& id);
  std::string way_to(const TopicPartition& id, std::int64_t offset) const;
  Result<void> stop_at_missing(const TopicPartition& id, std::int64_t offset);
  Result<void> stop_at_loss(const TopicPartition& id, const std::string& what, std::int64_t resume);
  void on_rebalance(rd_kafka_topic_partition_list_t* assigned);
  Result<void> commit();
  void close();

  const ConsumeRequest& request_;
  Output output_;
  RecordPrinter printer_{request_.output, output_};
  std::vector<Header> headers_;
  PartitionOffsets first_partitions_;          // those that existed at the start
  PartitionOffsets until_;                     // partitions that are absent have no limit
  std::map<TopicPartition, Position> active_;  // assigned, and not yet read to their limit
  std::optional<TimeRangePlan> time_range_;
  bool assigned_ = false;
  PartitionOffsets uncommitted_;  // after what was given to output_
  ConsumeClock::time_point last_event_;
  ConsumeClock::time_point next_refresh_;
  ConsumeClock::time_point next_stall_check_;
  bool warned_disconnected_ = false;
  bool met_loss_ = false;
  Result<void> positioned_;  // whether the last rebalance has found the group's offsets
  std::vector<std::string> names_;
  std::optional<TopicWatch> watch_;
  LossWatch losses_;
  bool has_new_epochs_ = true;  // `losses_` has yet to see those of `watch_`
  bool must_reopen_ = false;
  bool reopened_ = false;
  PartitionOffsets resume_;     // without a group: where to continue after reopen()
  PartitionOffsets unstarted_;  // left for later clients
  std::unique_ptr<Client> client_;
  // Without a group, librdkafka's simple consumer is used: it needs no group ID or group ACL.
  KafkaQueue queue_;
  std::map<std::string, KafkaTopic> topics_;
  std::set<TopicPartition> started_;
};

Result<void> TopicReader::connect(const Connection& connection) {
  Client::Settings settings{.type = RD_KAFKA_CONSUMER};
  settings.properties = {
      {"enable.auto.commit", "false"},
      {"enable.auto.offset.store", "false"},
      {"enable.partition.eof", "true"},
      {"check.crcs", "true"},
      {"auto.offset.reset", "error"},
      {"fetch.wait.max.ms", request_.follow ? "500" : "20"},
      {"receive.message.max.bytes", std::to_string(INT32_MAX)},
      {"isolation.level", request_.uncommitted ? "read_uncommitted" : "read_committed"}};
  if (in_group()) {
    settings.properties.insert({{"group.id", request_.group},
                                {"session.timeout.ms", "10000"},
                                {"heartbeat.interval.ms", "1000"}});
    settings.on_rebalance = [this](auto* assigned) { on_rebalance(assigned); };
  }
  auto client = Client::connect(connection, std::move(settings));
  if (!client.has_value()) return client.error();
  client_ = *std::move(client);
  return {};
}

Result<void> TopicReader::start() {
  auto names = request_.topics.resolve(*client_, waits());
  if (!names) return names.error();
  names_ = *std::move(names);
  watch_.emplace(client_->connection(), names_,
                 request_.topics.regex && waits() ? *request_.topics.filter() : nullptr);
  watch_->check();
  if (request_.follow) {
    names_ = watch_->existing();
    if (names_.empty()) complain("warning: " + request_.topics.no_match().context());
  }
  const auto partitions = client_->partitions(names_, request_.partition);
  if (!partitions) return partitions.error();
  first_partitions_ = *partitions;
  if (!request_.follow && !in_group()) printer_.keep_order_of_keys(*partitions);
  const Result<PartitionRanges> ranges = ranges_of(*client_, *partitions);
  if (!ranges) return ranges.error();
  if (!request_.follow) until_ = ranges->end;
  if (request_.until && !std::holds_alternative<Timestamp>(*request_.until)) {
    const Result<PartitionOffsets> until = resolve_place(*client_, *ranges, *request_.until);
    if (!until) return until.error();
    for (const auto& [id, offset] : *until)
      until_[id] = request_.follow ? offset : std::min(offset, until_[id]);
  }
  if (!in_group()) {
    const auto from = resolve_place_within(*client_, *ranges, request_.from, "--from");
    if (!from) return from.error();
    const auto* from_time = std::get_if<Timestamp>(&request_.from);
    const auto* until_time = request_.until ? std::get_if<Timestamp>(&*request_.until) : nullptr;
    if (from_time != nullptr && until_time != nullptr && !request_.follow)
      time_range_.emplace(*client_, *from, *from_time, *until_time);
    queue_.reset(rd_kafka_queue_new(client_->handle()));
    assigned_ = true;
    if (request_.follow) {
      losses_.begin_at(client_->connection(), *from);
      return start_partitions(*from);
    }
    unstarted_ = *from;
    return start_next_topics();
  }
  return subscribe();
}

Result<void> TopicReader::subscribe() {
  PartitionOffsets topics;
  for (const std::string& topic : names_) topics[{topic, -1}] = 0;
  rd_kafka_poll_set_consumer(client_->handle());
  if (topics.empty()) return {};
  const auto code = rd_kafka_subscribe(client_->handle(), to_kafka(topics).get());
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return kafka_error("cannot join the group", code);
  return {};
}

Result<void> TopicReader::start_partitions(const PartitionOffsets& from) {
  for (const auto& [id, offset] : from) {
    if (started_.contains(id) || (until_.contains(id) && offset >= until_.at(id))) continue;
    KafkaTopic& topic = topics_[id.topic];
    if (!topic) topic.reset(rd_kafka_topic_new(client_->handle(), id.topic.c_str(), nullptr));
    if (rd_kafka_consume_start_queue(topic.get(), id.partition, offset, queue_.get()) != 0)
      return kafka_error("cannot read topic " + id.topic, rd_kafka_last_error());
    started_.insert(id);
    active_[id] = {offset};
  }
  return {};
}

Result<void> TopicReader::start_next_topics() {
  for (; !unstarted_.empty(); unstarted_.erase(unstarted_.begin())) {
    const auto& next = *unstarted_.begin();
    if (topics_.size() >= topics_per_client_max && !topics_.contains(next.first.topic)) break;
    VARVE_CLI_TRY(start_partitions({next}));
  }
  return {};
}

// auto.offset.reset would also apply where a committed offset is gone, so each partition gets its
// start here.
void TopicReader::on_rebalance(rd_kafka_topic_partition_list_t* assigned) {
  if (const Result<void> committed = commit(); !committed)
    complain("warning: " + committed.error().context());
  uncommitted_.clear();
  active_.clear();
  losses_.forget_positions();
  assigned_ = assigned != nullptr;
  last_event_ = ConsumeClock::now();
  if (assigned == nullptr) return;
  const auto code = assigned->cnt == 0
                        ? RD_KAFKA_RESP_ERR_NO_ERROR
                        : rd_kafka_committed(client_->handle(), assigned, client_->timeout_ms());
  constexpr std::string_view what = "cannot read the offsets of the group";
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
    positioned_ = client_->failure(what, code);
  else if (const auto offsets = from_kafka(assigned, what); !offsets)
    positioned_ = offsets.error();
  const bool from_end = std::holds_alternative<End>(request_.from) && !reopened_;
  for (auto& one : span_of(assigned->elems, assigned->cnt)) {
    const TopicPartition id{one.topic, one.partition};
    Position& position = active_[id];
    if (one.offset >= 0)
      position.next = one.offset;
    else  // all records of a partition that was added since the start are new
      one.offset = from_end && first_partitions_.contains(id) ? RD_KAFKA_OFFSET_END
                                                              : RD_KAFKA_OFFSET_BEGINNING;
  }
}

// Commits only what was written out, so a record may be printed twice but is never skipped.
Result<void> TopicReader::commit() {
  if (!output_.flush() || uncommitted_.empty()) return {};
  check_topics();  // an old topic's offsets would skip records of its successor
  if (uncommitted_.empty()) return {};
  const KafkaPartitions list = to_kafka(uncommitted_);
  const KafkaQueue reply(rd_kafka_queue_new(client_->handle()));
  // A synchronous commit would wait for an unreachable broker without a limit.
  auto code = rd_kafka_commit_queue(client_->handle(), list.get(), reply.get(), nullptr, nullptr);
  if (code == RD_KAFKA_RESP_ERR_NO_ERROR) {
    const KafkaEvent event(rd_kafka_queue_poll(reply.get(), client_->timeout_ms()));
    code = event ? rd_kafka_event_error(event.get()) : RD_KAFKA_RESP_ERR__TIMED_OUT;
  }
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR)
    return client_->failure("cannot commit offsets, so the group may read some records again",
                            code);
  uncommitted_.clear();
  return {};
}

void TopicReader::print(const TopicPartition& id, std::int64_t offset, const Record& record) {
  printer_.print(id.topic, id.partition, offset, record);
  losses_.note(id, offset, record);
}

Result<void> TopicReader::handle(const rd_kafka_message_t& message) {
  const bool at_end = message.err == RD_KAFKA_RESP_ERR__PARTITION_EOF;
  if (message.err == RD_KAFKA_RESP_ERR__MAX_POLL_EXCEEDED) return {};  // it joins again
  const bool failed = message.err != RD_KAFKA_RESP_ERR_NO_ERROR && !at_end;
  if (failed || watch_->is_due(topic_check_interval)) check_topics();
  if (waits() && is_missing_topic(message.err)) must_reopen_ = true;
  if (must_reopen_) return {};
  std::set<TopicPartition> refetched;
  VARVE_CLI_TRY(check_losses(refetched));
  const bool is_missing = message.err == RD_KAFKA_RESP_ERR__AUTO_OFFSET_RESET &&
                          message.rkt != nullptr && message.offset >= 0;
  if (failed && !is_missing)
    return kafka_error("cannot read", message.err, rd_kafka_message_errstr(&message));
  const TopicPartition id{rd_kafka_topic_name(message.rkt), message.partition};
  const auto position = active_.find(id);
  if (position == active_.end()) return {};
  if (is_missing) return stop_at_missing(id, message.offset);
  if (refetched.contains(id)) return {};
  warned_disconnected_ = false;
  const std::int64_t until = until_.contains(id) ? until_.at(id) : INT64_MAX;
  // At the end, this skips transaction markers, and makes --from end stick for a new group.
  std::int64_t next = message.offset;
  bool done = next >= until || (at_end && !request_.follow);
  if (time_range_ && !at_end && !done) {
    if (next < position->second.next) return {};  // fetched before a seek, or the seek has failed
    const Record record = record_of(message, headers_);
    if (record.timestamp && time_range_->contains(*record.timestamp)) print(id, next, record);
    next = time_range_->next(id, next + 1);
    if (next > message.offset + 1 && next < until)
      rd_kafka_seek(message.rkt, id.partition, next, 0);
  } else if (!at_end && !done) {
    const Record record = record_of(message, headers_);
    const auto* until_time = request_.until ? std::get_if<Timestamp>(&*request_.until) : nullptr;
    done = until_time != nullptr && record.timestamp >= *until_time;
    if (!done) print(id, next++, record);
  }
  if (in_group()) uncommitted_[id] = next;
  position->second = {next, at_end};
  if (done || next >= until) stop_reading(id);
  return {};
}

void TopicReader::stop_reading(const TopicPartition& id) {
  active_.erase(id);
  rd_kafka_pause_partitions(client_->handle(), to_kafka({{id, 0}}).get());
}

// What a user does who accepts that the partition continues at `offset`.
std::string TopicReader::way_to(const TopicPartition& id, std::int64_t offset) const {
  if (!in_group()) return fmt::format("use --partition {} --from {}", id.partition, offset);
  return fmt::format("run 'varve group reset {} --topic {} --partition {} --to {}'",
                     shell_word(request_.group), id.topic, id.partition, offset);
}

Result<void> TopicReader::stop_at_missing(const TopicPartition& id, std::int64_t offset) {
  const Result<PartitionRanges> ranges = ranges_of(*client_, {{id, 0}});
  if (!ranges) return ranges.error();
  const std::int64_t start = ranges->start.at(id);
  const std::int64_t end = std::max(start, ranges->end.at(id));
  stop_reading(id);
  if (request_.until && offset < start && until_.contains(id) && offset >= until_.at(id)) return {};
  return stop_at_loss(id, common::missing_offsets(offset, start, end),
                      std::clamp(offset, start, end));
}

// No repair brings these records back, so a command that waits for new ones ends too.
Result<void> TopicReader::stop_at_loss(const TopicPartition& id, const std::string& what,
                                       std::int64_t resume) {
  const std::string message =
      fmt::format("cannot read partition {} of topic '{}': {}; to go on, {}", id.partition,
                  id.topic, what, way_to(id, resume));
  output_.flush();
  if (request_.follow) return Error(Errc::corrupt, message);
  complain(message);
  met_loss_ = true;
  return {};
}

// After a new epoch has begun, what librdkafka has fetched ahead may be lost, so it fetches it again.
Result<void> TopicReader::check_losses(std::set<TopicPartition>& refetched) {
  if (!std::exchange(has_new_epochs_, false)) return {};
  for (const auto& [id, verdict] : losses_.check(client_->connection(), watch_->epochs())) {
    if (!active_.contains(id)) continue;
    if (const auto& first = verdict.lost_from) {
      uncommitted_.erase(id);
      stop_reading(id);
      VARVE_CLI_TRY(stop_at_loss(id, common::lost_offsets(*first, verdict.next), *first));
      continue;
    }
    const Owned<rd_kafka_error_t, rd_kafka_error_destroy> failed(
        rd_kafka_seek_partitions(client_->handle(), to_kafka({{id, verdict.next}}).get(), 0));
    if (!failed) refetched.insert(id);
  }
  return {};
}

// The partitions that have delivered nothing since the last call, with their next offsets.
PartitionOffsets TopicReader::stalled_partitions() {
  PartitionOffsets stalled;
  for (auto& [id, position] : active_) {
    if (!position.idle_since)
      position.idle_since = ConsumeClock::now();
    else if (!position.at_end && (position.next || !std::holds_alternative<End>(request_.from)))
      stalled[id] = position.next.value_or(0);
  }
  return stalled;
}

// Damage ends its partition, unless the command waits for new records and so also for a repair.
void TopicReader::check_stalled() {
  const std::chrono::milliseconds timeout = client_->connection().timeout;
  const PartitionOffsets stalled = stalled_partitions();
  for (const auto& [id, obstacle] : find_obstacles(client_->connection(), stalled)) {
    if (obstacle.is_download && !request_.follow) continue;  // a timeout will name it
    Position& position = active_.at(id);
    // Markers and aborted records may lie before the damage, but so may a slow download.
    const bool ahead = obstacle.is_damage && obstacle.begin > stalled.at(id);
    if (ahead && (ConsumeClock::now() - *position.idle_since < timeout / 3 ||
                  (until_.contains(id) && obstacle.begin >= until_.at(id))))
      continue;
    if (std::exchange(position.obstacle, obstacle.text) == obstacle.text) continue;
    const bool ends = obstacle.is_damage && !waits();
    std::string message =
        fmt::format("{}cannot read partition {} of topic '{}': {}",
                    ends ? "" : "warning: ", id.partition, id.topic, obstacle.text);
    if (ahead) message += fmt::format(", and reading stopped at offset {}", stalled.at(id));
    if (obstacle.is_damage)
      message +=
          "; the broker's log has the cause. To read on after them, " + way_to(id, obstacle.end);
    output_.flush();
    complain(message);
    met_loss_ = met_loss_ || ends;
    if (ends) stop_reading(id);
  }
  if (request_.follow && !request_.uncommitted) check_held_back();
  next_stall_check_ =
      ConsumeClock::now() + std::min<ConsumeClock::duration>(stall_time, timeout / 5);
}

// With --follow: asks about the partitions that wait at their end while later offsets exist, until
// the broker has named the reason.
void TopicReader::check_held_back() {
  const ConsumeClock::time_point now = ConsumeClock::now();
  PartitionOffsets waiting;
  for (auto& [id, position] : active_) {
    if (!position.at_end || !position.next) continue;
    std::int64_t start = 0;
    std::int64_t end = 0;
    rd_kafka_get_watermark_offsets(client_->handle(), id.topic.c_str(), id.partition, &start, &end);
    if (end <= *position.next) continue;
    // The first sight may be of a transaction that is about to commit.
    if (!position.ask_at) position.ask_at = now;
    if (now <= *position.ask_at) continue;
    position.ask_at = now + held_back_interval;
    waiting[id] = *position.next;
  }
  const auto warned = warn_of_open_transactions(client_->connection(), waiting, "--uncommitted");
  for (const auto& [id, offset] : waiting)
    if (warned.contains(id.topic)) active_.at(id).ask_at = ConsumeClock::time_point::max();
}

// Runs a few times a second.
Result<void> TopicReader::between_records(bool idle) {
  if (!in_group()) rd_kafka_poll(client_->handle(), 0);
  if (idle && !warned_disconnected_ && ConsumeClock::now() >= next_stall_check_) check_stalled();
  if (watch_->is_due(std::chrono::seconds(1))) check_topics();
  if (finished() || must_reopen_) return {};
  std::set<TopicPartition> refetched;
  VARVE_CLI_TRY(check_losses(refetched));
  const ConsumeClock::time_point now = ConsumeClock::now();
  if (!request_.follow) {
    // A rebalance waits for members that have died, up to their session timeout.
    const std::chrono::milliseconds limit(client_->timeout_ms() + (assigned_ ? 0 : 60'000));
    if (now - std::max(last_event_, client_->throttled_until()) > limit)
      return client_->failure(assigned_ ? "cannot read to the end" : "cannot join the group",
                              RD_KAFKA_RESP_ERR__TIMED_OUT, nullptr, stalled_partitions());
  } else if (client_->take_disconnected() && !std::exchange(warned_disconnected_, true)) {
    complain("warning: lost the connection to the broker; trying again until interrupted");
  }
  if (now < next_refresh_ || warned_disconnected_) return {};
  next_refresh_ = now + std::chrono::seconds(in_group() ? 1 : 5);
  if (const Result<void> committed = commit(); !committed)
    complain("warning: " + committed.error().context());
  if (in_group() || !request_.follow || request_.until) return {};
  Result<PartitionOffsets> partitions = client_->partitions(names_, request_.partition);
  if (!partitions) return {};  // reading reports what matters
  for (auto& entry : *partitions) entry.second = RD_KAFKA_OFFSET_BEGINNING;
  return start_partitions(*partitions);  // those that were added since the start
}

bool TopicReader::finished() const {
  // A member without partitions may get some at the next rebalance.
  return printer_.printed() == request_.max || printer_.has_failed() ||
         (assigned_ && active_.empty() && !waits());
}

void TopicReader::check_topics() {
  has_new_epochs_ = true;
  for (const auto& [name, change] : watch_->check()) {
    const auto in_topic = [&topic = name](const auto& entry) { return entry.first.topic == topic; };
    if (change != TopicWatch::Change::appeared) {
      std::erase_if(uncommitted_, in_topic);
      losses_.forget_topic(name);
    }
    const bool is_read = !waits() && assigned_ && std::ranges::none_of(active_, in_topic) &&
                         std::ranges::none_of(unstarted_, in_topic);
    if (is_read) continue;
    must_reopen_ = true;
    if (change == TopicWatch::Change::appeared) continue;
    output_.flush();
    if (change == TopicWatch::Change::deleted) {
      complain(fmt::format("warning: topic '{}' was deleted{}", name,
                           waits() ? "; waiting for a new one" : ""));
      continue;
    }
    std::erase_if(active_, in_topic);
    std::erase_if(resume_, in_topic);
    complain(fmt::format("warning: topic '{}' was re-created{}", name,
                         waits() ? "; reading it from its start" : ""));
  }
}

// Takes a new client, because the old one has the offsets and records of topics that are gone.
Result<void> TopicReader::reopen(const Connection& connection) {
  if (const Result<void> committed = commit(); !committed)
    complain("warning: " + committed.error().context());
  for (const auto& [id, position] : active_)
    if (position.next) resume_[id] = *position.next;
  close();
  check_topics();
  must_reopen_ = false;
  reopened_ = true;
  names_ = watch_->existing();
  VARVE_CLI_TRY(connect(connection));
  Result<PartitionOffsets> partitions = client_->partitions(names_, request_.partition);
  if (!partitions) return partitions.error();
  if (in_group()) return subscribe();
  for (auto& [id, offset] : *partitions)
    offset = resume_.contains(id) ? resume_.at(id) : RD_KAFKA_OFFSET_BEGINNING;
  queue_.reset(rd_kafka_queue_new(client_->handle()));
  return start_partitions(*partitions);
}

Result<void> TopicReader::read_all(const Connection& connection) {
  const StopSignals stop;
  VARVE_CLI_TRY(read_until_change(stop));
  while (!unstarted_.empty() && printer_.printed() != request_.max && !stop.requested() &&
         output_.open()) {
    close();
    VARVE_CLI_TRY(connect(connection));
    queue_.reset(rd_kafka_queue_new(client_->handle()));
    VARVE_CLI_TRY(start_next_topics());
    VARVE_CLI_TRY(read_until_change(stop));
  }
  for (int failures = 0; must_reopen_ && !stop.requested() && output_.open();) {
    if (!waits())
      return broker_error(
          "cannot read to the end, because the records are gone; run the command again");
    if (const Result<void> opened = reopen(connection); !opened) {
      // The first attempt may meet a node that has yet to learn of the change.
      if (++failures == 2) complain("warning: " + opened.error().context());
      must_reopen_ = true;
      std::this_thread::sleep_for(std::chrono::milliseconds(500));
      continue;
    }
    failures = 0;
    VARVE_CLI_TRY(read_until_change(stop));
  }
  return {};
}

// After a full queue, librdkafka looks for room only once a second, or when it has a request to send.
void TopicReader::resume_fetching() {
  PartitionOffsets unread;
  for (const auto& entry : active_) unread[entry.first] = RD_KAFKA_OFFSET_END;
  rd_kafka_offsets_for_times(client_->handle(), to_kafka(unread).get(), 1000);
}

Result<void> TopicReader::read_until_change(const StopSignals& stop) {
  last_event_ = ConsumeClock::now();
  next_refresh_ = last_event_ + std::chrono::seconds(1);
  const auto poll = [&](int timeout_ms) {
    return KafkaMessage(in_group() ? rd_kafka_consumer_poll(client_->handle(), timeout_ms)
                                   : rd_kafka_consume_queue(queue_.get(), timeout_ms));
  };
  std::size_t messages = 0;  // since the queue was empty
  std::size_t message_bytes = 0;
  for (std::uint64_t turn = 1; !finished() && !must_reopen_ && !stop.requested(); ++turn) {
    KafkaMessage message = poll(0);
    const bool idle = !message;
    if (idle) {
      // Time spent waiting for a slow reader of the output does not count against the broker.
      const ConsumeClock::time_point before = ConsumeClock::now();
      output_.flush();
      if (messages >= full_queue_messages || message_bytes >= full_queue_bytes) resume_fetching();
      messages = message_bytes = 0;
      last_event_ += ConsumeClock::now() - before;
    }
    if (idle && !finished()) message = poll(100);
    if (!positioned_) {
      if (!waits()) return positioned_;
      complain("warning: " + std::exchange(positioned_, {}).error().context());
      must_reopen_ = true;
    }
    if (message) {
      ++messages;
      message_bytes += message->len + message->key_len;
      VARVE_CLI_TRY(handle(*message));
      last_event_ = ConsumeClock::now();
    }
    if (!idle && turn % 256 != 0) continue;
    if (!output_.open()) break;
    VARVE_CLI_TRY(between_records(idle));
  }
  return {};
}

void TopicReader::close() {
  if (!client_) return;
  uncommitted_.clear();
  if (in_group()) rd_kafka_consumer_close(client_->handle());
  for (const TopicPartition& id : started_)
    rd_kafka_consume_stop(topics_.at(id.topic).get(), id.partition);
  started_.clear();
  active_.clear();
  queue_.reset();
  topics_.clear();
  client_.reset();
}

Exit TopicReader::run(const Connection& connection) {
  if (const Result<void> connected = connect(connection); !connected)
    return fail_request(connected.error());
  Result<void> done = start();
  if (done) done = read_all(connection);
  if (Result<void> printed = printer_.finish(); done) done = std::move(printed);
  output_.flush();
  const bool is_at_end =
      done && !request_.follow && finished() && printer_.printed() != request_.max;
  const Result<void> committed = commit();
  close();
  if (is_at_end && !request_.uncommitted) tell_of_early_stop(connection, until_, "--uncommitted");
  Exit exit = done ? Exit::ok : fail_request(done.error());
  if (met_loss_) exit = Exit::corrupt;
  if (!committed) exit = fail_request(committed.error());
  return output_.finish(exit);
}

}  // namespace

Exit consume_topics(const ConsumeRequest& request, const Connection& connection) {
  return TopicReader(request).run(connection);
}

}  // namespace varve::cli
