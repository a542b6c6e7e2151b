#include "varve/grpc/client.hpp"

#include <absl/strings/escaping.h>
#include <grpcpp/create_channel.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/security/credentials.h>

#include <charconv>
#include <map>
#include <thread>
#include <utility>

#include "common/loopback.hpp"
#include "grpc/failure.hpp"
#include "grpc/wire.hpp"
#include "net/address.hpp"
#include "varve/detail/base/keep_openssl.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/v1/broker.pb.h"

namespace varve::inline v0::grpc {
namespace {

using std::chrono::milliseconds;

struct Attempt {
  std::optional<Error> error{};
  bool retriable = false;
};

std::error_code client_error_code(const ::grpc::Status& status, const ::grpc::ClientContext& rpc) {
  const auto& trailers = rpc.GetServerTrailingMetadata();
  if (const auto found = trailers.find(error_code_key); found != trailers.end()) {
    std::int16_t number = -1;
    std::from_chars(found->second.begin(), found->second.end(), number);
    return make_error_code(static_cast<stream::Errc>(number));
  }
  switch (status.error_code()) {
    case ::grpc::DEADLINE_EXCEEDED:
    case ::grpc::UNAVAILABLE:
    case ::grpc::CANCELLED:
      return make_error_code(Errc::timed_out);
    case ::grpc::INVALID_ARGUMENT:
      return make_error_code(Errc::invalid_argument);
    case ::grpc::UNAUTHENTICATED:
    case ::grpc::PERMISSION_DENIED:
      return std::make_error_code(std::errc::permission_denied);
    case ::grpc::RESOURCE_EXHAUSTED:
      return status.error_message().find("larger than max") != std::string::npos
                 ? make_error_code(stream::Errc::message_too_large)
                 : std::make_error_code(std::errc::resource_unavailable_try_again);
    default:
      return make_error_code(stream::Errc::unknown_server_error);
  }
}

Result<std::shared_ptr<::grpc::ChannelCredentials>> client_credentials(
    const std::optional<Tls>& files) {
  if (!files) return ::grpc::InsecureChannelCredentials();
  if (files->certificate.empty() != files->key.empty())
    return Error(Errc::invalid_argument, "a client certificate needs both a certificate and a key");
  ::grpc::SslCredentialsOptions tls;
  VARVE_TRY_ASSIGN(tls.pem_root_certs, read_pem(files->authority));
  VARVE_TRY_ASSIGN(tls.pem_cert_chain, read_pem(files->certificate));
  VARVE_TRY_ASSIGN(tls.pem_private_key, read_pem(files->key));
  return ::grpc::SslCredentials(tls);
}

void fill_message(const Record& record, v1::Record& into) {
  if (record.key) into.set_key(std::string(text(*record.key)));
  if (record.value) into.set_value(std::string(text(*record.value)));
  if (record.timestamp) into.set_timestamp_ms(record.timestamp->time_since_epoch().count());
  for (const Header& header : record.headers) {
    v1::Header& added = *into.add_headers();
    added.set_name(to_utf8(header.name));
    if (header.value) added.set_value(std::string(text(*header.value)));
  }
}

Offset offset_from(std::int64_t number) {
  return Offset{static_cast<std::uint64_t>(std::max<std::int64_t>(number, 0))};
}

OwnedRecord owned_record(const v1::Record& message) {
  const Timestamp time{milliseconds(message.timestamp_ms())};
  OwnedRecord record{
      .offset = offset_from(message.offset()), .timestamp = time, .append_time = time};
  if (message.has_key()) record.key = message.key();
  if (message.has_value()) record.value = message.value();
  for (const v1::Header& header : message.headers()) {
    record.headers.push_back({header.name()});
    if (header.has_value()) record.headers.back().value = header.value();
  }
  return record;
}

}  // namespace

class Client::Impl {
 public:
  using Proto = google::protobuf::MessageLite;
  using Time = std::chrono::steady_clock::time_point;

  // What the server knows this client's requests by.
  struct Identity {
    std::int64_t producer_id = -1;
    std::map<std::pair<std::string, std::uint32_t>, std::uint32_t> sequences{};
  };

  Impl(ClientOptions options, const std::shared_ptr<::grpc::Channel>& channel)
      : options_(std::move(options)), stub_(channel) {}

  Time deadline() const { return Time::clock::now() + capped(options_.timeout); }

