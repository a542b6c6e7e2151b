// PeerSender: writes to one connection, and holds copies back until the link has room. One thread.
#pragma once

#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "raft/node/peer_connection.hpp"
#include "raft/node/peer_flow.hpp"

namespace varve::inline v0::raft {

class PeerSender {
 public:
  // `queued_bytes_max` limits the memory of held copies, and that of entries on the connection.
  PeerSender(std::shared_ptr<PeerConnection> connection, std::uint64_t delay_ms,
             std::uint64_t queued_bytes_max)
      : connection_(std::move(connection)), flow_(delay_ms), queued_bytes_max_(queued_bytes_max) {}

  bool admits(Traffic traffic, bool is_saturated) noexcept {
    return connection_->stream().queued_bytes() < queued_bytes_max_ &&
           flow_.admits(traffic, connection_->bytes_written(), is_saturated);
  }

  // Other messages can overtake it. Returns false if too many are held.
  bool send_copy(std::vector<std::byte> envelope, std::vector<std::byte> payload) {
    if (held_bytes_ >= queued_bytes_max_) return false;
    held_bytes_ += held_.emplace_back(std::move(envelope), std::move(payload)).second.size();
    release(/*is_saturated=*/true);  // until the next receipt tells
    return true;
  }

  void note_receipt(std::uint64_t bytes, std::uint64_t now_ms, bool is_saturated) {
    flow_.note_receipt(bytes, now_ms);
    release(is_saturated);
  }

 private:
  void release(bool is_saturated) {
    while (!held_.empty() &&
           flow_.admits(Traffic::copy, connection_->bytes_written(), is_saturated)) {
      auto message = std::move(held_.front());
      held_.pop_front();
      held_bytes_ -= message.second.size();
      connection_->write(message.first, std::move(message.second));
    }
  }

  const std::shared_ptr<PeerConnection> connection_;
  OutgoingFlow flow_;
  const std::uint64_t queued_bytes_max_;
  std::deque<std::pair<std::vector<std::byte>, std::vector<std::byte>>> held_;
  std::uint64_t held_bytes_ = 0;
};

}  // namespace varve::inline v0::raft
