// A blocking connection to one broker, for the requests that librdkafka 2.0 lacks: it has no SCRAM
// administration, no ACLs for transactional IDs, and no DescribeLogDirs.
#pragma once

#include <openssl/bio.h>

#include <cstdint>
#include <memory>
#include <string>

#include "client.hpp"
#include "connection.hpp"
#include "wire.hpp"

namespace varve::cli {

class WireClient {
 public:
  struct Api {
    std::int16_t key = 0;
    std::int16_t version = 0;
    bool flexible = true;
  };

  // Connects to the first broker that accepts, and logs in.
  static Result<std::unique_ptr<WireClient>> connect(const Connection& connection);

  // Returns the response, positioned after its header.
  Result<WireReader> call(Api api, const WireWriter& request);

  const Connection& connection() const { return connection_; }

 private:
  explicit WireClient(Connection connection) : connection_(std::move(connection)) {}

  Result<void> open(const BrokerAddress& broker);
  Result<void> start_tls(const std::string& host);
  Result<void> log_in();
  Result<std::string> authenticate(const std::string& token);
  Result<std::string> receive(std::size_t size);
  Error io_error() const;

  Connection connection_;
  Owned<BIO, BIO_free_all> stream_;
  std::int32_t correlation_ = 0;
};

}  // namespace varve::cli
