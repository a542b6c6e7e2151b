// Types that all requests of Service share. Numbers have Kafka's types, and -1 means "none".
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "varve/result.hpp"
#include "varve/stream/error.hpp"

namespace varve::inline v0::stream {

using Buffer = std::vector<std::byte>;
using Millis = std::chrono::milliseconds;
using Uuid = std::array<std::uint8_t, 16>;  // all zero: none

// A completion callback. See Service for its rules.
template <class T>
using Done = std::function<void(T)>;

// For the transactional requests of a client that may have abandoned a connection with a request in
// it: the latest time at which the client is known to have been using this request's connection.
// The request is refused if its producer has since aborted a transaction or used another
// connection. Unset for callers whose requests cannot be overtaken. It is not sent between nodes.
using SentAfter = std::optional<std::chrono::steady_clock::time_point>;

struct Status {
  Errc code = Errc::none;
  std::string message{};  // for people; may quote text from the request
  // The offsets that a read could not return. Between nodes, only FetchedPartition carries them.
  std::optional<OffsetRange> damaged{};

  bool ok() const noexcept { return code == Errc::none; }
  Error error() const { return {make_error_code(code), message}; }
  Result<void> result() const { return ok() ? Result<void>() : Result<void>(error()); }
  void fields(auto& io) { io(code, message); }
};

// Success if there is none.
inline Status first_failure(const std::vector<Status>& statuses) {
  const auto failed = std::ranges::find_if_not(statuses, &Status::ok);
  return failed == statuses.end() ? Status() : *failed;
}

// Keeps a stream::Errc. Any other error becomes Errc::storage_error.
VARVE_EXPORT Status to_status(const Error& error);

// 22 characters of URL-safe base64, as Kafka prints ids.
VARVE_EXPORT std::string to_text(const Uuid& id);

template <class T>
struct Listing {
  Errc error = Errc::none;
  std::vector<T> items{};

  void fields(auto& io) { io(error, items); }
};

// The result of a request about several items.
struct ItemErrors {
  Errc error = Errc::none;    // of the request as a whole; then every item has it too
  std::vector<Errc> items{};  // in the order of the request

  static ItemErrors all(Errc code, std::size_t count) { return {code, std::vector(count, code)}; }
  void fields(auto& io) { io(error, items); }
};

struct TopicPartition {
  std::string topic{};
  std::int32_t partition = 0;

  friend auto operator<=>(const TopicPartition&, const TopicPartition&) = default;
  void fields(auto& io) { io(topic, partition); }
};

// "partition 2 of 'orders'", or "3 partitions of 'orders', such as partition 2".
VARVE_EXPORT std::string some_partitions(std::size_t count, const TopicPartition& example);

struct ProducerId {
  std::int64_t id = -1;
  std::int16_t epoch = -1;

  friend bool operator==(ProducerId, ProducerId) = default;
  void fields(auto& io) { io(id, epoch); }
};

}  // namespace varve::inline v0::stream
