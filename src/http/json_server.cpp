#include "varve/http/json_server.hpp"

#include <utility>

#include "http/gateway.hpp"
#include "http/json_connection.hpp"
#include "varve/detail/base/dispose.hpp"

namespace varve::inline v0::http {

struct JsonServer::Impl {
  Impl(Context settings, const JsonServerOptions& options)
      : gateway(std::move(settings), [topic = options.topic](Context& context, const auto& socket) {
          return std::make_shared<JsonConnection>(context, socket, topic);
        }) {}

  Gateway gateway;
};

Result<void> check_options(const JsonServerOptions& options) {
  if (const stream::Status valid = stream::check_topic_name(options.topic); !valid.ok())
    return Error(Errc::invalid_argument, "topic: " + valid.message);
  return check_listener(options.listen, options.limits);
}

Result<JsonServer> JsonServer::start(stream::Broker& broker, const JsonServerOptions& options) {
  auto impl = start_gateway<Impl>(broker, "json-tcp", options);
  if (!impl) return impl.error();
  return JsonServer(*std::move(impl));
}

JsonServer::JsonServer(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
JsonServer::JsonServer(JsonServer&&) noexcept = default;
JsonServer& JsonServer::operator=(JsonServer&& other) noexcept {
  const JsonServer replaced(std::exchange(impl_, std::move(other.impl_)));
  return *this;
}
JsonServer::~JsonServer() { detail::dispose(impl_); }

void JsonServer::stop() noexcept {  // NOLINT(bugprone-exception-escape)
  if (impl_) impl_->gateway.stop();
}

const std::string& JsonServer::address() const& noexcept { return impl_->gateway.address(); }

}  // namespace varve::inline v0::http
