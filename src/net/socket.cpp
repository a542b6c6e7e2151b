#include "net/socket.hpp"

#include <fcntl.h>
#include <unistd.h>

#include <asio/steady_timer.hpp>
#include <memory>
#include <utility>

#include "net/address.hpp"

namespace varve::inline v0::net {
namespace {

void move_above_standard_streams(asio::ip::tcp::socket& socket) {
  if (socket.native_handle() > STDERR_FILENO) return;
  asio::error_code error;
  const auto protocol = socket.local_endpoint(error).protocol();
  const int standard = socket.release(error);
  const int moved = ::fcntl(standard, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
  ::close(standard);
  socket.assign(protocol, moved, error);
  if (error) ::close(moved);
}

}  // namespace

Error to_error(const std::error_code& code, std::string context) {
  if (code.category() == asio::system_category())
    return {std::error_code(code.value(), std::system_category()), std::move(context)};
  if (code.category() == asio::error::get_netdb_category() ||
      code.category() == asio::error::get_addrinfo_category())  // an unknown host name
    return {std::make_error_code(std::errc::no_such_device_or_address),
            std::move(context) + ": " + code.message()};
  return {code, std::move(context)};
}

std::string to_text(const asio::ip::tcp::endpoint& endpoint) {
  return join_address(endpoint.address().to_string(), endpoint.port());
}

Endpoints look_up(const std::string& address, asio::error_code& error) {
  const HostPort parts = split_address(address);
  asio::io_context io;
  Endpoints found;
  for (const auto& one : asio::ip::tcp::resolver(io).resolve(parts.host, parts.port, error))
    found.push_back(one.endpoint());
  return found;
}

void close_on_exec(int socket) noexcept { ::fcntl(socket, F_SETFD, FD_CLOEXEC); }

void isolate(asio::ip::tcp::socket& socket) {
  move_above_standard_streams(socket);
  close_on_exec(socket.native_handle());
}

void connect(
    asio::io_context& io, Endpoints endpoints, std::chrono::milliseconds timeout,
    std::function<void(const asio::error_code& error, asio::ip::tcp::socket socket)> done) {
  const auto socket = std::make_shared<asio::ip::tcp::socket>(io);
  const auto timer = std::make_shared<asio::steady_timer>(io, timeout);
  const asio::ip::tcp::endpoint to = endpoints.front();
  endpoints.erase(endpoints.begin());
  const auto tried = [&io, socket, timer, timeout, rest = std::move(endpoints),
                      done = std::move(done)](const asio::error_code& error) {
    timer->cancel();
    if (error && !rest.empty()) return net::connect(io, rest, timeout, done);
    const bool silent = error == asio::error::operation_aborted;
    done(silent ? make_error_code(asio::error::timed_out) : error, std::move(*socket));
  };
  // Asio would open the socket itself, but hide why that fails.
  asio::error_code error;
  socket->open(to.protocol(), error);
  if (error) return tried(error);
  isolate(*socket);
  timer->async_wait([socket](const asio::error_code& stopped) {
    asio::error_code ignored;
    if (!stopped) socket->cancel(ignored);
  });
  socket->async_connect(to, tried);
}

}  // namespace varve::inline v0::net
