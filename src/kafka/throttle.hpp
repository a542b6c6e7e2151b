// Throttle: paces one connection by its rate limits and its client's quotas. It has no timer.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "kafka/client_quotas.hpp"
#include "varve/kafka/server.hpp"

namespace varve::inline v0::kafka {

// Each kind waits for its own byte rates, so that records never hold up a heartbeat.
enum class Traffic : std::uint8_t { produce, fetch, other };

Traffic traffic_of(int api_key) noexcept;

class VARVE_EXPORT Throttle {
 public:
  using Time = TokenBucket::Time;
  using Duration = std::chrono::nanoseconds;

  // A fetch that has waited this long runs without records, so that its client does not time out.
  static constexpr std::chrono::milliseconds hold_max{500};

  struct Grant {
    std::int32_t records_bytes_max = INT32_MAX;  // see Call
    bool delayed = false;
  };

  Throttle(const Limits& limits, ClientQuotas& quotas, Time now);

  // Selects the quotas for the request that begins with `head`.
  void identify(const std::string& user, Bytes head, Time now);
  // Zero if the next request may start; otherwise ask again after that time. It is charged once.
  Duration delay(Traffic traffic, std::size_t request_bytes, Time now);
  // Call it for each request, after delay() has returned zero.
  Grant start(Traffic traffic, Time now);
  // Whether delay() has held back the next request.
  bool has_delayed() const noexcept { return held_since_.has_value(); }
  // The connection has closed.
  void close(Time now);

  // How long the client should pause after a response with that many bytes of records.
  std::chrono::milliseconds advice(Traffic traffic, std::size_t records_bytes, Time now) const;
  void charge_response(Traffic traffic, std::size_t response_bytes, Time now);
  void charge_time_since(Time start);

 private:
  // A place in the queue of a bucket. Without a bucket there is no limit.
  struct Meter {
    Duration wait(std::size_t amount, Time now);
    Duration debt(std::size_t more, Time now) const;
    void spend(std::size_t amount, Time now) const;

    std::shared_ptr<TokenBucket> bucket{};
    std::optional<double> turn{};
  };
  struct ByteMeters {
    Meter connection{};
    Meter quota{};  // of fetches only
  };
  // The producer quota (KIP-219). A request is served on credit, and the connection's next one
  // waits until that is paid for. So a client is told of each wait before it begins.
  struct Credit {
    Duration wait(std::size_t amount, Time now);
    Duration remaining(Time now) const;
    void spend(Time now);
    void switch_to(std::shared_ptr<TokenBucket> next, Time now);

    std::shared_ptr<TokenBucket> bucket{};
    std::optional<double> turn{};  // of the next request
    double next_bytes = 0;
    double last_bytes = 0;
  };

  ByteMeters& bytes_of(Traffic traffic) { return bytes_.at(static_cast<std::size_t>(traffic)); }

  ClientQuotas& quotas_;
  std::optional<std::uint64_t> revision_;  // of the quotas that were selected
  bool quotas_exist_ = false;
  std::string user_;
  std::string client_;

  Meter requests_;
  Meter request_time_;
  Credit produced_;
  std::array<ByteMeters, 3> bytes_{};  // by Traffic
  std::optional<Time> held_since_;
};

}  // namespace varve::inline v0::kafka
