#include "wire_client.hpp"

#include <netdb.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/time.h>

#include <cerrno>
#include <system_error>

#include <fmt/format.h>

#include "kafka/wire/diagnostics.hpp"
#include "kafka/wire/security.hpp"
#include "scram.hpp"

namespace varve::cli {
namespace {

// A search may find a record of 256 MiB. A TLS alert, read as a size, must still exceed this.
constexpr std::uint32_t response_bytes_max = 288u << 20;
// A listing may have more elements than the server accepts in a request.
constexpr std::size_t response_elements_max = 8u << 20;

struct StreamFailure {
  std::string text;
  detail::Cause cause = detail::Cause::unspecified;
};

// Why the last socket or OpenSSL call failed. errno must have been 0 before it.
StreamFailure stream_failure() {
  using detail::Cause;
  const int error = errno;
  const unsigned long tls_error = ERR_get_error();
  if (const char* reason = ERR_reason_error_string(tls_error)) {
    const bool is_eof = ERR_GET_LIB(tls_error) == ERR_LIB_SSL &&
                        ERR_GET_REASON(tls_error) == SSL_R_UNEXPECTED_EOF_WHILE_READING;
    return {reason, is_eof ? Cause::connection_closed : Cause::unspecified};
  }
  if (error == EAGAIN || error == EINPROGRESS)
    return {"no response within --timeout", Cause::no_response};
  if (error == 0 || error == ECONNRESET)
    return {"the broker closed the connection", Cause::connection_closed};
  StreamFailure failure{std::generic_category().message(error)};
  if (error == EPIPE) failure.cause = Cause::connection_closed;
  if (error == ECONNREFUSED) failure.cause = Cause::connection_refused;
  return failure;
}

}  // namespace

Error invalid_response() {
  return detail::advised(broker_error("the response is not valid"),
                         "; check that --broker is a Kafka listener");
}

Error WireClient::io_error() const {
  const StreamFailure failure = stream_failure();
  return connection_.unreachable(failure.text, failure.cause);
}

Result<std::unique_ptr<WireClient>> WireClient::connect(const Connection& connection) {
  std::unique_ptr<WireClient> client(new WireClient(connection));
  Result<void> opened;
  for (const BrokerAddress& broker : connection.brokers) {
    opened = client->open(broker);
    if (opened) break;
  }
  if (!opened) return opened.error();
  if (!connection.user.empty()) VARVE_CLI_TRY(client->log_in());
  return client;
}

Result<void> WireClient::open(const BrokerAddress& broker) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int code = ::getaddrinfo(broker.host.c_str(), broker.port.c_str(), &hints, &found))
    return connection_.unreachable(fmt::format("failed to resolve: {}", ::gai_strerror(code)),
                                   detail::Cause::unknown_host);
  const Owned<addrinfo, ::freeaddrinfo> addresses(found);
  const timeval timeout{connection_.timeout.count() / 1000,
                        connection_.timeout.count() % 1000 * 1000};
  for (const addrinfo* address = found; address != nullptr; address = address->ai_next) {
    const int socket = ::socket(address->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (socket < 0) continue;
    stream_.reset(BIO_new_socket(socket, BIO_CLOSE));
    ::setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    ::setsockopt(socket, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);  // and for connect
    if (::connect(socket, address->ai_addr, address->ai_addrlen) == 0)
      return connection_.tls ? start_tls(broker.host) : Result<void>();
  }
  return io_error();
}

