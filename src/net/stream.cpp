#include "net/stream.hpp"

#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <asio/post.hpp>
#include <asio/ssl.hpp>
#include <asio/write.hpp>
#include <memory>
#include <utility>

#include "net/residency.hpp"
#include "net/socket.hpp"
#include "net/tls_context.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/keep_openssl.hpp"

namespace varve::inline v0::net {
namespace {

constexpr std::size_t parts_per_write = 64;                     // Asio's limit for one system call
constexpr std::size_t lent_write_bytes = std::size_t{2} << 20;  // their pages are checked first
constexpr std::size_t tls_write_bytes = std::size_t{64} << 10;
constexpr std::size_t tls_buffer_kept_bytes = std::size_t{16} << 10;
constexpr std::chrono::milliseconds linger_max{2000};

// Asio creates these at their first use. Created before the application's globals, they are
// destroyed after them.
[[gnu::constructor(102)]] void create_asio_statics() {
  const asio::ssl::detail::openssl_init<> init;  // its end unloads OpenSSL's configuration
  (void)asio::system_category();
  (void)asio::error::get_netdb_category();
  (void)asio::error::get_addrinfo_category();
  (void)asio::error::get_misc_category();
  (void)asio::error::get_ssl_category();
  (void)asio::ssl::error::get_stream_category();
}

// Explains why the certificate under verification is rejected.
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

bool is_tls_alert(const asio::error_code& error) {
  const auto packed = static_cast<unsigned long>(static_cast<unsigned>(error.value()));
  // Reasons from this offset on are the peer's alerts, whose numbers take one byte.
  return error.category() == asio::error::get_ssl_category() &&
         ERR_GET_LIB(packed) == ERR_LIB_SSL && ERR_GET_REASON(packed) >= SSL_AD_REASON_OFFSET &&
         ERR_GET_REASON(packed) < SSL_AD_REASON_OFFSET + 256;
}

enum class NameKind { dns, ip };

// The handshake has verified the chain, so the certificate is its own trust anchor here and only the
// name is in question. OpenSSL 4.1 deprecates X509_check_host in favour of this.
bool has_name(X509& certificate, const std::string& host, NameKind kind) {
  const std::unique_ptr<X509_STORE, decltype(&X509_STORE_free)> store(X509_STORE_new(),
                                                                      X509_STORE_free);
  const std::unique_ptr<X509_STORE_CTX, decltype(&X509_STORE_CTX_free)> check(X509_STORE_CTX_new(),
                                                                              X509_STORE_CTX_free);
  bool named = false;
  // An empty name would turn the check off.
  if (!host.empty() && store && check && X509_STORE_add_cert(store.get(), &certificate) == 1 &&
      X509_STORE_CTX_init(check.get(), store.get(), &certificate, nullptr) == 1) {
    X509_VERIFY_PARAM* const wanted = X509_STORE_CTX_get0_param(check.get());
    X509_VERIFY_PARAM_set_flags(wanted, X509_V_FLAG_PARTIAL_CHAIN | X509_V_FLAG_NO_CHECK_TIME);
    const int set = kind == NameKind::dns
                        ? X509_VERIFY_PARAM_set1_host(wanted, host.c_str(), host.size())
                        : X509_VERIFY_PARAM_set1_ip_asc(wanted, host.c_str());
    named = set == 1 && X509_verify_cert(check.get()) == 1;
  }
  ERR_clear_error();  // or the next TLS call on this thread reports it
  return named;
}

asio::ip::tcp::endpoint unmapped(const asio::ip::tcp::endpoint& endpoint) {
  const asio::ip::address address = endpoint.address();
  if (!address.is_v6() || !address.to_v6().is_v4_mapped()) return endpoint;
  return {asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()), endpoint.port()};
}

void set_tcp_option(asio::ip::tcp::socket& socket, int option, std::int64_t value) {
  const auto narrow = static_cast<int>(value);
  if (value > 0) ::setsockopt(socket.native_handle(), IPPROTO_TCP, option, &narrow, sizeof narrow);
}

// Asio takes ownership of a context, so it gets a reference of its own.
asio::ssl::context borrow(SSL_CTX* context) {
  SSL_CTX_up_ref(context);
  return asio::ssl::context(context);
}

}  // namespace

struct Stream::Session {
  Session(asio::ip::tcp::socket& socket, SSL_CTX* native)
      : context(borrow(native)), stream(socket, context) {}

