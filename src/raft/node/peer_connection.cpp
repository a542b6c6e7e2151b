#include "raft/node/peer_connection.hpp"

#define XXH_INLINE_ALL
#include <algorithm>
#include <array>
#include <asio/post.hpp>
#include <chrono>
#include <cstring>
#include <span>
#include <utility>

#include <xxhash.h>

#include "raft/protocol/envelope.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::size_t head_bytes = 12;
constexpr std::size_t read_bytes = 64u << 10;
constexpr std::size_t burst_bytes_max = 1u << 20;
constexpr std::size_t coalesced_bytes_max = 4u << 10;
constexpr std::size_t greeting_bytes_max = 4u << 10;
constexpr std::size_t question_bytes_max = 64u << 10;  // from a client that is not a node

struct OutgoingMessage {
  std::array<std::uint32_t, 3> head{};
  std::vector<std::byte> envelope{};
  std::vector<std::byte> payload{};
};

std::uint32_t check_of(Bytes envelope, Bytes payload) noexcept {
  const XXH64_hash_t first = XXH3_64bits(envelope.data(), envelope.size());
  return static_cast<std::uint32_t>(XXH3_64bits_withSeed(payload.data(), payload.size(), first));
}

std::array<std::uint32_t, 3> head_of(Bytes envelope, Bytes payload) noexcept {
  return {static_cast<std::uint32_t>(envelope.size()), static_cast<std::uint32_t>(payload.size()),
          check_of(envelope, payload)};
}

// One large message must not cost its memory for as long as the connection lives.
void give_back(std::vector<std::byte>& buffer) {
  constexpr std::size_t kept_bytes_max = 8u << 20;
  if (buffer.capacity() > kept_bytes_max) buffer = std::vector<std::byte>();  // {} keeps it
}

}  // namespace

net::StreamOptions PeerConnection::stream_options() noexcept {
  // TCP retries ever more rarely to reach a peer that was cut off, and notices late that it is
  // back. Giving up early and reconnecting is faster.
  constexpr std::chrono::milliseconds silence_max{2000};
  return {.login_timeout = silence_max,
          .write_timeout = {},
          .queued_bytes_max = 64u << 20,
          .keepalive = std::chrono::seconds(10),
          .unacknowledged_timeout = silence_max};
}

PeerConnection::PeerConnection(asio::ip::tcp::socket socket, ssl_ctx_st* tls)
    : stream_(std::make_shared<net::Stream>(std::move(socket), tls, stream_options())) {}

std::size_t PeerConnection::bytes_max() const noexcept {
  if (stream_->trust_level() == net::Trust::none) return greeting_bytes_max;
  return stream_->trust_level() == net::Trust::limited ? question_bytes_max : message_bytes_max;
}

void PeerConnection::close_as_refused(const std::string& address, Bytes refusal) {
  Refusal decoded;
  Decoder decoder(refusal);
  decoder(decoded);
  const bool is_elsewhere = decoded.kind == RefusalKind::other_site;
  close_cause_ = is_elsewhere ? detail::Cause::other_site : detail::Cause::rejected;
  close(address + " refused the connection: " + decoded.why);
}

void PeerConnection::read(Received received, net::Stream::Closed closed) {
  if (!stream_->is_open()) return closed(std::string(net::Stream::peer_closed));
  received_ = std::move(received);
  stream_->on_closed(std::move(closed));
  read_more();
}

void PeerConnection::read_more() {
  if (in_.size() < filled_ + read_bytes) {
    // Who announces a large message may never send it: memory is taken as that arrives, in steps
    // that are few enough to copy little.
    constexpr std::size_t growth = 4;
    in_.resize(std::max(filled_, std::min(awaited_, growth * filled_)) + read_bytes);
  }
  stream_->read(std::span(in_).subspan(filled_), [self = shared_from_this()](std::size_t size) {
    self->filled_ += size;
    self->bytes_read_ += size;
    const bool was_full = self->filled_ == self->in_.size();
    if (!self->take_messages()) return;
    // The messages that a peer sends together should be read, and then stored, together.
    if (was_full && self->in_.size() <= burst_bytes_max / 2 &&
        self->stream_->trust_level() == net::Trust::full)
      self->in_.resize(2 * self->in_.size());
    if (self->progress_) self->progress_(self->bytes_read_, self->filled_ != 0);
    self->read_more();
  });
}

// Hands over what is complete. False: the connection is at its end.
bool PeerConnection::take_messages() {
  std::size_t at = 0;
  awaited_ = 0;
  while (stream_->is_open() && filled_ - at >= head_bytes) {
    std::array<std::uint32_t, 3> head{};
    std::memcpy(head.data(), in_.data() + at, head_bytes);
    const auto [envelope_size, payload_size, check] = head;
    if (std::size_t{envelope_size} + payload_size > bytes_max()) {
      close("received a message that is too large or of another protocol");
      return false;
    }
    const std::size_t size = head_bytes + envelope_size + payload_size;
    if (filled_ - at < size) {
      awaited_ = size;
      break;
    }
    const Bytes envelope(in_.data() + at + head_bytes, envelope_size);
    const Bytes payload(in_.data() + at + head_bytes + envelope_size, payload_size);
    if (check_of(envelope, payload) != check) {
      close("a message does not match its checksum");
      return false;
    }
    received_(envelope, payload);
    at += size;
  }
  if (at != 0) std::memmove(in_.data(), in_.data() + at, filled_ - at);
  filled_ -= at;
  if (filled_ == 0) give_back(in_);
  return stream_->is_open();
}

bool PeerConnection::write(Bytes envelope, std::vector<std::byte> payload) {
  if (io_ != nullptr && payload.size() <= coalesced_bytes_max)
    return add_to_batch(envelope, payload);
  flush();
  const auto message = std::make_shared<OutgoingMessage>();
  message->head = head_of(envelope, payload);
  message->envelope.assign(envelope.begin(), envelope.end());
  message->payload = std::move(payload);
  const bool queued = stream_->write(
      {std::as_bytes(std::span(message->head)), message->envelope, message->payload}, message);
  if (queued) bytes_written_ += head_bytes + message->envelope.size() + message->payload.size();
  return queued;
}

bool PeerConnection::add_to_batch(Bytes envelope, Bytes payload) {
  if (!stream_->is_open() || stream_->queued_bytes() > stream_options().queued_bytes_max)
    return false;
  if (batch_.empty()) asio::post(*io_, [self = shared_from_this()] { self->flush(); });
  // Reserved first, so that a message is never added in part.
  const std::size_t size = batch_.size() + head_bytes + envelope.size() + payload.size();
  if (size > batch_.capacity()) batch_.reserve(std::max(2 * size, last_batch_bytes_));
  const auto head = head_of(envelope, payload);
  for (const Bytes part : {Bytes(std::as_bytes(std::span(head))), envelope, payload})
    batch_.insert(batch_.end(), part.begin(), part.end());
  return true;
}

void PeerConnection::flush() {
  if (batch_.empty()) return;
  last_batch_bytes_ = batch_.size();
  const auto batch = std::make_shared<const std::vector<std::byte>>(std::exchange(batch_, {}));
  if (stream_->write({Bytes(*batch)}, batch)) bytes_written_ += batch->size();
}

}  // namespace varve::inline v0::raft
