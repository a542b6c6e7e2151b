// grpc::Client: a small synchronous client of grpc::Server.
//
//   auto client = varve::grpc::Client::connect({.address = "127.0.0.1:9094"}).value();
//   client.produce("orders", 0, varve::Batch().add("key", "value")).value();
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/batch.hpp"
#include "varve/export.hpp"
#include "varve/options.hpp"
#include "varve/result.hpp"
#include "varve/stream/error.hpp"
#include "varve/stream/types.hpp"
#include "varve/tls.hpp"

namespace varve::inline v0::grpc {

struct ClientOptions {
  std::string address = "127.0.0.1:9094";  // HOST:PORT

  // `authority` verifies the server; empty: the system's CAs. The certificate and key are optional.
  std::optional<Tls> tls{};
  std::string user{};  // empty: no login
  std::string password{};

  // The deadline of a member function, with all its retries, and that of one attempt. The `wait` of
  // consume() is added to both.
  std::chrono::milliseconds timeout = std::chrono::seconds(30);
  std::chrono::milliseconds attempt_timeout = std::chrono::seconds(10);

  bool use_proxy = false;  // follow the environment's grpc_proxy, https_proxy or http_proxy

  // Allows a login without `tls` to another host or through a proxy, where anybody on the way can
  // read the password.
  bool insecure = false;
};

struct ConsumeOptions {
  std::optional<Offset> from{};       // nullopt: the oldest record
  std::string group{};                // its committed offset, if it has one, replaces `from`
  std::uint32_t records_max = 0;      // 0: the server's limit
  std::chrono::milliseconds wait{0};  // for a first record; at most a minute
  stream::Isolation isolation = stream::Isolation::read_committed;
  // That of the previous Page. It replaces `from` and `group`. Unlike an offset, it is refused if
  // the topic was created again (stream::Errc::unknown_topic_id), or the partition has lost the
  // records before it (stream::Errc::offset_out_of_range).
  std::string cursor{};
};

struct Page {
  std::vector<OwnedRecord> records{};
  Offset next{};            // after the records; what to commit
  OffsetRange available{};  // in the partition
  std::string cursor{};     // where to continue; see ConsumeOptions
};

// One thread at a time. Calls wait for the server to be reachable, and all but create_topic() and
// remove_topic() are retried until the deadline.
//
// Errors: the broker's stream::Errc, Errc::timed_out (a change may or may not have been made),
// Errc::invalid_argument, std::errc::permission_denied (a failed login or a missing ACL),
// std::errc::resource_unavailable_try_again (a limit), or stream::Errc::unknown_server_error.
class VARVE_EXPORT Client {
 public:
  // Checks the options and reads the TLS files. The first call opens the connection.
  static Result<Client> connect(ClientOptions options = {});

  Client(Client&&) noexcept;
  Client& operator=(Client&&) noexcept;
  ~Client();

  // Appends the records atomically and returns the offset of the first. Retries never append them
  // twice. stream::partition_for_key() chooses a partition as Kafka's Java client does.
  Result<Offset> produce(std::string_view topic, std::uint32_t partition,
                         std::span<const Record> records, Ack ack = Ack::disk);

  Result<Page> consume(std::string_view topic, std::uint32_t partition,
                       const ConsumeOptions& options = {});

  // Stores and returns the offsets at which a group continues.
  Result<void> commit(std::string_view group, const stream::Location& next);
  Result<std::vector<stream::Location>> committed(std::string_view group);

  // 0 partitions: the broker's default.
  Result<void> create_topic(std::string_view name, std::uint32_t partitions = 0,
                            const stream::TopicConfig& config = {});

  Result<void> remove_topic(std::string_view name);
  Result<std::vector<std::string>> topics();

  // The readable offsets of each partition of a topic; an empty range if it is offline.
  Result<std::vector<OffsetRange>> partitions(std::string_view topic);

 private:
  class Impl;
  explicit Client(std::unique_ptr<Impl> impl) noexcept;

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::grpc