  bool verify(bool good, asio::ssl::verify_context& checked, const std::string& host) {
    if (good && !host.empty() && !asio::ssl::host_name_verification(host)(good, checked)) {
      good = false;
      // Otherwise the peer is told of an internal error, not of its certificate.
      X509_STORE_CTX_set_error(checked.native_handle(), X509_V_ERR_HOSTNAME_MISMATCH);
    }
    if (!good) rejection = describe(*checked.native_handle(), host);
    return good;
  }

  // For proxies that route by name. RFC 6066 allows neither an address nor a trailing dot.
  void send_server_name(std::string host) {
    if (host.ends_with('.')) host.pop_back();
    asio::error_code not_an_address;
    asio::ip::make_address(host, not_an_address);
    if (host.empty() || !not_an_address) return;
    SSL_ctrl(stream.native_handle(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name,
             host.data());
  }

  // Ends the output and returns the close_notify record, once. It is valid until the next TLS call.
  // Asio's own shutdown would wait for the peer's alert, which few send.
  Bytes closing_alert() noexcept {
    SSL* const ssl = stream.native_handle();
    if (SSL_is_init_finished(ssl) != 1 || (SSL_get_shutdown(ssl) & SSL_SENT_SHUTDOWN) != 0)
      return {};
    BIO* const out = BIO_new(BIO_s_mem());
    if (out == nullptr) return {};
    SSL_set0_wbio(ssl, out);
    SSL_shutdown(ssl);
    ERR_clear_error();
    char* data = nullptr;
    const auto size = BIO_ctrl(out, BIO_CTRL_INFO, 0, static_cast<void*>(&data));
    return std::as_bytes(std::span(data, static_cast<std::size_t>(size)));
  }

  asio::ssl::context context;
  asio::ssl::stream<asio::ip::tcp::socket&> stream;
  std::string rejection{};          // why the peer's certificate was not accepted
  std::vector<std::byte> joined{};  // small parts would otherwise become one TLS record each
};

Stream::Stream(asio::ip::tcp::socket socket, SSL_CTX* tls, const StreamOptions& options)
    : socket_(std::move(socket)), context_(tls), options_(options), timer_(socket_.get_executor()) {
  isolate(socket_);
  asio::error_code ignored;
  remote_ = unmapped(socket_.remote_endpoint(ignored));
  local_ = unmapped(socket_.local_endpoint(ignored));
  socket_.set_option(asio::ip::tcp::no_delay(true), ignored);
  socket_.set_option(asio::socket_base::keep_alive(options.keepalive.count() > 0), ignored);
  set_tcp_option(socket_, TCP_KEEPIDLE, options.keepalive.count());
  set_tcp_option(socket_, TCP_USER_TIMEOUT, options.unacknowledged_timeout.count());
  if (context_ != nullptr) SSL_CTX_up_ref(context_);
}

Stream::~Stream() { SSL_CTX_free(context_); }

// ---- handshake and identity --------------------------------------------------------------------

void Stream::handshake(Side side, const std::string& host,
                       std::function<void(const std::string& error)> done) {
  if (trust_ == Trust::none) arm(login_deadline_, options_.login_timeout, login_expired);
  if (side == Side::client && local_ == remote_) {
    // If nothing listens, the kernel may pick the target port as the source port and connect the
    // socket to itself. A reset leaves no trace that would keep the port from its owner.
    asio::error_code ignored;
    socket_.set_option(asio::socket_base::linger(true, 0), ignored);
    socket_.close(ignored);
    return done(std::make_error_code(std::errc::connection_refused).message());
  }
  if (context_ == nullptr) return done("");
  tls_ = std::make_unique<Session>(socket_, context_);
  if (side == Side::client) tls_->send_server_name(host);
  tls_->stream.set_verify_callback(
      [session = tls_.get(), host](bool good, asio::ssl::verify_context& checked) {
        // No exception may pass through OpenSSL.
        return detail::guarded([&] { good = session->verify(good, checked, host); }) && good;
      });
  tls_->stream.async_handshake(
      side == Side::client ? asio::ssl::stream_base::client : asio::ssl::stream_base::server,
      [self = shared_from_this(), done = std::move(done)](const asio::error_code& error) {
        if (!error) return done("");
        if (error == asio::error::operation_aborted) return done("TLS: no answer");
        self->has_tls_rejection_ = !self->tls_->rejection.empty() || is_tls_alert(error);
        done("TLS: " + (self->tls_->rejection.empty() ? error.message() : self->tls_->rejection));
      });
}

void Stream::trust(Trust level) noexcept {
  trust_ = level;
  login_deadline_ = {};
}

std::optional<CertificateIdentity> Stream::peer_certificate() const {
  return tls_ ? peer_identity(*tls_->stream.native_handle()) : std::nullopt;
}

bool Stream::certificate_names(const std::string& host) const {
  if (!tls_) return true;
  X509* const shown = SSL_get0_peer_certificate(tls_->stream.native_handle());
  return shown != nullptr &&
         (has_name(*shown, host, NameKind::dns) || has_name(*shown, host, NameKind::ip));
}

bool Stream::has_peer_closed() noexcept {
  pollfd watched{socket_.native_handle(), POLLRDHUP, 0};
  return ::poll(&watched, 1, 0) > 0;
}

std::string Stream::remote() const { return to_text(remote_); }

// ---- deadlines ---------------------------------------------------------------------------------

void Stream::set_deadline(std::chrono::milliseconds timeout, std::string_view why) {
  if (!closing_) arm(caller_deadline_, timeout, why);
}

void Stream::clear_deadline() noexcept {
  if (!closing_) caller_deadline_ = {};
}

// The timer is only ever moved forward in time by expiring, so extending a deadline costs nothing.
void Stream::arm(Deadline& deadline, std::chrono::milliseconds timeout, std::string_view why) {
  constexpr std::chrono::milliseconds longest = std::chrono::hours(24 * 365);  // fits the clock
  deadline = {};
  if (timeout.count() <= 0 || !open_) return;
  deadline = {Clock::now() + std::min(timeout, longest), why};
  if (deadline.at < timer_at_) wait_until(deadline.at);
}

void Stream::wait_until(Clock::time_point at) {
  timer_at_ = Clock::time_point::max();
  timer_.expires_at(at);
  timer_.async_wait([weak = weak_from_this()](const asio::error_code& error) {
    const auto self = weak.lock();
    if (!error && self) self->close_if_throws([&] { self->check_deadlines(); });
  });
  timer_at_ = at;
}

void Stream::check_deadlines() {
  timer_at_ = Clock::time_point::max();
  const auto now = Clock::now();
  if (loan_deadline_.at <= now) {
    loan_deadline_ = {};
    for (Message& message : queue_) recall(message);
  }
  const Deadline first =
      std::min({login_deadline_, write_deadline_, caller_deadline_, loan_deadline_},
               [](const Deadline& a, const Deadline& b) { return a.at < b.at; });
  if (!open_ || first.at == Clock::time_point::max()) return;
  if (first.at <= now) return close(std::string(first.why));
  wait_until(first.at);
}

// ---- reading -----------------------------------------------------------------------------------

void Stream::read(std::span<std::byte> into, std::function<void(std::size_t size)> done,
                  AtEnd at_end) {
  if (!open_ || closing_) return;
  if (input_ended_) return close(std::string(peer_closed));  // Asio reports the end only once
  auto completed = [self = shared_from_this(), at_end, done = std::move(done)](
                       const asio::error_code& error, std::size_t size) {
    self->close_if_throws([&] {
      if (self->closing_) return;
      // Few peers end TLS with an alert; every protocol here delimits its own messages.
      const bool ended = error == asio::error::eof || error == asio::ssl::error::stream_truncated;
      if (ended && at_end == AtEnd::close) return self->close(std::string(peer_closed));
      if (error && !ended) return self->close_after_error(error);
      self->input_ended_ = ended;
      if (self->open_) done(size);
    });
  };
  const auto buffer = asio::buffer(into.data(), into.size());
  if (tls_) return tls_->stream.async_read_some(buffer, std::move(completed));
  socket_.async_read_some(buffer, std::move(completed));
}

// ---- writing -----------------------------------------------------------------------------------

bool Stream::write(std::vector<Bytes> parts, std::shared_ptr<const void> owner,
                   std::shared_ptr<const Loan> loan) {
  if (!open_ || closing_ || queued_bytes_ > options_.queued_bytes_max) return false;
  std::erase_if(parts, [](Bytes part) { return part.empty(); });
  if (parts.empty()) return true;
  if (!writing_) write_soon();
  Message& queued =
      queue_.emplace_back(Message{std::move(parts), std::move(owner), std::move(loan)});
  for (const Bytes part : queued.parts) queued_bytes_ += part.size();
  if (!queued.loan) return true;
  ++loans_;
  if (loan_deadline_.at == Clock::time_point::max()) arm(loan_deadline_, options_.loan_timeout, {});
  return true;
}

bool Stream::write(std::string message) {
  const auto owner = std::make_shared<const std::string>(std::move(message));
  return write({std::as_bytes(std::span(*owner))}, owner);
}

void Stream::on_written(std::function<void()> written) {
  if (open_) written_ = std::move(written);
}

void Stream::write_soon() {
  asio::post(socket_.get_executor(),
             [self = shared_from_this()] { self->close_if_throws([&] { self->start_write(); }); });
  writing_ = true;
}

// A lent message is written by itself.
std::vector<asio::const_buffer> Stream::gather(std::size_t bytes_max) const {
  std::vector<asio::const_buffer> buffers;
  std::size_t part = next_part_;
  for (const Message& message : queue_) {
    if (message.loan && !buffers.empty()) break;
    for (; part < message.parts.size(); ++part) {
      if (buffers.size() == parts_per_write || bytes_max == 0) return buffers;
      const Bytes bytes = message.parts[part];
      bytes_max -= buffers.emplace_back(bytes.data(), std::min(bytes.size(), bytes_max)).size();
    }
    if (message.loan) break;
    part = 0;
  }
  return buffers;
}

// No pending operation may refer to the buffers, because end_loan() replaces them.
void Stream::write_lent(const auto& completed) {
  Message& message = queue_.front();
  std::vector<asio::const_buffer> buffers = gather(lent_write_bytes);
  // A page that fails reads as zeros. So the last byte is sent alone, after one more check, and the
  // peer never gets a whole message that is wrong.
  const bool reaches_end = next_part_ + buffers.size() == message.parts.size() &&
                           buffers.back().size() == message.parts.back().size();
  const bool is_last_byte = reaches_end && asio::buffer_size(buffers) == 1;
  if (tls_ || !message.loan->is_current() || !is_resident(socket_, buffers)) recall(message);
  awaits_copy_ = message.recalled;
  if (awaits_copy_) return;
  if (reaches_end && !is_last_byte)
    buffers.back() = asio::buffer(buffers.back(), buffers.back().size() - 1);
  asio::error_code error;
  if (!socket_.non_blocking()) socket_.non_blocking(true, error);
  const std::size_t size = error ? 0 : socket_.send(buffers, is_last_byte ? 0 : MSG_MORE, error);
  if (error == asio::error::fault) return close(std::string(loan_damaged));
  if (error != asio::error::would_block)
    return asio::post(socket_.get_executor(), [completed, error, size] { completed(error, size); });
  socket_.async_wait(asio::socket_base::wait_write,
                     [completed](const asio::error_code& waited) { completed(waited, 0); });
}

void Stream::recall(Message& message) {
  if (!message.loan || std::exchange(message.recalled, true)) return;
  const auto copy = std::make_shared<std::optional<std::vector<std::byte>>>();
  message.loan->offload(
      [copy, loan = message.loan, parts = message.parts] {
        std::size_t size = 0;
        for (const Bytes part : parts) size += part.size();
        std::vector<std::byte> joined;
        joined.reserve(size);
        for (const Bytes part : parts) joined.insert(joined.end(), part.begin(), part.end());
        if (loan->verify()) *copy = std::move(joined);
      },
      [weak = weak_from_this(), copy, loan = message.loan] {
        if (const auto self = weak.lock())
          self->close_if_throws([&] { self->end_loan(loan.get(), std::move(*copy)); });
      });
}

// `copy` has what was unsent at the recall. A write may have completed since.
void Stream::end_loan(const Loan* loan, std::optional<std::vector<std::byte>> copy) {
  const auto message =
      std::ranges::find_if(queue_, [loan](const Message& one) { return one.loan.get() == loan; });
  if (message == queue_.end()) return;
  if (!copy) return close(std::string(loan_damaged));
  message->copy = *std::move(copy);
  Bytes rest = message->copy;
  for (std::size_t i = message->parts.size(); i-- > 0;) {
    auto& part = message->parts[i];
    part = rest.last(part.size());
    rest = rest.first(rest.size() - part.size());
  }
  message->loan = nullptr;
  count_returned_loan();
  if (std::exchange(awaits_copy_, false)) start_write();
}

void Stream::count_returned_loan() noexcept {
  if (--loans_ == 0) loan_deadline_ = {};
}

void Stream::start_write() {
  writing_ = open_ && !queue_.empty();
  if (!writing_) {
    write_deadline_ = {};
    if (open_ && closing_) start_lingering();
    return;
  }
  arm(write_deadline_, options_.write_timeout, write_expired);
  auto completed = [self = shared_from_this()](const asio::error_code& error, std::size_t size) {
    self->close_if_throws([&] { self->finish_write(error, size); });
  };
  if (queue_.front().loan) return write_lent(completed);
  const std::vector<asio::const_buffer> buffers = gather(tls_ ? tls_write_bytes : queued_bytes_);
  if (!tls_) return socket_.async_write_some(buffers, std::move(completed));
  tls_->joined.resize(asio::buffer_size(buffers));
  asio::buffer_copy(asio::buffer(tls_->joined), buffers);
  asio::async_write(tls_->stream, asio::buffer(tls_->joined), std::move(completed));
}

void Stream::close_after_error(const asio::error_code& error) {
  if (is_tls_alert(error)) has_tls_rejection_ = true;
  close(error.message());
}

void Stream::finish_write(const asio::error_code& error, std::size_t size) {
  if (error) return close_after_error(error);
  if (!open_) return;
  dequeue(size);
  if (tls_ && queue_.empty() && tls_->joined.capacity() > tls_buffer_kept_bytes)
    tls_->joined = std::vector<std::byte>();
  // The callback may close the Stream, which must not destroy it while it runs.
  if (auto written = std::exchange(written_, nullptr)) {
    written();
    if (open_ && !written_) written_ = std::move(written);
  }
  start_write();
}

void Stream::dequeue(std::size_t size) {
  queued_bytes_ -= size;
  while (size > 0) {
    Bytes& part = queue_.front().parts[next_part_];
    const std::size_t sent = std::min(size, part.size());
    part = part.subspan(sent);
    size -= sent;
    if (!part.empty() || ++next_part_ < queue_.front().parts.size()) continue;
    // Its owner's destructor may use the Stream, so the queue is consistent by then.
    const Message done = std::move(queue_.front());
    queue_.pop_front();
    next_part_ = 0;
    if (done.loan) count_returned_loan();
  }
}

// ---- closing -----------------------------------------------------------------------------------

void Stream::on_closed(Closed closed) {
  if (!open_) return closed(closing_.value_or(std::string(peer_closed)));
  closed_ = std::move(closed);
}

// After an exception nothing may be pending that would ever continue or end the connection.
void Stream::close_if_throws(const auto& action) {
  if (!detail::guarded(action)) close("out of memory");  // short enough not to allocate
}

void Stream::close_after_writes(std::string why) {
  if (!open_ || closing_) return;
  closing_ = std::move(why);
  if (!writing_) write_soon();
}

// Closing a socket with unread input resets the connection, and the peer may then lose the last
// reply. So input is discarded until the peer closes too.
void Stream::start_lingering() {
  asio::error_code ignored;
  socket_.cancel(ignored);  // a pending read would take the only notice of the end of the stream
  end_output();
  arm(caller_deadline_, linger_max, {});
  discard_input(std::make_shared<std::vector<std::byte>>(tls_buffer_kept_bytes));
}

void Stream::end_output() {
  const auto shut = [self = shared_from_this()](asio::error_code ignored, std::size_t) {
    self->socket_.shutdown(asio::ip::tcp::socket::shutdown_send, ignored);
  };
  if (!tls_) return shut({}, 0);
  const Bytes alert = tls_->closing_alert();
  tls_->joined.assign(alert.begin(), alert.end());
  asio::async_write(socket_, asio::buffer(tls_->joined), shut);
}

void Stream::discard_input(const std::shared_ptr<std::vector<std::byte>>& scratch) {
  socket_.async_read_some(asio::buffer(*scratch), [self = shared_from_this(), scratch](
                                                      const asio::error_code& error, std::size_t) {
    self->close_if_throws([&] { error ? self->close("") : self->discard_input(scratch); });
  });
}

void Stream::close(const std::string& why) {
  if (!std::exchange(open_, false)) return;
  const auto self = weak_from_this().lock();  // the callbacks may hold the last reference
  asio::error_code ignored;
  timer_.cancel();
  // The alert says that the output is complete.
  if (const Bytes alert = tls_ && queue_.empty() ? tls_->closing_alert() : Bytes(); !alert.empty())
    ::send(socket_.native_handle(), alert.data(), alert.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
  socket_.shutdown(asio::ip::tcp::socket::shutdown_both, ignored);
  socket_.close(ignored);
  const Closed closed = std::exchange(closed_, nullptr);
  const auto written = std::exchange(written_, nullptr);
  queued_bytes_ = 0;
  queue_.clear();
  if (!closing_) detail::guarded([&] { closing_ = why; });
  if (closed) closed(closing_ ? *closing_ : why);
}

}  // namespace varve::inline v0::net
