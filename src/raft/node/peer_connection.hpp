// PeerConnection: the framing of messages between two nodes, over a net::Stream. One thread.
//
//   message = u32 size of the envelope, u32 size of the payload, u32 low half of XXH3 over both, envelope, payload
//
// The checksum is for plain text: TCP's own lets a wrong bit through now and then.
#pragma once

#include <asio/io_context.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "net/stream.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::raft {

class PeerConnection : public std::enable_shared_from_this<PeerConnection> {
 public:
  static constexpr std::uint32_t envelope_bytes_max = 64u << 10;
  static constexpr std::uint32_t payload_bytes_max = 64u << 20;
  static constexpr std::size_t message_bytes_max =
      std::size_t{envelope_bytes_max} + payload_bytes_max;

  using Received = std::function<void(Bytes envelope, Bytes payload)>;

  // The timeouts and limits of every connection between nodes.
  static net::StreamOptions stream_options() noexcept;

  explicit PeerConnection(std::shared_ptr<net::Stream> stream) : stream_(std::move(stream)) {}
  // `tls` is null for plain text.
  PeerConnection(asio::ip::tcp::socket socket, ssl_ctx_st* tls);

  // The stream's trust level sets the size limit of incoming messages: enough for a greeting, for
  // an administrative request, or message_bytes_max.
  net::Stream& stream() const noexcept { return *stream_; }

  // Calls `received` with each message until the connection ends, and then `closed` once.
  void read(Received received, net::Stream::Closed closed);

  // Queues a message. Returns false if the queue is full or the connection is closed.
  bool write(Bytes envelope, std::vector<std::byte> payload);

  // From now on, copies the small messages of one turn of `io` into one buffer, so that the
  // heartbeats of any number of logs take one write. Such messages are lost if memory runs out.
  void coalesce(asio::io_context& io) noexcept { io_ = &io; }

  // Calls `progress` after each later read, with all bytes so far and whether they end in a message.
  using Progress = std::function<void(std::uint64_t bytes, bool is_partial)>;
  void on_progress(Progress progress) { progress_ = std::move(progress); }
  std::uint64_t bytes_written() const noexcept { return bytes_written_ + batch_.size(); }

  void close(const std::string& why) { stream_->close(why); }
  // Closes the connection because the node at `address` has sent this encoded Refusal.
  void close_as_refused(const std::string& address, Bytes refusal);
  // Why the connection has ended: Cause::rejected, Cause::other_site or Cause::unspecified.
  detail::Cause close_cause() const noexcept {
    return stream_->has_tls_rejection() ? detail::Cause::rejected : close_cause_;
  }

 private:
  std::size_t bytes_max() const noexcept;
  void read_more();
  bool take_messages();
  bool add_to_batch(Bytes envelope, Bytes payload);
  void flush();

  const std::shared_ptr<net::Stream> stream_;
  Received received_;
  Progress progress_;
  std::uint64_t bytes_read_ = 0;
  std::uint64_t bytes_written_ = 0;
  std::vector<std::byte> in_;
  std::size_t filled_ = 0;
  std::size_t awaited_ = 0;  // size of the incomplete message at the start of `in_`, if known
  asio::io_context* io_ = nullptr;
  std::vector<std::byte> batch_;
  std::size_t last_batch_bytes_ = 0;
  detail::Cause close_cause_ = detail::Cause::unspecified;
};

}  // namespace varve::inline v0::raft
