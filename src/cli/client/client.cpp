#include "client.hpp"

#include <openssl/x509_vfy.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "broker_status.hpp"
#include "cli/parse.hpp"
#include "diagnosis.hpp"
#include "kafka/wire/software_name.hpp"
#include "leader_retry.hpp"
#include "offset_queries.hpp"
#include "report.hpp"

namespace varve::cli {
namespace {

constexpr int admin_timeout_ms_max = 3'600'000;  // the most that librdkafka accepts

// librdkafka searches a list for each topic and partition. From this many on, it gets only those for
// which a direct request has failed, to retry them and report their errors.
constexpr std::size_t direct_lookups_min = 32;

std::map<std::string, std::string> properties_of(const Connection& connection) {
  std::map<std::string, std::string> properties{
      {"bootstrap.servers", connection.broker_list()},
      {"client.id", "varve"},
      {"client.software.name", kafka::wire::software_without_topic_ids},
      {"enable.sparse.connections", "false"},  // connect before the first request
      {"reconnect.backoff.ms", "50"},
      {"reconnect.backoff.max.ms", "1000"},
      {"socket.nagle.disable", "true"},
      {"allow.auto.create.topics", "false"},
      {"isolation.level", "read_uncommitted"},
      {"security.protocol", std::string(connection.user.empty() ? "" : "sasl_") +
                                (connection.tls ? "ssl" : "plaintext")}};
  if (connection.tls) properties["ssl.endpoint.identification.algorithm"] = "https";
  if (!connection.tls_ca.empty()) properties["ssl.ca.location"] = connection.tls_ca;
  if (!connection.tls_cert.empty()) {
    properties["ssl.certificate.location"] = connection.tls_cert;
    properties["ssl.key.location"] = connection.tls_key;
  }
  if (!connection.user.empty()) {
    properties["sasl.mechanism"] = connection.mechanism;
    properties["sasl.username"] = connection.user;
    properties["sasl.password"] = connection.password;
  }
  return properties;
}

// Removes the address, timings and advice about librdkafka's own settings from its message.
std::string cause_in(std::string_view reason) {
  if (const std::size_t name = reason.find(": "); name != std::string_view::npos)
    reason.remove_prefix(name + 2);
  if (reason.starts_with("Disconnected")) return "the broker closed the connection";
  if (reason.starts_with("Connect to ")) reason.remove_prefix(reason.find(": ") + 2);
  for (const char* rest : {" (after ", ": broker certificate could not", ": client SSL auth"})
    reason = reason.substr(0, reason.find(rest));
  return std::string(reason);
}

// librdkafka has one code for all failures of a connection, so only its text tells them apart.
detail::Cause classify_failure(std::string_view reason) {
  using detail::Cause;
  const std::string text = normalized(reason);
  for (const auto& [words, cause] : {std::pair{"refused", Cause::connection_refused},
                                     {"resolve", Cause::unknown_host},
                                     {"closed", Cause::connection_closed},
                                     {"reset", Cause::connection_closed},
                                     {"broken pipe", Cause::connection_closed},
                                     {"unexpected eof", Cause::connection_closed}})
    if (text.find(words) != std::string::npos) return cause;
  return Cause::unspecified;
}

// Trusts an intermediate CA by itself, for which librdkafka has no setting. OpenSSL reports this
// error only for a chain that has reached a certificate of --tls-ca, and then checks the rest.
int accept_partial_chain(rd_kafka_t*, const char*, std::int32_t, int* error, int, const char*,
                         std::size_t, char* why, std::size_t why_size, void*) {
  if (*error == X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT) *error = X509_V_OK;
  *fmt::format_to_n(why, why_size - 1, "{}", X509_verify_cert_error_string(*error)).out = '\0';
  return *error == X509_V_OK ? 1 : 0;
}

}  // namespace

KafkaPartitions to_kafka(const PartitionOffsets& offsets) {
  KafkaPartitions list(rd_kafka_topic_partition_list_new(static_cast<int>(offsets.size())));
  for (const auto& [id, offset] : offsets)
    rd_kafka_topic_partition_list_add(list.get(), id.topic.c_str(), id.partition)->offset = offset;
  return list;
}

Result<PartitionOffsets> from_kafka(const rd_kafka_topic_partition_list_t* list,
                                    std::string_view what) {
  PartitionOffsets offsets;
  if (list == nullptr) return offsets;
  for (const rd_kafka_topic_partition_t& one : span_of(list->elems, list->cnt)) {
    if (one.err != RD_KAFKA_RESP_ERR_NO_ERROR)
      return kafka_error(fmt::format("{} (partition {} of {})", what, one.partition, one.topic),
                         one.err);
    offsets[{one.topic, one.partition}] = one.offset;
  }
  return offsets;
}

Client::Client(Connection connection, Settings settings)
    : connection_(std::move(connection)), settings_(std::move(settings)) {}

Result<std::unique_ptr<Client>> Client::connect(const Connection& connection) {
  return connect(connection, Settings{});
}

Result<std::unique_ptr<Client>> Client::connect(const Connection& connection, Settings settings) {
  std::unique_ptr<Client> client(new Client(connection, std::move(settings)));
  VARVE_CLI_TRY(client->create_handle());
  const Result<void> connected = client->wait_for_broker();
  if (connected) return client;
  if (client->login_failed_) return connected.error();
  client->handle_.reset();
  const Result<bool> started = await_broker_start(connection);
  if (!started.has_value()) return started.error();
  if (!*started) return connected.error();
  client->last_error_.clear();
  VARVE_CLI_TRY(client->create_handle());
  VARVE_CLI_TRY(client->wait_for_broker());
  return client;
}

Result<void> Client::create_handle() {
  Owned<rd_kafka_conf_t, rd_kafka_conf_destroy> conf(rd_kafka_conf_new());
  std::array<char, 512> why{};
  std::map<std::string, std::string> properties = settings_.properties;
  properties.merge(properties_of(connection_));
  for (const auto& [name, value] : properties)
    if (rd_kafka_conf_set(conf.get(), name.c_str(), value.c_str(), why.data(), why.size()) !=
        RD_KAFKA_CONF_OK)
      return Error(Errc::invalid_argument, why.data());
  if (!connection_.tls_ca.empty())
    rd_kafka_conf_set_ssl_cert_verify_cb(conf.get(), accept_partial_chain);
  rd_kafka_conf_set_opaque(conf.get(), this);
  rd_kafka_conf_set_log_cb(conf.get(), nullptr);
  rd_kafka_conf_set_error_cb(conf.get(), [](rd_kafka_t*, int code, const char* reason, void* self) {
    static_cast<Client*>(self)->note_error(code, reason);
  });
  rd_kafka_conf_set_throttle_cb(conf.get(), [](rd_kafka_t*, const char*, std::int32_t, int pause_ms,
                                               void* self) {
    auto& until = static_cast<Client*>(self)->throttled_until_;
    if (pause_ms <= 0) return;
    until = std::max(until, std::chrono::steady_clock::now() + std::chrono::milliseconds(pause_ms));
  });
  if (settings_.on_delivery)
    rd_kafka_conf_set_dr_msg_cb(conf.get(),
                                [](rd_kafka_t*, const rd_kafka_message_t* message, void* self) {
                                  static_cast<Client*>(self)->settings_.on_delivery(*message);
                                });
  if (settings_.on_rebalance)
    rd_kafka_conf_set_rebalance_cb(conf.get(),
                                   [](rd_kafka_t* handle, rd_kafka_resp_err_t event,
                                      rd_kafka_topic_partition_list_t* partitions, void* self) {
                                     if (event != RD_KAFKA_RESP_ERR__ASSIGN_PARTITIONS)
                                       partitions = nullptr;
                                     static_cast<Client*>(self)->settings_.on_rebalance(partitions);
                                     rd_kafka_assign(handle, partitions);
                                   });
  handle_.reset(rd_kafka_new(settings_.type, conf.get(), why.data(), why.size()));
  if (!handle_ && own_descriptor_shortage()) return connection_.unreachable(why.data());
  if (!handle_)
    return Error(Errc::invalid_argument,
                 fmt::format("cannot set up the connection: {}{}", why.data(),
                             connection_.tls ? "; the --tls flags take PEM files" : ""));
  static_cast<void>(conf.release());  // NOLINT(bugprone-unused-return-value): the handle owns it
  return {};
}

void Client::note_error(int code, std::string_view reason) {
  if (code == RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN) {
    disconnected_ = true;
  } else if (!login_failed_) {
    last_error_ = cause_in(reason);
    login_failed_ = code == RD_KAFKA_RESP_ERR__AUTHENTICATION;
  }
}

bool Client::take_disconnected() { return std::exchange(disconnected_, false); }

Result<void> Client::wait_for_broker() {
  using Steady = std::chrono::steady_clock;
  // A host name may have several addresses, of which librdkafka tries one at a time.
  constexpr std::chrono::milliseconds other_addresses{700};
  Steady::time_point deadline = Steady::now() + connection_.timeout;
  const auto never_connected = [&] {
    if (last_error_.empty())
      return connection_.unreachable("no response within --timeout", detail::Cause::no_response);
    return connection_.unreachable(last_error_, classify_failure(last_error_));
  };
  for (;;) {
    if (char* const cluster = rd_kafka_clusterid(handle(), 0)) {
      rd_kafka_mem_free(handle(), cluster);
      break;
    }
    if (rd_kafka_controllerid(handle(), 0) >= 0) break;
    rd_kafka_poll(handle(), 2);
    if (login_failed_) return connection_.login_failed(last_error_);
    if (take_disconnected()) {
      if (last_error_.empty()) last_error_ = "the broker closed the connection";
      deadline = std::min(deadline, Steady::now() + other_addresses);
    }
    if (Steady::now() >= deadline) return never_connected();
  }
  rd_kafka_poll(handle(), 0);
  disconnected_ = false;
  return {};
}

Result<KafkaEvent> Client::request(std::string_view what, const Send& send) const {
  const Owned<rd_kafka_AdminOptions_t, rd_kafka_AdminOptions_destroy> options(
      rd_kafka_AdminOptions_new(handle(), RD_KAFKA_ADMIN_OP_ANY));
  std::array<char, 256> why{};
  const int timeout = std::min(timeout_ms(), admin_timeout_ms_max);
  rd_kafka_AdminOptions_set_request_timeout(options.get(), timeout, why.data(), why.size());
  rd_kafka_AdminOptions_set_operation_timeout(options.get(), timeout, why.data(), why.size());
  const KafkaQueue queue(rd_kafka_queue_new(handle()));
  send(options.get(), queue.get());
  KafkaEvent event(rd_kafka_queue_poll(queue.get(), timeout + 5000));
  if (!event) return failure(what, RD_KAFKA_RESP_ERR__TIMED_OUT);
  if (const auto code = rd_kafka_event_error(event.get()); code != RD_KAFKA_RESP_ERR_NO_ERROR)
    return failure(what, code, rd_kafka_event_error_string(event.get()));
  return event;
}

Error Client::failure(std::string_view what, rd_kafka_resp_err_t code, const char* detail,
                      const PartitionOffsets& positions) const {
  constexpr std::array unexplained{RD_KAFKA_RESP_ERR__TIMED_OUT, RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE,
                                   RD_KAFKA_RESP_ERR__MSG_TIMED_OUT, RD_KAFKA_RESP_ERR__TRANSPORT,
                                   RD_KAFKA_RESP_ERR__ALL_BROKERS_DOWN};
  const bool in_storage = code == RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR && !positions.empty();
  // librdkafka reports a partition without a leader as unknown.
  const bool lacks_leader = !positions.empty() && (code == RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION ||
                                                   code == RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE);
  if (lacks_leader)
    return broker_error(fmt::format("{}: {}", kafka_error(what, code, detail).context(),
                                    diagnose(connection_, positions)));
  if (!in_storage && std::ranges::count(unexplained, code) == 0)
    return kafka_error(what, code, detail);
  if (positions.empty() && std::chrono::steady_clock::now() >= diagnosis_expires_) {
    diagnosis_ = diagnose(connection_, {});
    diagnosis_expires_ = std::chrono::steady_clock::now() + connection_.timeout;
  }
  return broker_error(
      fmt::format("{}: {}: {}", what, in_storage ? "storage error" : "timed out",
                  positions.empty() ? diagnosis_ : diagnose(connection_, positions)));
}

Result<KafkaMetadata> Client::all_topics() const {
  const rd_kafka_metadata_t* metadata = nullptr;
  const auto code = rd_kafka_metadata(handle(), 1, nullptr, &metadata, timeout_ms());
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) return failure("cannot list the topics", code);
  return KafkaMetadata(metadata);
}

