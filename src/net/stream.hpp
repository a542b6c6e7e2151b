// Stream: one TCP or TLS connection, with deadlines and a bounded write queue. It knows no framing.
#pragma once

#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "net/loan.hpp"
#include "varve/tls.hpp"
#include "varve/types.hpp"

struct ssl_ctx_st;  // NOLINT(readability-identifier-naming): OpenSSL's SSL_CTX

namespace varve::inline v0::net {

// A duration of zero turns a timeout off.
struct StreamOptions {
  // From the start of the handshake until trust() is called.
  std::chrono::milliseconds login_timeout{10'000};
  // How long queued data may wait without the peer accepting any of it.
  std::chrono::milliseconds write_timeout{60'000};
  // write() refuses while more than this is queued.
  std::size_t queued_bytes_max = std::size_t{64} << 20;
  // TCP_KEEPIDLE: idle time before the kernel probes the peer.
  std::chrono::seconds keepalive{60};
  // TCP_USER_TIMEOUT: how long sent data may stay unacknowledged.
  std::chrono::milliseconds unacknowledged_timeout{0};
  // How long a queued message may refer to a mapped file before its unsent part is copied.
  std::chrono::milliseconds loan_timeout{250};
  // Released when the Stream is destroyed.
  std::shared_ptr<void> held{};
};

// A full Listener closes its least trusted connection to admit a new one, but never a `full` one.
enum class Trust : std::uint8_t { none, limited, full };

// Create it with std::make_shared. Call every member on the one thread that runs the socket's
// io_context; callbacks run there too. Pending operations keep the Stream alive.
class Stream : public std::enable_shared_from_this<Stream> {
 public:
  // Reasons for closing, besides system errors and the caller's own.
  static constexpr std::string_view peer_closed = "the peer closed the connection";
  static constexpr std::string_view login_expired = "the peer did not identify itself in time";
  static constexpr std::string_view write_expired = "the peer stopped reading";
  static constexpr std::string_view loan_damaged = "a file became unreadable while it was sent";

  enum class Side : std::uint8_t { client, server };
  enum class AtEnd : std::uint8_t { close, report };
  using Closed = std::function<void(const std::string& why)>;

  // `tls` is null for plain text. The Stream takes a reference of its own.
  Stream(asio::ip::tcp::socket socket, ssl_ctx_st* tls, const StreamOptions& options = {});
  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;
  ~Stream();

  // Starts the login timeout and, with TLS, the handshake; a Listener has done this already.
  // `host` is the name that the peer's certificate must have, or empty for any. `done` gets an
  // empty string on success.
  void handshake(Side side, const std::string& host,
                 std::function<void(const std::string& error)> done);

  // Ends the login timeout. Call it once the peer is authenticated, or needs no authentication.
  void trust(Trust level = Trust::full) noexcept;
  Trust trust_level() const noexcept { return trust_; }

  // `closed` is called once, when either side closes, or at once if that has happened. The Stream
  // then drops all its callbacks, so they may own the Stream's owner.
  void on_closed(Closed closed);

  // Reads at least one byte into `into` and calls `done` with the count. On an error or the end of
  // the stream it closes instead. One read at a time; to pause, do not start the next. `done` is
  // kept until the buffer is no longer used, so let it own the buffer. If `done` throws, the Stream
  // closes. With AtEnd::report, the end of the stream is a count of 0, and writing still works
  // until the next read, which closes.
  void read(std::span<std::byte> into, std::function<void(std::size_t size)> done,
            AtEnd at_end = AtEnd::close);

  // Queues one message made of `parts`, which `owner` keeps alive. Messages queued during one turn
  // of the event loop are sent together. Returns false, and queues nothing, if the Stream is closed
  // or the queue is full.
  //
  // With a `loan`, that keeps the parts alive instead. This thread reads them only while they are
  // in memory and current. Otherwise, and after `loan_timeout` so that a slow peer pins no file, the
  // loan is recalled: its own thread copies and verifies the unsent bytes. With TLS it always is.
  bool write(std::vector<Bytes> parts, std::shared_ptr<const void> owner,
             std::shared_ptr<const Loan> loan = {});
  bool write(std::string message);
  std::size_t queued_bytes() const noexcept { return queued_bytes_; }
  // Called whenever queued_bytes() has decreased: the place to resume reading.
  void on_written(std::function<void()> written);

  // Closes with the reason `why` after `timeout`, replacing the previous deadline. Cheap enough to
  // call for every request. `why` must outlive the Stream: use a literal.
  void set_deadline(std::chrono::milliseconds timeout, std::string_view why);
  void clear_deadline() noexcept;

  // Discards what is queued; if nothing is, tries to send TLS's closing alert. Does nothing if already closed.
  void close(const std::string& why);
  // Sends what is queued, then closes once the peer does, or after two seconds. Reads are no longer
  // reported.
  void close_after_writes(std::string why);
  bool is_open() const noexcept { return open_; }
  // Whether the end of the peer's stream has arrived, even behind unread data. A system call.
  bool has_peer_closed() noexcept;

  bool is_encrypted() const noexcept { return tls_ != nullptr; }
  // Whether the stream failed because it rejected the peer's certificate or received a TLS alert.
  bool has_tls_rejection() const noexcept { return has_tls_rejection_; }
  // The peer's verified certificate, if it presented one.
  std::optional<CertificateIdentity> peer_certificate() const;
  // Whether that certificate is valid for this DNS name or IP address. True for plain text.
  bool certificate_names(const std::string& host) const;

  // Both stay valid after closing. An IPv4 peer of an IPv6 socket has its IPv4 address.
  const asio::ip::tcp::endpoint& remote_endpoint() const noexcept { return remote_; }
  const asio::ip::tcp::endpoint& local_endpoint() const noexcept { return local_; }
  std::string remote() const;  // HOST:PORT

 private:
  using Clock = std::chrono::steady_clock;
  struct Session;  // TLS state; defined in the source file, to keep OpenSSL out of this header
  struct Message {
    std::vector<Bytes> parts{};
    std::shared_ptr<const void> owner{};
    std::shared_ptr<const Loan> loan{};
    bool recalled = false;          // nothing more of it is sent until the copy arrives
    std::vector<std::byte> copy{};  // replaces the loan
  };
  struct Deadline {
    Clock::time_point at = Clock::time_point::max();
    std::string_view why{};
  };

  void arm(Deadline& deadline, std::chrono::milliseconds timeout, std::string_view why);
  void wait_until(Clock::time_point at);
  void check_deadlines();
  void write_soon();
  void start_write();
  std::vector<asio::const_buffer> gather(std::size_t bytes_max) const;
  void write_lent(const auto& completed);
  void recall(Message& message);
  void end_loan(const Loan* loan, std::optional<std::vector<std::byte>> copy);
  void count_returned_loan() noexcept;
  void close_after_error(const asio::error_code& error);
  void finish_write(const asio::error_code& error, std::size_t size);
  void dequeue(std::size_t size);
  void close_if_throws(const auto& action);
  void start_lingering();
  void end_output();
  void discard_input(const std::shared_ptr<std::vector<std::byte>>& scratch);

  asio::ip::tcp::socket socket_;
  ssl_ctx_st* const context_;
  const StreamOptions options_;
  std::unique_ptr<Session> tls_;
  asio::ip::tcp::endpoint remote_;
  asio::ip::tcp::endpoint local_;
  Trust trust_ = Trust::none;
  bool open_ = true;
  bool input_ended_ = false;
  bool has_tls_rejection_ = false;
  std::optional<std::string> closing_;  // the reason, once closing has been requested
  Closed closed_;
  std::function<void()> written_;

  asio::steady_timer timer_;
  Clock::time_point timer_at_ = Clock::time_point::max();
  Deadline login_deadline_;
  Deadline write_deadline_;
  Deadline caller_deadline_;
  Deadline loan_deadline_;

  std::deque<Message> queue_;
  std::size_t next_part_ = 0;  // of the first message; sent bytes are removed from its parts
  std::size_t queued_bytes_ = 0;
  std::size_t loans_ = 0;     // queued messages that have one
  bool writing_ = false;      // a write is posted or in progress
  bool awaits_copy_ = false;  // writing continues when the first message has it
};

}  // namespace varve::inline v0::net
