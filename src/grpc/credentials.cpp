// The file watcher of gRPC's C++ API would load files that TlsWatch refuses. Only the C API takes
// certificates from a callback.
#include "grpc/credentials.hpp"

#include <grpc/grpc.h>
#include <grpc/grpc_security.h>
#if __has_include(<grpc/credentials.h>)
#include <grpc/credentials.h>
#endif

#include <string>
#include <type_traits>
#include <utility>

namespace varve::inline v0::grpc {
namespace {

// Owns C credentials. In newer versions of gRPC, the base class does that.
template <class Base, bool = std::is_abstract_v<Base>>
class WrappedCredentials : public Base {
 public:
  explicit WrappedCredentials(grpc_server_credentials* native) : Base(native) {}
};

template <class Base>
class WrappedCredentials<Base, true> : public Base {
 public:
  explicit WrappedCredentials(grpc_server_credentials* native)
      : native_(native, &grpc_server_credentials_release) {}

 private:
  // NOLINTNEXTLINE(readability-identifier-naming): gRPC's. Calls check their own metadata.
  void SetAuthMetadataProcessor(const std::shared_ptr<::grpc::AuthMetadataProcessor>&) override {}
  // NOLINTNEXTLINE(readability-identifier-naming): gRPC's
  int AddPortToServer(const std::string& address, grpc_server* server) override {
    return grpc_server_add_http2_port(server, address.c_str(), native_.get());
  }

  std::unique_ptr<grpc_server_credentials, decltype(&grpc_server_credentials_release)> native_;
};

grpc_ssl_client_certificate_request_type request_type(ClientCertificates clients) {
  if (clients == ClientCertificates::none) return GRPC_SSL_DONT_REQUEST_CLIENT_CERTIFICATE;
  if (clients == ClientCertificates::optional)
    return GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY;
  return GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY;
}

class WatchedCredentials final : public WrappedCredentials<::grpc::ServerCredentials> {
 public:
  WatchedCredentials(const net::TlsWatch& tls, ClientCertificates clients)
      : WrappedCredentials(grpc_ssl_server_credentials_create_with_options(
            grpc_ssl_server_credentials_create_options_using_config_fetcher(request_type(clients),
                                                                            &fetch, this))),
        tls_(tls) {}

 private:
  // gRPC calls this under a lock, when the port is added and before each handshake.
  static grpc_ssl_certificate_config_reload_status fetch(
      void* credentials, grpc_ssl_server_certificate_config** config) {
    auto& self = *static_cast<WatchedCredentials*>(credentials);
    const auto pem = self.tls_.pem();
    if (std::exchange(self.given_, pem) == pem) return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const grpc_ssl_pem_key_cert_pair own{pem->key.c_str(), pem->certificate.c_str()};
    // gRPC asserts that there are roots, also if it asks for no client certificate and never uses
    // them. In any other case TlsWatch has an authority.
    const std::string& roots = pem->authority.empty() ? pem->certificate : pem->authority;
    *config = grpc_ssl_server_certificate_config_create(roots.c_str(), &own, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  const net::TlsWatch& tls_;
  std::shared_ptr<const net::TlsPem> given_;
};

}  // namespace

std::shared_ptr<::grpc::ServerCredentials> server_credentials(const net::TlsWatch& tls,
                                                              ClientCertificates clients) {
  if (!tls.pem()) return ::grpc::InsecureServerCredentials();
  return std::make_shared<WatchedCredentials>(tls, clients);
}

}  // namespace varve::inline v0::grpc