Result<KafkaMetadata> Client::topic(const std::string& name) const {
  const std::string what = fmt::format("cannot use topic '{}'", name);
  const KafkaTopic topic(rd_kafka_topic_new(handle(), name.c_str(), nullptr));
  if (!topic || name.empty()) return failure(what, RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION);
  const auto deadline = std::chrono::steady_clock::now() + connection_.timeout;
  for (;;) {
    const rd_kafka_metadata_t* received = nullptr;
    auto code = rd_kafka_metadata(handle(), 0, topic.get(), &received, timeout_ms());
    KafkaMetadata metadata(received);
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR)
      code = metadata->topic_cnt == 1 ? metadata->topics->err : RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC;
    if (code == RD_KAFKA_RESP_ERR_NO_ERROR) return metadata;
    // A topic that is being created has no leader yet.
    if (code != RD_KAFKA_RESP_ERR_LEADER_NOT_AVAILABLE ||
        std::chrono::steady_clock::now() >= deadline)
      return failure(what, code);
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
  }
}

Result<PartitionOffsets> Client::partitions(const std::vector<std::string>& topics,
                                            std::optional<std::int32_t> partition) const {
  PartitionOffsets partitions;
  std::map<std::string, std::int32_t> counts;
  if (topics.size() >= direct_lookups_min) counts = partition_counts_of(*this, topics);
  for (const std::string& name : topics) {
    std::int32_t& count = counts[name];
    if (count == 0) {
      const Result<KafkaMetadata> metadata = topic(name);
      if (!metadata.has_value()) return metadata.error();
      count = (*metadata)->topics->partition_cnt;
    }
    if (partition && *partition >= count)
      return broker_error(fmt::format("--partition {}: topic '{}' has partitions 0 to {}",
                                      *partition, name, count - 1));
    for (std::int32_t index = 0; index < count; ++index)
      if (partition.value_or(index) == index) partitions[{name, index}] = 0;
  }
  return partitions;
}

