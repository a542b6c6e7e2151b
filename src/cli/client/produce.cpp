// varve produce: sends standard input to a topic, and prints where each record was stored.
#include <algorithm>
#include <array>
#include <cctype>
#include <chrono>
#include <deque>

#include <fmt/format.h>

#include "batch_sender.hpp"
#include "cli/common_flags.hpp"
#include "cli/record_input.hpp"
#include "client.hpp"
#include "commands.hpp"
#include "positions.hpp"
#include "report.hpp"
#include "varve/stream/partitioner.hpp"

namespace varve::cli {
namespace {

struct ProduceRequest {
  std::string topic{};
  InputFormat input{};
  std::optional<std::int32_t> partition{};
  Ack ack = Ack::disk;
  std::map<std::string, std::string> compression{};
  std::optional<std::string> key{};
  std::vector<JsonRecord::OwnedHeader> headers{};
  bool tombstones = false;
};

// kcat writes NAME=VALUE, and rpk NAME:VALUE. A name such as ce:type may have a colon too.
Result<void> add_header_flag(ProduceRequest& request, const std::string& text) {
  std::size_t split = text.find_first_of("=:");
  if (text.empty() || split == 0) return bad_value(text, "has no name; give NAME=VALUE");
  const auto name_end = std::ranges::find_if_not(text, [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '_' || c == '.' || c == '-' || c == ':';
  });
  const auto equals = static_cast<std::size_t>(name_end - text.begin());
  // At the end of the text, it may be the padding of base64.
  if (name_end != text.end() && *name_end == '=' &&
      text.find_first_not_of('=', equals) != std::string::npos)
    split = equals;
  request.headers.push_back({text.substr(0, split)});
  if (split != std::string::npos) request.headers.back().value = text.substr(split + 1);
  return {};
}

// The result borrows from all arguments.
Record with_record_flags(Record record, const ProduceRequest& request,
                         std::vector<Header>& headers) {
  if (!record.key && request.key) record.key = bytes(*request.key);
  if (request.tombstones && record.value && record.value->empty()) record.value.reset();
  headers.assign(record.headers.begin(), record.headers.end());
  for (const auto& [name, value] : request.headers)
    headers.push_back({name, value ? std::optional(bytes(*value)) : std::nullopt});
  record.headers = headers;
  return record;
}

Result<std::map<std::string, std::string>> parse_kafka_compression(std::string_view text) {
  const std::string word = normalized(text);
  const std::string codec = word.substr(0, word.find(':'));
  if (codec != "none" && codec != "zstd" && codec != "lz4" && codec != "snappy" && codec != "gzip")
    return bad_value(text, "is not zstd, lz4, snappy, gzip or none");
  std::map<std::string, std::string> properties{{"compression.codec", codec}};
  if (codec == word) return properties;
  const Result<std::uint64_t> level = parse_count(word.substr(codec.size() + 1), 0, 12);
  if (!level) return bad_value(text, "has no level from 0 to 12");
  properties["compression.level"] = std::to_string(*level);
  return properties;
}

class TopicWriter {
 public:
  explicit TopicWriter(const ProduceRequest& request) : request_(request), input_(request.input) {}

  Exit run(const Connection& connection);

 private:
  using Steady = std::chrono::steady_clock;

  // A record that was sent and whose line of output is not printed yet.
  struct Sent {
    std::uint64_t line = 0;
    Steady::time_point at{};
    std::optional<std::string> outcome{};
  };

  // A record that `sender_` has.
  struct Batched {
    Sent* sent = nullptr;
    std::int32_t partition = 0;
    std::int32_t index = 0;
  };

  Result<void> connect(const Connection& connection);
  Result<void> send_input(const StopSignals& stop);
  Result<void> send(const Record& given, const RecordSource& input);
  Result<void> add_to_batches(const Record& record, const RecordSource& input);
  void send_batches();
  void on_delivery(const rd_kafka_message_t& message);
  void print_delivered(int timeout_ms);
  void give_up() const;
  bool is_behind() const;
  Error error_in_line(std::uint64_t line, rd_kafka_resp_err_t code,
                      std::int32_t partition = -1) const;