  // Repeats an idempotent request until it succeeds, is refused, or `until` has passed.
  Result<void> call(const char* method, const Proto& request, Proto& response, Time until,
                    milliseconds wait = {}) {
    const ::grpc::ByteBuffer buffer = to_buffer(request);
    until += capped(wait);
    for (milliseconds pause{20};; pause = std::min(2 * pause, milliseconds(1000))) {
      const Time give_up = Time::clock::now() + capped(options_.attempt_timeout) + capped(wait);
      Attempt result = attempt(method, buffer, response, std::min(until, give_up));
      if (!result.error) return {};
      if (!result.retriable || Time::clock::now() + pause >= until) return *std::move(result.error);
      std::this_thread::sleep_for(pause);
    }
  }

  Result<void> call_once(const char* method, const Proto& request, Proto& response) {
    Attempt result = attempt(method, to_buffer(request), response, deadline());
    if (result.error) return *std::move(result.error);
    return {};
  }

  Identity identity;

 private:
  static milliseconds capped(milliseconds time) { return milliseconds(clamp_to_int(time.count())); }

  Attempt attempt(const char* method, const ::grpc::ByteBuffer& request, Proto& response,
                  Time until) {
    ::grpc::ClientContext rpc;
    rpc.set_wait_for_ready(true);
    rpc.set_deadline(std::chrono::system_clock::now() +
                     std::chrono::ceil<milliseconds>(until - Time::clock::now()));
    if (!options_.user.empty())
      rpc.AddMetadata("authorization",
                      "Basic " + absl::Base64Escape(options_.user + ":" + options_.password));
    const std::string path = std::string("/varve.v1.Broker/") + method;
    ::grpc::CompletionQueue queue;
    ::grpc::ByteBuffer received;
    ::grpc::Status status;
    const auto pending = stub_.PrepareUnaryCall(&rpc, path, request, &queue);
    pending->StartCall();
    pending->Finish(&received, &status, this);
    void* tag = nullptr;
    bool ok = false;
    while (queue.Next(&tag, &ok)) queue.Shutdown();

    const std::string what = std::string(method) + " at " + options_.address + ": ";
    if (status.ok()) {
      if (parse_buffer(received, response)) return {};
      return {Error(stream::Errc::unknown_server_error, what + "the response is malformed")};
    }
    const std::error_code code = client_error_code(status, rpc);
    const bool unreached = code == Errc::timed_out && rpc.peer().find("ipv") != 0;
    return {Error(code, what + (unreached ? "no connection; check the address and the TLS settings"
                                          : status.error_message())),
            status.error_code() == ::grpc::UNAVAILABLE || code == Errc::timed_out ||
                code == std::errc::resource_unavailable_try_again};
  }

  const ClientOptions options_;
  ::grpc::GenericStub stub_;
};

Result<Client> Client::connect(ClientOptions options) {
  VARVE_TRY(net::check_address("address", options.address));
  if (options.timeout.count() <= 0 || options.attempt_timeout.count() <= 0)
    return Error(Errc::invalid_argument, "timeout and attempt_timeout must be positive");
  if (options.user.find(':') != std::string::npos)
    return Error(Errc::invalid_argument, "a Basic login cannot have a ':' in its user name");
  const bool stays_here =
      !options.use_proxy && common::is_loopback_host(net::split_address(options.address).host);
  if (!options.user.empty() && !options.tls && !stays_here && !options.insecure)
    return Error(Errc::invalid_argument, "this would send a password unencrypted to " +
                                             options.address +
                                             "; set tls, or insecure to allow it");
  VARVE_TRY_ASSIGN(const auto credentials, client_credentials(options.tls));
  ::grpc::ChannelArguments arguments;
  arguments.SetMaxReceiveMessageSize(-1);  // a page has at least one record, however large
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, options.use_proxy ? 1 : 0);
  arguments.SetInt(GRPC_ARG_INITIAL_RECONNECT_BACKOFF_MS, 100);
  arguments.SetInt(GRPC_ARG_MAX_RECONNECT_BACKOFF_MS, 1000);
  const auto channel = ::grpc::CreateCustomChannel(options.address, credentials, arguments);
  return Client(std::make_unique<Impl>(std::move(options), channel));
}

