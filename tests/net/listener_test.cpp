#include "net/listener.hpp"

#include <string>
#include <vector>

#include "site.hpp"
#include "support/certificates.hpp"
#include "support/log_tools.hpp"

namespace varve::test {
namespace {

TEST_CASE("net: a full listener closes its least trusted connection", "[net]") {
  const bool per_host = GENERATE(false, true);
  Site site({.connections_max = per_host ? 0U : 3U,
             .connections_per_host_max = per_host ? 3U : 0U,
             .stream = {.login_timeout = {}}});
  for (int i = 0; i < 3; ++i) site.connect();
  site.served.at(0)->stream->trust();
  site.served.at(1)->stream->trust(net::Trust::limited);

  for (const std::size_t victim : {2U, 1U}) {
    CHECK_FALSE(site.served.at(victim)->closed);
    site.connect();
    CHECK(site.served[victim]->closed);
    site.served.back()->stream->trust();
  }
  Peer& refused = site.connect();
  refused.read_all();
  REQUIRE(site.run_until([&] { return refused.closed.has_value(); }));
  CHECK(site.served.size() == 5);
  CHECK(site.refusals.size() == 3);

  site.served[0]->stream->close("");  // a closed connection no longer counts
  site.connect();
  CHECK(site.served.size() == 6);
}

TEST_CASE("net: unauthenticated connections have a limit of their own", "[net]") {
  Site site({.untrusted_max = 2, .stream = {.login_timeout = {}}});
  site.connect();
  site.served.at(0)->stream->trust();
  for (int i = 0; i < 3; ++i) site.connect();
  CHECK(site.refusals ==
        std::vector<std::string>{"there are too many unauthenticated connections"});
  CHECK_FALSE(site.served[0]->closed);
  CHECK(site.served.at(1)->closed);
}

TEST_CASE("net: a peer's certificate names exactly its own hosts", "[net]") {
  const Authority authority;
  Site site({},
            net::make_tls_context({authority.issue("IP:127.0.0.1"), ClientCertificates::required})
                .value());
  const Tls peer = authority.issue("DNS:a.test,DNS:*.pods.test,IP:127.0.0.2,IP:::1");
  site.connect(net::make_tls_context({peer}).value().get());
  const net::Stream& stream = *site.served.at(0)->stream;
  for (const char* host : {"a.test", "A.TEST", "x.pods.test", "127.0.0.2", "::1"}) {
    CAPTURE(host);
    CHECK(stream.certificate_names(host));
  }
  for (const char* host : {"", "b.test", "x.a.test", "x.y.pods.test", "127.0.0.1", "::2"}) {
    CAPTURE(host);
    CHECK_FALSE(stream.certificate_names(host));
  }
}

TEST_CASE("net: client certificates are off, optional or required", "[net]") {
  const auto mode = GENERATE(ClientCertificates::none, ClientCertificates::optional,
                             ClientCertificates::required);
  const Authority authority;
  Tls files = authority.issue("IP:127.0.0.1");
  if (mode == ClientCertificates::none) files.authority.clear();
  // A burst of one also exercises the timer that starts waiting handshakes.
  Site site({.handshake_burst = 1, .handshake_interval = std::chrono::milliseconds(30)},
            net::make_tls_context({files, mode}).value());

  const Tls alice = authority.issue("DNS:alice");
  site.connect(net::make_tls_context({alice}).value().get());
  const auto identity = site.served.at(0)->stream->peer_certificate();
  REQUIRE(identity.has_value() == (mode != ClientCertificates::none));
  CHECK(
      (!identity || (identity->subject == "CN=DNS:alice" && identity->common_name == "DNS:alice")));

  const net::TlsContext anonymous(SSL_CTX_new(TLS_client_method()));
  site.connect(anonymous.get());
  REQUIRE(site.refusals.size() == (mode == ClientCertificates::required ? 1U : 0U));
  CHECK((!site.refusals.empty() || !site.served.at(1)->stream->peer_certificate()));

  const Authority other;
  Tls foreign = other.issue("DNS:alice");
  foreign.authority = alice.authority;
  site.refusals.clear();
  site.connect(net::make_tls_context({foreign}).value().get());
  CHECK(site.refusals.empty() == (mode == ClientCertificates::none));
}

TEST_CASE("net: TLS 1.2 is accepted only if allowed", "[net]") {
  const auto minimum = GENERATE(TlsVersion::tls1_2, TlsVersion::tls1_3);
  const Authority authority;
  const Tls files = authority.issue("IP:127.0.0.1");
  Site site({}, net::make_tls_context({files, ClientCertificates::required, minimum}).value());
  const auto old =
      net::make_tls_context({files, ClientCertificates::required, TlsVersion::tls1_2}).value();
  SSL_CTX_set_max_proto_version(old.get(), TLS1_2_VERSION);
  CHECK(site.connect(old.get()).handshake_error->empty() == (minimum == TlsVersion::tls1_2));
}

TEST_CASE("net: an unusable TLS file is named", "[net]") {
  const Authority authority;
  Tls files = authority.issue("DNS:a");
  files.key = authority.issue("DNS:b").key;
  CHECK(fails_with(net::make_tls_context({files}), Errc::invalid_argument, {"DNS:b.key"}));
  files.certificate += ".missing";
  CHECK(fails_with(net::make_tls_context({files}), std::errc::no_such_file_or_directory,
                   {".missing"}));
}

}  // namespace
}  // namespace varve::test
