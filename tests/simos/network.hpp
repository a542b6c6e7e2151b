// TCP between simulated hosts. All hosts share one space of ports, and addresses are ignored.
#pragma once

#include <netinet/in.h>

#include <deque>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "simos/descriptors.hpp"

namespace varve::simos {

// One direction between two hosts.
struct Link {
  bool is_cut = false;  // packets are sent again until the sender gives up
  Time latency = 100us;
  std::int64_t bytes_per_second = 1'000'000'000;
  Time busy_until{};
  std::int64_t bytes = 0;  // sent so far
};

// Sees the bytes of one direction of a connection when they are sent.
using Tap = std::function<void(std::span<const char>)>;

class Socket final : public Descriptor, public std::enable_shared_from_this<Socket> {
 public:
  explicit Socket(Host& host) : host_(host) {}

  std::uint32_t events() const override;
  ssize_t read(std::span<char> out) override { return receive(out, 0); }
  ssize_t write(std::span<const char> data) override { return send(data, 0); }
  void close() override;

  int bind(const sockaddr_in& address);
  int listen();
  std::shared_ptr<Socket> accept();  // null sets errno
  int connect(const sockaddr_in& address);
  ssize_t send(std::span<const char> data, int flags);
  ssize_t receive(std::span<char> out, int flags);
  int shutdown(int how);
  int take_error() { return std::exchange(error_, 0); }
  std::size_t available() const { return received_.size(); }

  sockaddr_in local{};
  sockaddr_in remote{};
  Time gives_up_after = 15min;  // TCP_USER_TIMEOUT

 private:
  friend class Network;
  enum class State : std::uint8_t { fresh, listening, connecting, connected, broken, closed };
  enum class Kind : std::uint8_t { connect, accepted, data, end, reset };
  struct Packet {
    Kind kind;
    std::string data;
    Time sent;
    Time arrives;
  };

  std::size_t send_space() const;
  void transmit(Kind kind, std::string data = {});
  void deliver();
  void take(const Packet& packet);
  void take_connection();
  void fail(int error);

  Host& host_;
  State state_ = State::fresh;
  int error_ = 0;
  bool has_sent_end_ = false;
  bool has_received_end_ = false;
  std::shared_ptr<Socket> peer_;  // the two ends keep each other for packets that are under way
  std::deque<Packet> in_flight_;
  std::size_t unread_bytes_ = 0;  // that it has sent
  Time held_until_{};
  std::string received_;
  Tap tap_;
  std::deque<std::shared_ptr<Socket>> backlog_;
};

class Network {
 public:
  Link& link(int from, int to) { return links_[{from, to}]; }

  // Resets the host's connections at its end. What it has sent arrives `late_by` later, as from a
  // proxy, and so possibly after it was sent again.
  void reset_connections(const Host& host, Time late_by);
  // What the host sends on some of its connections is delayed.
  void stall_connections(const Host& host, Time duration);

  std::function<Tap()> make_tap{};

 private:
  friend class Socket;
  struct Port {
    Host* host = nullptr;  // of its last listener
    std::weak_ptr<Socket> listener{};
  };

  std::map<std::pair<int, int>, Link> links_;
  std::map<in_port_t, Port> ports_;
  std::vector<std::shared_ptr<Socket>> connections_;
  std::uint16_t ports_issued_ = 0;
};

// Assign Network() to it for each new Scheduler.
Network& network();

}  // namespace varve::simos
