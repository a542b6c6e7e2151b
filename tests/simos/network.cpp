#include "simos/network.hpp"

#include <algorithm>

#include "simos/real.hpp"

namespace varve::simos {

Network& network() {
  static Network all;
  return all;
}

void Network::reset_connections(const Host& host, Time late_by) {
  for (const auto& socket : connections_) {
    if (&socket->host_ != &host || socket->state_ != Socket::State::connected) continue;
    socket->held_until_ = std::max(socket->held_until_, scheduler().now() + late_by);
    socket->fail(ECONNRESET);
    socket->transmit(Socket::Kind::end);
  }
}

void Network::stall_connections(const Host& host, Time duration) {
  for (const auto& socket : connections_)
    if (&socket->host_ == &host && scheduler().random().one_in(2))
      socket->held_until_ = scheduler().now() + scheduler().vary(duration);
}

std::size_t Socket::send_space() const { return (std::size_t{256} << 10) - unread_bytes_; }

std::uint32_t Socket::events() const {
  if (state_ == State::broken) return EPOLLIN | EPOLLOUT | EPOLLHUP | (error_ != 0 ? EPOLLERR : 0u);
  std::uint32_t ready = has_received_end_ ? EPOLLIN | EPOLLRDHUP : 0u;
  if (!received_.empty() || !backlog_.empty()) ready |= EPOLLIN;
  if (state_ == State::connected && send_space() != 0) ready |= EPOLLOUT;
  return ready;
}

int Socket::bind(const sockaddr_in& address) {
  const auto other = network().ports_[address.sin_port].listener.lock();
  if (other && other->state_ == State::listening) return result_of(EADDRINUSE);
  local = address;
  if (local.sin_port == 0)
    local.sin_port = htons(static_cast<std::uint16_t>(20'000 + network().ports_issued_++ % 40'000));
  return 0;
}

int Socket::listen() {
  network().ports_[local.sin_port] = {&host_, weak_from_this()};
  state_ = State::listening;
  return 0;
}

std::shared_ptr<Socket> Socket::accept() {
  while (blocks && state_ == State::listening && backlog_.empty()) scheduler().wait(this);
  if (backlog_.empty()) {
    errno = state_ == State::listening ? EAGAIN : EINVAL;
    return nullptr;
  }
  auto accepted = std::move(backlog_.front());
  backlog_.pop_front();
  return accepted;
}

int Socket::connect(const sockaddr_in& address) {
  if (local.sin_port == 0) bind({AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}});
  Host* const owner = network().ports_[address.sin_port].host;
  peer_ = std::make_shared<Socket>(owner != nullptr ? *owner : host_);
  peer_->peer_ = shared_from_this();
  peer_->local = remote = address;
  peer_->remote = local;
  state_ = State::connecting;
  transmit(Kind::connect);
  if (!blocks) return result_of(EINPROGRESS);
  while (state_ == State::connecting) scheduler().wait(this);
  return result_of(take_error());
}

ssize_t Socket::send(std::span<const char> data, int flags) {
  for (std::size_t sent = 0;; scheduler().wait(this)) {
    if (state_ != State::connected || has_sent_end_)
      return result_of(error_ != 0 ? take_error() : EPIPE);
    const std::size_t size = std::min(data.size() - sent, send_space());
    if (size != 0) transmit(Kind::data, {data.data() + sent, size});
    if (!tap_ && network().make_tap) tap_ = network().make_tap();
    if (tap_) tap_(data.subspan(sent, size));
    unread_bytes_ += size;
    sent += size;
    if (sent == data.size() || !blocks || (flags & MSG_DONTWAIT) != 0)
      return sent == 0 && !data.empty() ? result_of(EAGAIN) : static_cast<ssize_t>(sent);
  }
}