Client::Client(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
Client::Client(Client&&) noexcept = default;
Client& Client::operator=(Client&&) noexcept = default;
Client::~Client() = default;

Result<Offset> Client::produce(std::string_view topic, std::uint32_t partition,
                               std::span<const Record> records, Ack ack) {
  const Impl::Time until = impl_->deadline();
  // It is put back only after a success: after an error, the server's sequence is unknown.
  Impl::Identity identity = std::exchange(impl_->identity, {});
  if (identity.producer_id < 0) {
    v1::InitProducerResponse assigned;
    VARVE_TRY(impl_->call("InitProducer", v1::InitProducerRequest(), assigned, until));
    identity.producer_id = assigned.producer_id();
  }
  std::uint32_t& sequence = identity.sequences[{std::string(topic), partition}];
  v1::ProduceRequest request;
  request.set_topic(to_utf8(topic));
  request.set_partition(clamp_to_int(partition));
  request.set_ack(ack == Ack::os ? v1::ACK_OS : v1::ACK_DISK);
  request.mutable_producer()->set_producer_id(identity.producer_id);
  request.mutable_producer()->set_sequence(static_cast<std::int32_t>(sequence & 0x7fff'ffffU));
  for (const Record& record : records) fill_message(record, *request.add_records());
  v1::ProduceResponse response;
  VARVE_TRY(impl_->call("Produce", request, response, until));
  if (response.records().empty())
    return Error(stream::Errc::unknown_server_error, "the response to Produce has no offsets");
  sequence += static_cast<std::uint32_t>(records.size());
  impl_->identity = std::move(identity);
  return offset_from(response.records(0).offset());
}

Result<Page> Client::consume(std::string_view topic, std::uint32_t partition,
                             const ConsumeOptions& options) {
  v1::ConsumeRequest request;
  request.set_topic(to_utf8(topic));
  request.set_partition(clamp_to_int(partition));
  if (options.from) request.set_offset(static_cast<std::int64_t>(options.from->value));
  request.set_group(to_utf8(options.group));
  request.set_max_records(clamp_to_int(options.records_max));
  request.set_wait_ms(clamp_to_int(options.wait.count()));
  request.set_read_uncommitted(options.isolation == stream::Isolation::read_uncommitted);
  request.set_cursor(to_utf8(options.cursor));
  v1::ConsumeResponse response;
  VARVE_TRY(impl_->call("Consume", request, response, impl_->deadline(), options.wait));
  Page page{.next = offset_from(response.next_offset()),
            .available = {offset_from(response.start_offset()), offset_from(response.end_offset())},
            .cursor = response.cursor()};
  for (const v1::Record& record : response.records()) page.records.push_back(owned_record(record));
  return page;
}

Result<void> Client::commit(std::string_view group, const stream::Location& next) {
  v1::CommitOffsetsRequest request;
  request.set_group(to_utf8(group));
  v1::GroupOffset& offset = *request.add_offsets();
  offset.set_topic(to_utf8(next.topic));
  offset.set_partition(clamp_to_int(next.partition));
  offset.set_offset(static_cast<std::int64_t>(next.offset.value));
  v1::CommitOffsetsResponse response;
  return impl_->call("CommitOffsets", request, response, impl_->deadline());
}

Result<std::vector<stream::Location>> Client::committed(std::string_view group) {
  v1::FetchOffsetsRequest request;
  request.set_group(to_utf8(group));
  v1::FetchOffsetsResponse response;
  VARVE_TRY(impl_->call("FetchOffsets", request, response, impl_->deadline()));
  std::vector<stream::Location> all;
  for (const v1::GroupOffset& one : response.offsets())
    all.push_back(
        {one.topic(), static_cast<std::uint32_t>(one.partition()), offset_from(one.offset())});
  return all;
}

Result<void> Client::create_topic(std::string_view name, std::uint32_t partitions,
                                  const stream::TopicConfig& config) {
  v1::CreateTopicRequest request;
  request.set_topic(to_utf8(name));
  request.set_partition_count(clamp_to_int(partitions));
  for (const auto& [key, value] : config)
    (*request.mutable_config())[to_utf8(key)] = to_utf8(value);
  v1::CreateTopicResponse response;
  return impl_->call_once("CreateTopic", request, response);
}

Result<void> Client::remove_topic(std::string_view name) {
  v1::DeleteTopicRequest request;
  request.set_topic(to_utf8(name));
  v1::DeleteTopicResponse response;
  return impl_->call_once("DeleteTopic", request, response);
}

Result<std::vector<std::string>> Client::topics() {
  v1::ListTopicsResponse response;
  VARVE_TRY(impl_->call("ListTopics", v1::ListTopicsRequest(), response, impl_->deadline()));
  std::vector<std::string> names;
  for (const v1::TopicSummary& topic : response.topics()) names.push_back(topic.name());
  return names;
}

Result<std::vector<OffsetRange>> Client::partitions(std::string_view topic) {
  v1::DescribeTopicRequest request;
  request.set_topic(to_utf8(topic));
  v1::DescribeTopicResponse response;
  VARVE_TRY(impl_->call("DescribeTopic", request, response, impl_->deadline()));
  std::vector<OffsetRange> ranges;
  for (const v1::Partition& one : response.partitions())
    ranges.push_back({offset_from(one.start_offset()), offset_from(one.end_offset())});
  return ranges;
}

}  // namespace varve::inline v0::grpc
