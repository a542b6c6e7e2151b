// Connection: a stream of messages between two nodes, in plain text or by TLS. One thread.
//
//   message = u32 size of the envelope, u32 size of the payload, u32 low half of XXH3 over both, envelope, payload
//
// The checksum is for plain text: TCP's own lets a wrong bit through now and then.
#pragma once

#include <array>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/ssl.hpp>
#include <asio/steady_timer.hpp>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::raft {

// asio has categories of its own, and hosts are promised the system's.
Error to_error(const std::error_code& code, std::string context);

// Programs that the host starts inherit sockets as asio makes them, and would keep the port of a
// node that is gone, and its connections.
void keep_from_programs(int socket) noexcept;

using Endpoints = std::vector<asio::ip::tcp::endpoint>;

// What HOST:PORT stands for. Takes as long as the system asks name servers, which cannot be
// interrupted.
Endpoints look_up(const std::string& address, asio::error_code& error);

// Connects to the first of them that answers: they are tried one after the other, each for so long.
void reach(asio::io_context& io, Endpoints endpoints, std::chrono::milliseconds patience,
           std::function<void(const asio::error_code& error, asio::ip::tcp::socket socket)> done);

class Connection : public std::enable_shared_from_this<Connection> {
 public:
  static constexpr std::uint32_t envelope_bytes_max = 64u << 10;
  static constexpr std::uint32_t payload_bytes_max = 64u << 20;
  static constexpr std::size_t message_bytes_max =
      std::size_t{envelope_bytes_max} + payload_bytes_max;

  using Closed = std::function<void(const std::string& why)>;
  static constexpr std::string_view hung_up = "it was closed";
  using Received = std::function<void(Bytes envelope, Bytes payload)>;

  // `tls`: null for plain text.
  Connection(asio::ip::tcp::socket socket, asio::ssl::context* tls);

  // Shakes hands if there is TLS. `host`: whose certificate the other must show; empty: see
  // certificate_names(). The connection ends after two seconds unless trust() is called.
  void open(asio::ssl::stream_base::handshake_type side, const std::string& host,
            std::function<void(const std::string& error)> done);

  // It is known who the other is, who may stay, and say that much in a message from now on.
  void trust(std::size_t bytes_max = message_bytes_max);
  std::size_t bytes_max() const noexcept { return bytes_max_; }  // less from who is trusted less

  // Calls `received` with each message until the connection ends, and then `closed` once.
  void read(Received received, Closed closed);

  // Queues a message; false: too many wait, or it is closed.
  bool write(std::vector<std::byte> envelope, std::vector<std::byte> payload);

  void close(const std::string& why);

  // Whether the certificate that the other has shown names that host. True for plain text.
  bool certificate_names(const std::string& host) const;

  std::string remote() const;

 private:
  struct Frame {
    std::array<std::uint32_t, 3> head{};
    std::vector<std::byte> envelope{};
    std::vector<std::byte> payload{};
  };

  template <class Call>
  void with_stream(Call&& call);
  void read_more();
  bool take_messages();
  void write_soon();
  void write_more();
  void write_some();

  asio::ip::tcp::socket socket_;
  asio::ssl::context* const context_;
  std::optional<asio::ssl::stream<asio::ip::tcp::socket&>> tls_;
  std::string distrust_;         // why the other's certificate is not accepted
  asio::steady_timer stranger_;  // goes off if the other stays one
  bool trusted_ = false;
  std::size_t bytes_max_ = 0;  // of a message
  Received received_;
  Closed closed_;
  std::vector<std::byte> in_;
  std::size_t filled_ = 0;
  std::size_t awaited_ = 0;  // bytes of the message of which `in_` has the beginning, if known
  std::deque<Frame> out_;
  std::size_t writing_ = 0;  // of them
  bool about_to_write_ = false;
  std::vector<std::byte> joined_;
  std::size_t out_bytes_ = 0;
  bool open_ = true;
};

}  // namespace varve::inline v0::raft
