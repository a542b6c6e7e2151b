// Connection: what the connections of both servers have in common. For the socket thread.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "http/context.hpp"
#include "net/stream.hpp"

namespace varve::inline v0::http {

// Its Stream owns it until either side closes.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(Context& context, std::shared_ptr<net::Stream> socket);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  virtual ~Connection() = default;

  void start();

  // Called about once a second, and more often while the server stops.
  virtual void tick(SteadyClock::time_point now);

  bool is_open() const noexcept { return socket_->is_open(); }

  // Set for a connection beyond a limit, which may only send one probe. Throws a Failure.
  std::function<void()> refuse;

 protected:
  // Continues after input has arrived or all output has been sent.
  virtual void advance() = 0;
  // Whether stopping the server should wait for it.
  virtual bool is_busy() const = 0;

  // Calls advance(), but never recursively, and closes the connection if that throws.
  void resume() noexcept;  // NOLINT(bugprone-exception-escape): guarded
  // A function that does so while the connection exists.
  std::function<void()> waker();

  // Appends up to `size` bytes to `input_`. The end of input closes the Stream and discards its
  // output, so read only when everything is sent: `nc` closes its side after the last request.
  // With `ends_line`, the end of input appends a newline instead.
  void read_more(std::size_t size, bool ends_line = false);

  void send(std::string data);
  bool is_sending() const noexcept { return socket_->queued_bytes() != 0; }
  SteadyClock::time_point last_sent() const noexcept { return last_sent_; }

  Context& context_;
  const std::shared_ptr<net::Stream> socket_;
  auth::Principal principal_;
  std::string input_;

 private:
  void drop(std::string_view why);

  bool reading_ = false;
  bool advancing_ = false;
  bool resume_again_ = false;
  SteadyClock::time_point last_sent_ = SteadyClock::now();
};

}  // namespace varve::inline v0::http
