// A blocking connection to one broker, for the requests that librdkafka 2.0 lacks: it has no SCRAM
// administration, no ACLs for transactional IDs, and no DescribeLogDirs.
#pragma once

#include <openssl/bio.h>

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "client.hpp"
#include "connection.hpp"
#include "kafka/wire/common.hpp"
#include "report.hpp"

namespace varve::cli {

namespace wire = kafka::wire;

// Fails if a response, or a part of one, has an error code.
template <class Outcome>
Result<void> check_outcome(const Outcome& outcome, std::string_view what) {
  if (outcome.error == wire::Code::none) return {};
  return kafka_error(what, static_cast<int>(outcome.error), outcome.message.value_or("").c_str());
}

Error invalid_response();

class WireClient {
 public:
  // Connects to the first broker that accepts, and logs in.
  static Result<std::unique_ptr<WireClient>> connect(const Connection& connection);

  template <class Request>
  Result<typename Request::Response> call(Request request, int version) {
    wire::Encoder encoder = wire::begin_request(Request::api, version, ++correlation_, "varve");
    encoder(request);
    Result<wire::Decoder> decoder = exchange(std::move(encoder).finish(), Request::api, version);
    if (!decoder) return decoder.error();
    typename Request::Response response;
    (*decoder)(response);
    if (!decoder->ok()) return invalid_response();
    return response;
  }

  const Connection& connection() const { return connection_; }

 private:
  explicit WireClient(Connection connection) : connection_(std::move(connection)) {}

  Result<void> open(const BrokerAddress& broker);
  Result<void> start_tls(const std::string& host);
  Result<void> log_in();
  Result<std::string> authenticate(const std::string& token);
  // Returns a decoder of `received_`, positioned after the header of the response.
  Result<wire::Decoder> exchange(const wire::Frame& request, const wire::Api& api, int version);
  Result<void> receive(std::size_t size);
  Error io_error() const;

  Connection connection_;
  Owned<BIO, BIO_free_all> stream_;
  std::string received_;
  std::int32_t correlation_ = 0;
};

}  // namespace varve::cli
