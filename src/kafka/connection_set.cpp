#include "kafka/connection_set.hpp"

#include <chrono>
#include <utility>

namespace varve::inline v0::kafka {
namespace {

// While memory is short, a peer has this long to finish sending a request or reading a response.
constexpr std::chrono::seconds shortage_timeout{3};
constexpr std::chrono::milliseconds shed_interval{250};

}  // namespace

ConnectionSet::ConnectionSet(asio::io_context& io, Context& context)
    : io_(io), context_(context), shed_timer_(io) {
  hooks_.closed = [this](const auto& connection) { remove(connection); };
  hooks_.starved = [this](const auto& connection) {
    starved_.push_back(connection);
    shed_soon();
  };
  hooks_.memory_short = [this] { shed_soon(); };
}

void ConnectionSet::add(const std::shared_ptr<net::Stream>& stream, Session session) {
  if (draining_) return stream->close({});
  auto connection = std::make_shared<Connection>(io_, context_, hooks_, stream, std::move(session));
  connections_.insert(connection);
  connection->start();
}

void ConnectionSet::wake_starved() {
  for (const auto& weak : std::exchange(starved_, {}))
    if (const auto connection = weak.lock()) connection->retry_read();
}

void ConnectionSet::watch_logins() {
  if (!context_.options.security.access) return;
  login_timer_.expires_after(std::chrono::seconds(1));
  login_timer_.async_wait([this](const asio::error_code& error) {
    if (error) return;
    watch_logins();
    for (const auto& connection : snapshot()) connection->drain_if_revoked();
  });
}

void ConnectionSet::drain(std::function<void()> emptied) {
  draining_ = true;
  if (connections_.empty()) return emptied();
  emptied_ = std::move(emptied);
  for (const auto& connection : snapshot()) connection->drain();
}

void ConnectionSet::remove(const std::shared_ptr<Connection>& connection) {
  connections_.erase(connection);
  if (connections_.empty() && emptied_) std::exchange(emptied_, nullptr)();
}

void ConnectionSet::shed_soon() {
  if (std::exchange(shed_timer_set_, true)) return;
  shed_timer_.expires_after(shed_interval);
  shed_timer_.async_wait([this](const asio::error_code& error) {
    shed_timer_set_ = false;
    if (error) return;
    const auto cutoff = SteadyClock::now() - shortage_timeout;
    for (const auto& connection : snapshot()) connection->shed(cutoff);
    wake_starved();
    if (context_.request_memory->exhausted() || context_.response_memory->exhausted()) shed_soon();
  });
}

std::vector<std::shared_ptr<Connection>> ConnectionSet::snapshot() const {
  return {connections_.begin(), connections_.end()};
}

}  // namespace varve::inline v0::kafka
