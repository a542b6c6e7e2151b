// Name resolution, outgoing connections and error conversion for Asio's TCP sockets.
#pragma once

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <chrono>
#include <functional>
#include <string>
#include <vector>

#include "varve/result.hpp"

namespace varve::inline v0::net {

using Endpoints = std::vector<asio::ip::tcp::endpoint>;

// Converts Asio's error categories to the standard ones, which applications compare against.
Error to_error(const std::error_code& code, std::string context);

// HOST:PORT, with an IPv6 address in brackets.
std::string to_text(const asio::ip::tcp::endpoint& endpoint);

// Resolves HOST:PORT. Blocks for as long as the name servers take.
Endpoints look_up(const std::string& address, asio::error_code& error);

// Keeps the socket from programs that the application starts, which would hold its port.
void close_on_exec(int socket) noexcept;

// Also moves it off descriptors 0 to 2, so that an application that closed its standard output
// never prints to a peer.
void isolate(asio::ip::tcp::socket& socket);

// Tries the endpoints in order, each for at most `timeout`, until one accepts.
void connect(asio::io_context& io, Endpoints endpoints, std::chrono::milliseconds timeout,
             std::function<void(const asio::error_code& error, asio::ip::tcp::socket socket)> done);

}  // namespace varve::inline v0::net