ssize_t Socket::receive(std::span<char> out, int flags) {
  const std::size_t least = (flags & MSG_WAITALL) != 0 ? out.size() : 1;
  while (received_.size() < least && state_ == State::connected && !has_received_end_) {
    if (!blocks || (flags & MSG_DONTWAIT) != 0) return result_of(EAGAIN);
    scheduler().wait(this);
  }
  if (received_.empty()) return result_of(take_error());
  const std::size_t size = received_.copy(out.data(), out.size());
  if ((flags & MSG_PEEK) == 0) {
    received_.erase(0, size);
    if (peer_->send_space() == 0) peer_->notify();
    peer_->unread_bytes_ -= size;
  }
  return static_cast<ssize_t>(size);
}

int Socket::shutdown(int how) {
  if (state_ == State::listening) fail(0);
  if (state_ != State::connected) return result_of(ENOTCONN);
  if (how != SHUT_RD && !std::exchange(has_sent_end_, true)) transmit(Kind::end);
  if (how != SHUT_WR) has_received_end_ = true;
  notify();
  return 0;
}

void Socket::close() {
  for (const auto& waiting : std::exchange(backlog_, {})) waiting->close();
  if (!host_.has_power || state_ == State::connecting)
    in_flight_.clear();
  else if (state_ == State::connected)
    transmit(received_.empty() ? Kind::end : Kind::reset);
  state_ = State::closed;
  received_ = {};
  std::erase(network().connections_, shared_from_this());
}

void Socket::fail(int error) {
  if (state_ == State::closed || state_ == State::broken) return;
  state_ = State::broken;
  error_ = error;
  notify();
}

void Socket::transmit(Kind kind, std::string data) {
  Link& link = network().link(host_.id, peer_->host_.id);
  const Time now = scheduler().now();
  link.bytes += std::ssize(data);
  link.busy_until =
      std::max(link.busy_until, now) + Time(1s) * std::ssize(data) / link.bytes_per_second;
  const Time arrives = link.busy_until + scheduler().vary(link.latency);
  if (in_flight_.empty()) scheduler().at(arrives, [self = peer_->peer_] { self->deliver(); });
  in_flight_.push_back({kind, std::move(data), now, arrives});
}

void Socket::deliver() {
  const Time now = scheduler().now();
  for (; !in_flight_.empty(); in_flight_.pop_front()) {
    const Packet& packet = in_flight_.front();
    Time next = std::max(packet.arrives, held_until_);
    if (next <= now &&
        (network().link(host_.id, peer_->host_.id).is_cut || !peer_->host_.has_power)) {
      if (now - packet.sent >= gives_up_after) {
        in_flight_.clear();
        // Its data stays unacknowledged. With a full window, it would never send or fail again.
        if (peer_->unread_bytes_ != 0) peer_->fail(ETIMEDOUT);
        return fail(ETIMEDOUT);
      }
      next = now + std::clamp<Time>(now - packet.sent, 200ms, 8s);
    }
    if (next > now) {
      scheduler().at(next, [self = shared_from_this()] { self->deliver(); });
      return;
    }
    peer_->take(packet);
  }
}

void Socket::take(const Packet& packet) {
  if (packet.kind == Kind::connect) return take_connection();
  if (packet.kind == Kind::reset)
    return fail(state_ == State::connecting ? ECONNREFUSED : ECONNRESET);
  if (state_ == State::closed || state_ == State::broken) {
    if (packet.kind != Kind::end) transmit(Kind::reset);
    return;
  }
  if (packet.kind == Kind::accepted) {
    state_ = State::connected;
    network().connections_.push_back(shared_from_this());
  }
  if (packet.kind == Kind::end) has_received_end_ = true;
  received_ += packet.data;
  notify();
}

void Socket::take_connection() {
  const auto listener = network().ports_[local.sin_port].listener.lock();
  if (!listener || listener->state_ != State::listening || &listener->host_ != &host_)
    return transmit(Kind::reset);
  state_ = State::connected;
  network().connections_.push_back(shared_from_this());
  transmit(Kind::accepted);
  listener->backlog_.push_back(shared_from_this());
  listener->notify();
}

}  // namespace varve::simos