  const ProduceRequest& request_;
  RecordInput input_;
  Output output_;
  std::vector<Header> headers_;
  std::deque<Sent> sent_;  // in input order; librdkafka holds pointers to the elements
  Steady::time_point progress_at_;
  std::optional<Error> failure_;
  std::uint64_t failures_ = 0;
  std::unique_ptr<Client> client_;
  KafkaTopic topic_;
  std::optional<BatchSender> sender_;  // for the timestamp 0
  std::vector<Batched> batched_;
  std::uint32_t partition_count_ = 0;  // without --partition
};

Result<void> TopicWriter::connect(const Connection& connection) {
  constexpr std::size_t largest = 1'000'000'000;  // that librdkafka accepts
  const std::size_t limit = request_.input.record_limit();
  Client::Settings settings{.properties = request_.compression};
  settings.properties.insert(
      {{"allow.auto.create.topics", "true"},
       {"partitioner", "murmur2_random"},  // as the Java client and varve::stream
       {"linger.ms", "2"},
       {"message.timeout.ms", "0"},  // see print_delivered()
       {"message.max.bytes", std::to_string(std::min(limit + 1'000'000, largest))},
       {"queue.buffering.max.kbytes", std::to_string(limit / 1024 + 32'768)}});
  if (request_.ack == Ack::os)
    settings.properties.insert({{"acks", "1"}, {"max.in.flight", "1"}});
  else
    settings.properties.insert({"enable.idempotence", "true"});
  settings.on_delivery = [this](const rd_kafka_message_t& message) { on_delivery(message); };
  auto client = Client::connect(connection, std::move(settings));
  if (!client.has_value()) return client.error();
  client_ = *std::move(client);
  topic_.reset(rd_kafka_topic_new(client_->handle(), request_.topic.c_str(), nullptr));
  const auto partitions = client_->partitions({request_.topic}, request_.partition);
  if (!partitions) return partitions.error();
  partition_count_ = static_cast<std::uint32_t>(partitions->size());
  sender_.emplace(client_->connection(), request_.topic, request_.ack);
  return {};
}

// After a fatal error, the code of a record says only that the producer has stopped.
Error TopicWriter::error_in_line(std::uint64_t line, rd_kafka_resp_err_t code,
                                 std::int32_t partition) const {
  std::array<char, 512> detail{};
  const rd_kafka_resp_err_t fatal =
      rd_kafka_fatal_error(client_->handle(), detail.data(), detail.size());
  return client_->failure(fmt::format("line {}", line),
                          fatal == RD_KAFKA_RESP_ERR_NO_ERROR ? code : fatal, detail.data(),
                          {{{request_.topic, partition}, INT64_MAX}});
}

// To keep the order, only one of librdkafka and `sender_` has unacknowledged records at a time.
Result<void> TopicWriter::add_to_batches(const Record& record, const RecordSource& input) {
  if (sender_->lacks_room_for(record)) send_batches();
  while (batched_.empty() && !sent_.empty() && !failure_)
    print_delivered(sent_.front().outcome ? 0 : 10);
  if (failure_) return {};
  if (!request_.partition && std::cmp_greater_equal(input.partition.value_or(0), partition_count_))
    return error_in_line(input.line, RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION);
  const std::uint64_t usual = record.key ? stream::partition_for_key(*record.key, partition_count_)
                                         : input.line / 1000 % partition_count_;
  const std::int32_t partition =
      request_.partition.value_or(input.partition.value_or(static_cast<std::int32_t>(usual)));
  batched_.push_back({&sent_.emplace_back(Sent{input.line, Steady::now()}), partition,
                      sender_->add(partition, record)});
  return {};
}

void TopicWriter::send_batches() {
  if (batched_.empty()) return;
  std::map<std::int32_t, std::int64_t> stored;
  const Result<void> sent = sender_->send(stored);
  for (const Batched& one : std::exchange(batched_, {})) {
    if (const auto first = stored.find(one.partition); first != stored.end()) {
      one.sent->outcome = fmt::format("{}\t{}", one.partition, first->second + one.index);
      continue;
    }
    one.sent->outcome = "-\t-";
    ++failures_;
    if (!failure_)
      failure_ = broker_error(fmt::format("line {}: {}", one.sent->line, sent.error().context()));
  }
  progress_at_ = Steady::now();
}

Result<void> TopicWriter::send(const Record& given, const RecordSource& input) {
  const Record record = with_record_flags(given, request_, headers_);
  const std::int64_t time = record.timestamp.value_or(Timestamp()).time_since_epoch().count();
  if (record.timestamp && time == 0) return add_to_batches(record, input);
  send_batches();
  if (failure_) return {};
  // An empty span may have a null pointer, which librdkafka takes for an absent field.
  const auto data = [](const std::optional<Bytes>& field) -> void* {
    static char empty = 0;
    if (!field) return nullptr;
    return field->empty() ? static_cast<void*>(&empty) : const_cast<std::byte*>(field->data());
  };
  const auto size = [](const std::optional<Bytes>& field) { return field ? field->size() : 0; };
  Owned<rd_kafka_headers_t, rd_kafka_headers_destroy> headers(
      rd_kafka_headers_new(record.headers.size()));
  for (const Header& header : record.headers)
    rd_kafka_header_add(headers.get(), header.name.data(), static_cast<ssize_t>(header.name.size()),
                        data(header.value), static_cast<ssize_t>(size(header.value)));
  const Steady::time_point now = Steady::now();
  if (sent_.empty()) progress_at_ = now;
  void* const slot = &sent_.emplace_back(Sent{input.line, now});
  for (;;) {
    // The RD_KAFKA_V_* macros use C casts and statement expressions.
    const rd_kafka_resp_err_t code = rd_kafka_producev(
        client_->handle(), RD_KAFKA_VTYPE_RKT, topic_.get(), RD_KAFKA_VTYPE_PARTITION,
        request_.partition.value_or(input.partition.value_or(-1)), RD_KAFKA_VTYPE_MSGFLAGS,
        RD_KAFKA_MSG_F_COPY, RD_KAFKA_VTYPE_KEY, data(record.key), size(record.key),
        RD_KAFKA_VTYPE_VALUE, data(record.value), size(record.value), RD_KAFKA_VTYPE_TIMESTAMP,
        time, RD_KAFKA_VTYPE_OPAQUE, slot, RD_KAFKA_VTYPE_HEADERS, headers.get(),
        RD_KAFKA_VTYPE_END);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) break;
    if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL) print_delivered(10);
    if (code == RD_KAFKA_RESP_ERR__QUEUE_FULL && !failure_) continue;
    sent_.pop_back();
    if (failure_) return {};
    return error_in_line(input.line, code);
  }
  static_cast<void>(headers.release());  // NOLINT(bugprone-unused-return-value): sent with it
  return {};
}

void TopicWriter::on_delivery(const rd_kafka_message_t& message) {
  Sent& sent = *static_cast<Sent*>(message._private);
  if (message.err == RD_KAFKA_RESP_ERR_NO_ERROR) {
    sent.outcome = fmt::format("{}\t{}", message.partition, message.offset);
    progress_at_ = Steady::now();
    return;
  }
  sent.outcome = "-\t-";
  ++failures_;
  const bool gave_up = message.err == RD_KAFKA_RESP_ERR__PURGE_QUEUE ||
                       message.err == RD_KAFKA_RESP_ERR__PURGE_INFLIGHT;
  if (!failure_)
    failure_ = error_in_line(sent.line, gave_up ? RD_KAFKA_RESP_ERR__MSG_TIMED_OUT : message.err,
                             message.partition);
}

// Fails the records that are not acknowledged yet.
void TopicWriter::give_up() const {
  rd_kafka_purge(client_->handle(), RD_KAFKA_PURGE_F_QUEUE | RD_KAFKA_PURGE_F_INFLIGHT);
}

// Whether input must wait for the oldest record. If its partition has stalled, the others then come
// to rest too, so that their progress does not hide the stall.
bool TopicWriter::is_behind() const {
  constexpr std::size_t unprinted_max = 500'000;
  return sent_.size() > unprinted_max ||
         (!sent_.empty() && Steady::now() - sent_.front().at > client_->connection().timeout / 4);
}

// A record may wait for any time while others are acknowledged.
void TopicWriter::print_delivered(int timeout_ms) {
  rd_kafka_poll(client_->handle(), timeout_ms);
  const Steady::duration idle = Steady::now() - std::max(progress_at_, client_->throttled_until());
  for (; !sent_.empty() && sent_.front().outcome; sent_.pop_front())
    output_.line(*sent_.front().outcome);
  if (!sent_.empty() && idle > client_->connection().timeout) give_up();
  if (!output_.flush() && !failure_ && !output_.error())
    failure_ = broker_error(
        "standard output was closed; to discard the offsets, redirect them to /dev/null");
}

Result<void> TopicWriter::send_input(const StopSignals& stop) {
  for (bool more = true; more && !failure_ && !output_.error();) {
    if (is_behind() && !stop.requested()) {
      print_delivered(10);
      continue;
    }
    const Result<RecordInput::State> state = input_.fill(stop, sent_.empty() ? 1000 : 2);
    if (!state) return broker_error(state.error().message());
    more = *state == RecordInput::State::open;
    while (!failure_) {
      Record record;
      const Result<bool> next = input_.next(record);
      if (!next.has_value()) return broker_error(next.error().context());
      if (!*next) break;
      VARVE_CLI_TRY(send(record, input_.source()));
    }
    send_batches();
    print_delivered(0);
  }
  return {};
}

Exit TopicWriter::run(const Connection& connection) {
  if (const Result<void> connected = connect(connection); !connected)
    return fail_request(connected.error());
  const StopSignals stop;
  const Result<void> read = send_input(stop);
  send_batches();  // those before a bad line
  for (Steady::time_point wanted_at = Steady::now(); !sent_.empty(); print_delivered(100)) {
    if (!stop.requested()) wanted_at = Steady::now();
    if (Steady::now() - wanted_at > connection.timeout) give_up();
  }
  Exit exit = Exit::ok;
  if (failure_) exit = fail_request(*failure_);
  if (failures_ > 1)
    complain(fmt::format("{} records were not acknowledged; their output is '-'", failures_));
  if (!read) exit = fail_request(read.error());
  exit = output_.finish(exit);
  if (stop.requested() && exit == Exit::ok) stop.die_of_it();
  return exit;
}

}  // namespace

void add_produce_command(Command& varve) {
  Command& command = varve.add_command(
      "produce", "Send each line of standard input to a topic, and print its partition and offset");
  auto& request = command.state<ProduceRequest>();
  command.argument("TOPIC", request.topic, "Name of the topic");
  add_input_format(command, request.input);
  command.option(
      "-k,--key", "KEY", request.key,
      [](const std::string& text) { return Result<std::string>(text); },
      "Key of the records that have none in the input");
  command
      .option(
          "-H,--header", "NAME=VALUE",
          [&request](const std::string& text) { return add_header_flag(request, text); },
          "Add this header to each record; repeatable. NAME:VALUE works too")
      .repeatable();
  command.flag("-Z,--tombstone", request.tombstones,
               "Send empty values as null, which deletes their keys from a compacted topic");
  add_partition_flag(command, request.partition,
                     "Send all records to this partition (default: by the hash of the key)");
  command.option("--ack", "os|disk", request.ack, parse_ack,
                 "os: acks=1; a retry may duplicate a record. disk: acks=all with idempotence "
                 "(default)");
  command.option("--compress", "CODEC[:LEVEL]", request.compression, parse_kafka_compression,
                 "Compress batches with zstd, lz4, snappy or gzip (default: none)");
  on_connection(command, [&request](const Connection& connection) {
    return TopicWriter(request).run(connection);
  });
}

}  // namespace varve::cli