Result<PartitionOffsets> Client::offsets_at(PartitionOffsets partitions, std::int64_t time) const {
  if (partitions.size() < direct_lookups_min) return look_up_offsets(std::move(partitions), time);
  const auto level = settings_.properties.find("isolation.level");
  const bool committed = level != settings_.properties.end() && level->second == "read_committed";
  PartitionOffsets found = offsets_from_leaders(*this, partitions, time, committed);
  for (const auto& entry : found) partitions.erase(entry.first);
  Result<PartitionOffsets> rest = look_up_offsets(std::move(partitions), time);
  if (rest) rest->merge(found);
  return rest;
}

Result<PartitionOffsets> Client::look_up_offsets(PartitionOffsets partitions,
                                                 std::int64_t time) const {
  if (partitions.empty()) return partitions;
  for (auto& entry : partitions) entry.second = time;
  const LeaderRetry retry(*this);
  KafkaPartitions list;
  rd_kafka_resp_err_t code{};
  do {
    list = to_kafka(partitions);
    code = rd_kafka_offsets_for_times(handle(), list.get(), timeout_ms());
  } while (retry.again(code, *list));
  const std::int64_t first_read = time >= 0 ? 0 : INT64_MAX;  // only a search reads records
  for (const auto& one : span_of(list->elems, list->cnt))
    if (one.err == RD_KAFKA_RESP_ERR_KAFKA_STORAGE_ERROR)
      return failure("cannot look up offsets", one.err, nullptr,
                     {{{one.topic, one.partition}, first_read}});
  if (code != RD_KAFKA_RESP_ERR_NO_ERROR) {
    for (auto& entry : partitions) entry.second = first_read;
    return failure("cannot look up offsets", code, nullptr, partitions);
  }
  return from_kafka(list.get(), "cannot look up offsets");
}

}  // namespace varve::cli
