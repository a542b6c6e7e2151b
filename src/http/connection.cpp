#include "http/connection.hpp"

#include <utility>

#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::chrono::seconds stalled_after{2};

struct Output {
  Output(std::string text, std::shared_ptr<net::MemoryPool> pool)
      : data(std::move(text)), lease(std::move(pool)) {
    lease.add(data.size());
  }
  std::string data;
  net::Lease lease;
};

}  // namespace

Connection::Connection(Context& context, std::shared_ptr<net::Stream> socket)
    : context_(context),
      socket_(std::move(socket)),
      principal_(context.security.identify(socket_->remote_endpoint().address().to_string(),
                                           socket_->peer_certificate())) {}

void Connection::start() {
  const auto self = shared_from_this();
  socket_->on_written([self] {
    self->last_sent_ = SteadyClock::now();
    if (self->is_sending()) return;
    self->resume();
    self->context_.pages->resume();
  });
  resume();
}

void Connection::tick(SteadyClock::time_point now) {
  if (context_.stopping && !is_busy()) return socket_->close("");
  if (!is_busy() && context_.security.is_revoked(principal_)) return drop("its user was deleted");
  if (context_.response_memory->exhausted() && is_sending() && now - last_sent_ >= stalled_after)
    drop("it has stopped reading, and memory for responses is used up");
}

void Connection::drop(std::string_view why) {
  context_.report(LogLevel::warn, "http_connection_dropped",
                  {{"listener", context_.listener}, {"peer", socket_->remote()}, {"reason", why}});
  socket_->close("");
}

void Connection::resume() noexcept {     // NOLINT(bugprone-exception-escape): guarded
  const auto self = shared_from_this();  // closing drops the Stream's reference
  resume_again_ = true;
  if (std::exchange(advancing_, true)) return;
  while (is_open() && std::exchange(resume_again_, false))
    if (!detail::guarded([this] { advance(); })) socket_->close("");
  advancing_ = false;
}

std::function<void()> Connection::waker() {
  return [weak = weak_from_this()] {
    if (const auto self = weak.lock()) self->resume();
  };
}

void Connection::read_more(std::size_t size, bool ends_line) {
  if (std::exchange(reading_, true)) return;
  if (input_.empty()) input_.shrink_to_fit();
  const auto buffer = std::make_shared_for_overwrite<std::byte[]>(size);
  auto received = [self = shared_from_this(), buffer](std::size_t count) {
    self->reading_ = false;
    self->input_ += count == 0 ? std::string_view("\n") : text(Bytes(buffer.get(), count));
    self->resume();
  };
  using AtEnd = net::Stream::AtEnd;
  socket_->read({buffer.get(), size}, std::move(received),
                ends_line ? AtEnd::report : AtEnd::close);
}

void Connection::send(std::string data) {
  if (data.empty()) return;
  if (!is_sending()) last_sent_ = SteadyClock::now();
  const auto output = std::make_shared<const Output>(std::move(data), context_.response_memory);
  if (!socket_->write({bytes(output->data)}, output)) socket_->close("");
}

}  // namespace varve::inline v0::http