Result<void> WireClient::start_tls(const std::string& host) {
  const Owned<SSL_CTX, SSL_CTX_free> context(SSL_CTX_new(TLS_client_method()));
  if (!context) return io_error();
  SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
  X509_STORE_set_flags(SSL_CTX_get_cert_store(context.get()), X509_V_FLAG_PARTIAL_CHAIN);
  if ((connection_.tls_ca.empty()
           ? SSL_CTX_set_default_verify_paths(context.get())
           : SSL_CTX_load_verify_file(context.get(), connection_.tls_ca.c_str())) != 1)
    return Error(Errc::invalid_argument, "--tls-ca: the file has no PEM certificate");
  if (!connection_.tls_cert.empty() &&
      (SSL_CTX_use_certificate_chain_file(context.get(), connection_.tls_cert.c_str()) != 1 ||
       SSL_CTX_use_PrivateKey_file(context.get(), connection_.tls_key.c_str(), SSL_FILETYPE_PEM) !=
           1))
    return Error(Errc::invalid_argument,
                 "--tls-cert and --tls-key must be a matching PEM pair: " + stream_failure().text);
  BIO* const tls = BIO_new_ssl(context.get(), 1);
  if (tls == nullptr) return io_error();
  stream_.reset(BIO_push(tls, stream_.release()));
  // The macros for these calls use C casts.
  SSL* ssl = nullptr;
  BIO_ctrl(tls, BIO_C_GET_SSL, 0, &ssl);
  std::string name = host;
  SSL_ctrl(ssl, SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, name.data());
  errno = 0;
  if (SSL_set1_host(ssl, host.c_str()) == 1 && BIO_do_handshake(tls) == 1) return {};
  const long verdict = SSL_get_verify_result(ssl);
  if (verdict == X509_V_OK) return io_error();
  return connection_.unreachable(
      fmt::format("certificate verify failed: {}", X509_verify_cert_error_string(verdict)));
}

Result<void> WireClient::receive(std::size_t size) {
  received_.resize(size);
  for (std::size_t done = 0, got = 0; done < size; done += got) {
    errno = 0;
    if (BIO_read_ex(stream_.get(), &received_[done], size - done, &got) != 1) return io_error();
  }
  return {};
}

Result<wire::Decoder> WireClient::exchange(const wire::Frame& request, const wire::Api& api,
                                           int version) {
  std::size_t sent = 0;
  for (const Bytes piece : request.pieces()) {
    for (Bytes rest = piece; !rest.empty(); rest = rest.subspan(sent)) {
      errno = 0;
      if (BIO_write_ex(stream_.get(), rest.data(), rest.size(), &sent) != 1) return io_error();
    }
  }
  const auto foreign = [&] { return connection_.unreachable("the reply is not a Kafka response"); };
  std::uint32_t size = 0;
  if (const Result<void> began = receive(sizeof size); !began) {
    // If the node tells its status, the flags and its descriptors are not at fault.
    if (api.key == wire::VarveStatusRequest::api.key || cluster_outage(connection_).empty())
      return began.error();
    return broker_error(fmt::format("{} did not answer {}: the cluster is unavailable",
                                    connection_.broker_list(), api.name));
  }
  wire::Decoder(bytes(received_), 0, false)(size);
  if (size > response_bytes_max) return foreign();
  VARVE_CLI_TRY(receive(size));
  wire::Decoder response(bytes(received_), version, api.flexible(version), response_elements_max);
  std::int32_t correlation = 0;
  response(correlation);
  if (correlation != correlation_) return foreign();
  response.skip_tags();
  return response;
}

Result<std::string> WireClient::authenticate(const std::string& token) {
  const auto response = call(wire::SaslAuthenticateRequest{{token}}, 2);
  if (!response) return response.error();
  if (const Result<void> outcome = check_outcome(*response, "SASL"); !outcome)
    return connection_.login_failed(outcome.error().context());
  return response->token.data;
}

Result<void> WireClient::log_in() {
  const std::string& mechanism = connection_.mechanism;
  const auto handshake = call(wire::SaslHandshakeRequest{mechanism}, 1);
  if (!handshake) return handshake.error();
  if (handshake->error != wire::Code::none)
    return connection_.login_failed("the broker does not offer " + mechanism);
  if (mechanism == "PLAIN") {
    // This may be a node that the first one has named.
    VARVE_CLI_TRY(connection_.check_may_send_secret());
    VARVE_CLI_TRY(authenticate('\0' + connection_.user + '\0' + connection_.password));
    return {};
  }
  ScramLogin scram(mechanism == "SCRAM-SHA-256" ? auth::Mechanism::scram_sha_256
                                                : auth::Mechanism::scram_sha_512,
                   connection_.user, connection_.password);
  const Result<std::string> challenge = authenticate(scram.first_message());
  if (!challenge) return challenge.error();
  const Result<std::string> proof = scram.final_message(*challenge);
  if (!proof) return proof.error();
  const Result<std::string> last = authenticate(*proof);
  if (!last) return last.error();
  if (scram.verify(*last)) return {};
  return connection_.login_failed("the broker did not prove that it knows the password");
}

}  // namespace varve::cli
