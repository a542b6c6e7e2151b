// Flow control of one connection between nodes. The receiver sends receipts for the bytes that it has
// read, so the sender also sees what waits in the kernels and on the way.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <optional>

#include "raft/protocol/envelope.hpp"

namespace varve::inline v0::raft {

// Times are monotonic milliseconds, and bytes count from the start of the connection.
class IncomingFlow {
 public:
  static constexpr std::uint64_t unreported_bytes_max = 128u << 10;

  // After each read. `is_partial`: it has ended within a message. Returns a receipt if one is due.
  std::optional<ReadReceipt> note_read(std::uint64_t bytes, bool is_partial,
                                       std::uint64_t now_ms) noexcept {
    constexpr std::uint64_t interval_ms = 30;
    constexpr std::uint64_t unreported_bytes_min = 4u << 10;
    // A link with spare capacity runs empty more often.
    const bool is_saturated = was_partial_ && now_ms - busy_since_ms_ >= interval_ms;
    if (!was_partial_) busy_since_ms_ = now_ms;
    was_partial_ = is_partial;
    const bool is_time = now_ms - reported_ms_ >= interval_ms;
    if (bytes - reported_ < (is_time ? unreported_bytes_min : unreported_bytes_max))
      return std::nullopt;
    reported_ = bytes;
    reported_ms_ = now_ms;
    return ReadReceipt{.bytes = bytes, .is_saturated = is_saturated};
  }

 private:
  std::uint64_t reported_ = 0;
  std::uint64_t reported_ms_ = 0;
  std::uint64_t busy_since_ms_ = 0;
  bool was_partial_ = false;
};

// In the order in which they yield to each other. Other messages never wait.
enum class Traffic : std::uint8_t {
  copy,    // replies to a replica that catches up
  resend,  // committed entries for a follower that lags
  live,
};

class OutgoingFlow {
 public:
  // Copies delay other messages by about `delay_ms`, or by one of their own if that takes longer.
  explicit OutgoingFlow(std::uint64_t delay_ms) : delay_ms_(delay_ms) {}

  void note_receipt(std::uint64_t bytes, std::uint64_t now_ms) {
    // After a pause, the rate counts from the previous receipt.
    while (receipts_.size() > 1 && now_ms - receipts_[1].ms > delay_ms_) receipts_.pop_front();
    if (receipts_.size() > 1 && receipts_.back().ms == now_ms) receipts_.pop_back();
    receipts_.push_back({bytes, now_ms});
  }

  // Whether one more message may follow the `sent` bytes.
  bool admits(Traffic traffic, std::uint64_t sent, bool is_saturated) noexcept {
    constexpr std::uint64_t message_bytes = 1u << 20;
    if (receipts_.empty()) return true;
    const std::uint64_t read = receipts_.back().bytes;
    const std::uint64_t in_flight = sent - std::min(sent, read);
    const std::uint64_t window = std::clamp<std::uint64_t>(
        read - receipts_.front().bytes, 2 * IncomingFlow::unreported_bytes_max, 16u << 20);
    if (traffic == Traffic::live) return !is_saturated || in_flight < 4 * (window + message_bytes);
    // On a long link, live traffic alone can fill the window. One message in each round trip passes.
    const bool has_turn = !is_saturated && read > admitted_at_;
    if (!has_turn && in_flight >= window + (traffic == Traffic::resend ? message_bytes : 0))
      return false;
    admitted_at_ = sent;
    return true;
  }

 private:
  struct Sample {
    std::uint64_t bytes = 0;
    std::uint64_t ms = 0;
  };

  std::uint64_t delay_ms_;
  std::uint64_t admitted_at_ = 0;  // where the last copy or resend began
  std::deque<Sample> receipts_;
};

}  // namespace varve::inline v0::raft
