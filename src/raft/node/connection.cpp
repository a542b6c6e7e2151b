#include "raft/node/connection.hpp"

#define XXH_INLINE_ALL
#include <fcntl.h>
#include <netinet/tcp.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <asio/post.hpp>
#include <asio/write.hpp>
#include <chrono>
#include <cstring>
#include <new>
#include <utility>

#include <xxhash.h>

#include "net/address.hpp"

namespace varve::inline v0::raft {
namespace {

constexpr std::size_t head_bytes = 12;
constexpr std::size_t read_bytes = 64u << 10;
constexpr std::size_t stranger_bytes_max = 4u << 10;  // enough to say who one is

// Bounds the memory for messages to a peer that does not read them.
constexpr std::size_t waiting_bytes_max = 64u << 20;

// By itself, TCP tries ever more rarely to reach a peer that was cut off, and notices late that it
// is back. Giving up early and connecting anew is faster.
constexpr std::chrono::milliseconds silence_max{2000};
constexpr int idle_max_s = 10;  // then the system asks whether the other is still there

std::uint32_t check_of(Bytes envelope, Bytes payload) noexcept {
  const XXH64_hash_t first = XXH3_64bits(envelope.data(), envelope.size());
  return static_cast<std::uint32_t>(XXH3_64bits_withSeed(payload.data(), payload.size(), first));
}

// What is wrong with the certificate that is being looked at.
std::string describe(X509_STORE_CTX& checked, const std::string& host) {
  std::array<char, 200> name{};
  const X509* const certificate = X509_STORE_CTX_get_current_cert(&checked);
  if (certificate != nullptr)
    X509_NAME_oneline(X509_get_subject_name(certificate), name.data(), name.size());
  const int reason = X509_STORE_CTX_get_error(&checked);
  return "the certificate of '" + std::string(name.data()) + "': " +
         (reason == X509_V_ERR_HOSTNAME_MISMATCH ? "it does not name " + host
                                                 : X509_verify_cert_error_string(reason));
}

// A host that closed its standard output may print all the same: never to a peer.
void move_above_standard(asio::ip::tcp::socket& socket) {
  if (socket.native_handle() > STDERR_FILENO) return;
  asio::error_code error;
  const auto protocol = socket.local_endpoint(error).protocol();
  const int standard = socket.release(error);
  const int moved = ::fcntl(standard, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  ::close(standard);
  socket.assign(protocol, moved, error);
  if (error) ::close(moved);
}

// One large message must not cost its memory for as long as the connection lives.
void give_back(std::vector<std::byte>& buffer) {
  constexpr std::size_t kept_bytes_max = 8u << 20;
  if (buffer.capacity() > kept_bytes_max) buffer = std::vector<std::byte>();  // {} keeps it
}

}  // namespace

Error to_error(const std::error_code& code, std::string context) {
  if (code.category() == asio::system_category())
    return {std::error_code(code.value(), std::system_category()), std::move(context)};
  if (code.category() == asio::error::get_netdb_category() ||
      code.category() == asio::error::get_addrinfo_category())  // nobody has that name
    return {std::make_error_code(std::errc::no_such_device_or_address),
            std::move(context) + ": " + code.message()};
  return {code, std::move(context)};
}

void keep_from_programs(int socket) noexcept { ::fcntl(socket, F_SETFD, FD_CLOEXEC); }

Endpoints look_up(const std::string& address, asio::error_code& error) {
  const HostPort parts = split_address(address);
  asio::io_context io;
  Endpoints found;
  for (const auto& one : asio::ip::tcp::resolver(io).resolve(parts.host, parts.port, error))
    found.push_back(one.endpoint());
  return found;
}

void reach(asio::io_context& io, Endpoints endpoints, std::chrono::milliseconds patience,
           std::function<void(const asio::error_code& error, asio::ip::tcp::socket socket)> done) {
  const auto socket = std::make_shared<asio::ip::tcp::socket>(io);
  const auto timer = std::make_shared<asio::steady_timer>(io, patience);
  const asio::ip::tcp::endpoint to = endpoints.front();
  endpoints.erase(endpoints.begin());
  const auto tried = [&io, socket, timer, patience, rest = std::move(endpoints),
                      done = std::move(done)](const asio::error_code& error) {
    timer->cancel();
    if (error && !rest.empty()) return reach(io, rest, patience, done);
    const bool silent = error == asio::error::operation_aborted;
    done(silent ? make_error_code(asio::error::timed_out) : error, std::move(*socket));
  };
  // asio would open it as well, but hide why that fails.
  asio::error_code error;
  socket->open(to.protocol(), error);
  if (error) return tried(error);
  move_above_standard(*socket);  // not only once it is connected
  keep_from_programs(socket->native_handle());
  timer->async_wait([socket](const asio::error_code& stopped) {
    asio::error_code ignored;
    if (!stopped) socket->cancel(ignored);
  });
  socket->async_connect(to, tried);
}

Connection::Connection(asio::ip::tcp::socket socket, asio::ssl::context* tls)
    : socket_(std::move(socket)), context_(tls), stranger_(socket_.get_executor()) {
  move_above_standard(socket_);
  keep_from_programs(socket_.native_handle());
  asio::error_code ignored;
  socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
  socket_.set_option(asio::socket_base::keep_alive(true), ignored);
  const auto silence_ms = static_cast<unsigned>(silence_max.count());
  ::setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms,
               sizeof silence_ms);
  ::setsockopt(socket_.native_handle(), IPPROTO_TCP, TCP_KEEPIDLE, &idle_max_s, sizeof idle_max_s);
}

template <class Call>
void Connection::with_stream(Call&& call) {
  tls_ ? call(*tls_) : call(socket_);
}

void Connection::open(asio::ssl::stream_base::handshake_type side, const std::string& host,
                      std::function<void(const std::string& error)> done) {
  bytes_max_ = stranger_bytes_max;
  stranger_.expires_after(silence_max);
  stranger_.async_wait([weak = weak_from_this()](const asio::error_code& error) {
    const auto self = weak.lock();
    if (!error && self && !self->trusted_) self->close("it does not say who it is");
  });
  asio::error_code ignored;
  if (side == asio::ssl::stream_base::client &&
      socket_.local_endpoint(ignored) == socket_.remote_endpoint(ignored)) {
    // Where nobody listens the system connects a socket to itself, if it happens to choose that
    // port for it. No trace may be left, which would keep the port from whom it belongs to.
    socket_.set_option(asio::socket_base::linger(true, 0), ignored);
    socket_.close(ignored);
    return done(std::make_error_code(std::errc::connection_refused).message());
  }
  if (context_ == nullptr) return done("");
  tls_.emplace(socket_, *context_);
  // `this` outlives the handshake, which holds it.
  tls_->set_verify_callback([this, host, names_host = asio::ssl::host_name_verification(host)](
                                bool good, asio::ssl::verify_context& context) {
    try {  // no exception passes through OpenSSL's code
      if (good && !host.empty() && !names_host(good, context)) {
        good = false;
        // Else the other hears of an internal error, not of its certificate.
        X509_STORE_CTX_set_error(context.native_handle(), X509_V_ERR_HOSTNAME_MISMATCH);
      }
      if (!good) distrust_ = describe(*context.native_handle(), host);
      return good;
    } catch (const std::bad_alloc&) {
      return false;
    }
  });
  tls_->async_handshake(
      side, [self = shared_from_this(), done = std::move(done)](const asio::error_code& error) {
        done(!error                                    ? ""
             : error == asio::error::operation_aborted ? "TLS: no answer"
             : self->distrust_.empty()                 ? "TLS: " + error.message()
                                                       : "TLS: " + self->distrust_);
      });
}

void Connection::trust(std::size_t bytes_max) {
  trusted_ = true;
  bytes_max_ = bytes_max;
  stranger_.cancel();
}

bool Connection::certificate_names(const std::string& host) const {
  if (!tls_) return true;
  auto* const session =
      const_cast<asio::ssl::stream<asio::ip::tcp::socket&>&>(*tls_).native_handle();
  const std::unique_ptr<X509, decltype(&X509_free)> shown(SSL_get1_peer_certificate(session),
                                                          &X509_free);
  return shown != nullptr &&
         (X509_check_host(shown.get(), host.c_str(), host.size(), 0, nullptr) == 1 ||
          X509_check_ip_asc(shown.get(), host.c_str(), 0) == 1);
}

std::string Connection::remote() const {
  asio::error_code error;
  const auto endpoint = socket_.remote_endpoint(error);
  return error ? "somebody who is gone"
               : endpoint.address().to_string() + ":" + std::to_string(endpoint.port());
}

// ---- reading -----------------------------------------------------------------------------------

void Connection::read(Received received, Closed closed) {
  if (!open_) return closed(std::string(hung_up));  // before there was somebody to tell
  received_ = std::move(received);
  closed_ = std::move(closed);
  read_more();
}

void Connection::read_more() {
  if (!open_) return;
  if (in_.size() < filled_ + read_bytes) {
    // Who announces a large message may never send it: memory is taken as that arrives, in steps
    // that are few enough to copy little.
    constexpr std::size_t growth = 4;
    in_.resize(std::max(filled_, std::min(awaited_, growth * filled_)) + read_bytes);
  }
  with_stream([&](auto& stream) {
    stream.async_read_some(
        asio::buffer(in_.data() + filled_, in_.size() - filled_),
        [self = shared_from_this()](const asio::error_code& error, std::size_t size) {
          // Nobody says goodbye by TLS: messages tell where they end.
          if (error == asio::error::eof || error == asio::ssl::error::stream_truncated)
            return self->close(std::string(hung_up));
          if (error) return self->close(error.message());
          self->filled_ += size;
          try {
            if (self->take_messages()) self->read_more();
          } catch (const std::bad_alloc&) {
            self->close("there is no memory for what it says");
          }
        });
  });
}

// Hands over what is complete. False: the connection is at its end.
bool Connection::take_messages() {
  std::size_t at = 0;
  awaited_ = 0;
  while (open_ && filled_ - at >= head_bytes) {
    std::array<std::uint32_t, 3> head{};
    std::memcpy(head.data(), in_.data() + at, head_bytes);
    const auto [envelope_size, payload_size, check] = head;
    if (std::size_t{envelope_size} + payload_size > bytes_max_) {
      close("a message that is too large, or not ours");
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
  std::memmove(in_.data(), in_.data() + at, filled_ - at);
  filled_ -= at;
  if (filled_ == 0) give_back(in_);
  return open_;
}

// ---- writing -----------------------------------------------------------------------------------

bool Connection::write(std::vector<std::byte> envelope, std::vector<std::byte> payload) {
  if (!open_ || out_bytes_ > waiting_bytes_max) return false;
  Frame& frame = out_.emplace_back();
  frame.head = {static_cast<std::uint32_t>(envelope.size()),
                static_cast<std::uint32_t>(payload.size()), check_of(envelope, payload)};
  out_bytes_ += envelope.size() + payload.size();
  frame.envelope = std::move(envelope);
  frame.payload = std::move(payload);
  if (writing_ == 0) write_soon();
  return true;
}

// Whatever else there is to say until then goes along: heartbeats of all logs, say.
void Connection::write_soon() {
  if (about_to_write_) return;
  asio::post(socket_.get_executor(), [self = shared_from_this()] {
    self->about_to_write_ = false;
    if (self->open_ && self->writing_ == 0) self->write_more();
  });
  about_to_write_ = true;
}

void Connection::write_more() {
  try {
    write_some();
  } catch (const std::exception& error) {
    // Nothing is on its way that would end, and have more follow.
    writing_ = 0;
    close(error.what());
  }
}

void Connection::write_some() {
  std::vector<asio::const_buffer> buffers;
  constexpr std::size_t at_once = 64;  // frames of three buffers each
  writing_ = std::min(out_.size(), at_once);
  for (std::size_t i = 0; i < writing_; ++i) {
    const Frame& frame = out_[i];
    buffers.emplace_back(frame.head.data(), head_bytes);
    buffers.emplace_back(frame.envelope.data(), frame.envelope.size());
    buffers.emplace_back(frame.payload.data(), frame.payload.size());
  }
  if (tls_) {  // else each of them would be encrypted and sent by itself
    joined_.resize(asio::buffer_size(buffers));
    asio::buffer_copy(asio::buffer(joined_), buffers);
    buffers = {asio::buffer(joined_)};
  }
  with_stream([&](auto& stream) {
    asio::async_write(stream, buffers,
                      [self = shared_from_this()](const asio::error_code& error, std::size_t) {
                        for (; self->writing_ > 0; --self->writing_) {
                          const Frame& sent = self->out_.front();
                          self->out_bytes_ -= sent.envelope.size() + sent.payload.size();
                          self->out_.pop_front();
                        }
                        give_back(self->joined_);
                        if (error) return self->close(error.message());
                        if (!self->out_.empty()) self->write_more();
                      });
  });
}

void Connection::close(const std::string& why) {
  if (!std::exchange(open_, false)) return;
  asio::error_code ignored;
  stranger_.cancel();
  socket_.shutdown(asio::ip::tcp::socket::shutdown_both, ignored);
  socket_.close(ignored);
  const Closed closed = std::exchange(closed_, nullptr);
  if (closed) closed(why);
}

}  // namespace varve::inline v0::raft
