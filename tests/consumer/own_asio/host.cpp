// A host with an Asio of its own starts a Kafka server and gets a reply from it.
#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/read.hpp>
#include <asio/steady_timer.hpp>
#include <asio/write.hpp>
#include <exception>
#include <iostream>
#include <string>

#include <varve/kafka/server.hpp>

int main() try {
  asio::io_context loop;
  asio::steady_timer timer(loop, std::chrono::milliseconds(1));
  timer.async_wait([](std::error_code) {});
  loop.run();

  auto broker = varve::stream::Broker::open(varve::stream::make_memory_volume()).value();
  const auto server = varve::kafka::Server::start(broker, {.listen = "127.0.0.1:0"}).value();
  const std::string& address = server.address();
  asio::ip::tcp::socket socket(loop);
  socket.connect({asio::ip::address_v4::loopback(),
                  static_cast<unsigned short>(std::stoi(address.substr(address.rfind(':') + 1)))});

  constexpr unsigned char correlation_id = 7;
  const std::array<unsigned char, 14> api_versions{0, 0, 0, 10, 0, 18,
                                                   0, 0, 0, 0,  0, correlation_id};
  asio::write(socket, asio::buffer(api_versions));
  std::array<unsigned char, 8> reply{};
  asio::read(socket, asio::buffer(reply));
  return reply.back() == correlation_id ? 0 : 1;
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
