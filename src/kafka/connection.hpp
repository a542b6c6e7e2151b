// Connection: reads one client's requests, starts them, and sends the responses in order.
#pragma once

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>

#include "kafka/api_table.hpp"
#include "kafka/context.hpp"
#include "kafka/frame_reader.hpp"
#include "kafka/throttle.hpp"
#include "net/stream.hpp"

namespace varve::inline v0::kafka {

// As in Kafka, a request sees the effects of all earlier ones on its connection. Only a run of
// Produce or of OffsetCommit requests is processed concurrently; the broker keeps their order.
//
// Create it with std::make_shared, and use it on the socket thread only.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  struct Hooks {
    std::function<void(const std::shared_ptr<Connection>&)> closed;
    // It needs request memory. Call retry_read() when some is returned.
    std::function<void(const std::shared_ptr<Connection>&)> starved;
    // A memory pool is exhausted. Call shed() on all connections from time to time.
    std::function<void()> memory_short;
  };

  // `context` and `hooks` must outlive all work on `io`.
  Connection(asio::io_context& io, Context& context, const Hooks& hooks,
             std::shared_ptr<net::Stream> stream, Session session);

  void start();
  void retry_read();
  // Closes if it has held scarce memory since before `cutoff` because the peer is slow.
  void shed(SteadyClock::time_point cutoff);
  // Starts no more requests, and closes once those in progress are answered.
  void drain();
  // Does that, and returns true, if its user has been deleted.
  bool drain_if_revoked();

 private:
  struct InFlight {
    std::shared_ptr<Call> call{};
    std::size_t api = 0;  // position in api_table()
    std::size_t request_bytes = 0;
    SteadyClock::time_point started{};
    bool delayed = false;  // by the throttle
  };
  // Selects the deadline. `restart` makes the next one start anew, even if it is of the same kind.
  enum class Awaiting : std::uint8_t { nothing, request, rest_of_request, restart };

  void advance();
  void send_completed();
  void send(const InFlight& request);
  bool accept_size();
  bool drop_if_abandoned();
  void read();
  bool may_read();
  bool may_start(Bytes frame);
  bool is_paused(Bytes head);
  void start_request();
  std::shared_ptr<Call> decode(std::shared_ptr<RequestBuffer> buffer);
  void await(Awaiting what);
  void drop(const std::string& why);
  void on_closed(const std::string& why);
  bool needs_login() const;

  Context& context_;
  const Hooks& hooks_;
  const std::shared_ptr<net::Stream> stream_;
  const std::shared_ptr<Session> session_;
  FrameReader reader_;
  std::list<InFlight> in_flight_;
  std::size_t in_flight_bytes_ = 0;

  Throttle throttle_;
  SteadyClock::time_point paused_until_ = SteadyClock::time_point::min();
  asio::steady_timer pause_timer_;

  Awaiting awaiting_ = Awaiting::nothing;
  SteadyClock::time_point awaiting_since_{};
  SteadyClock::time_point sending_since_{};

  bool advancing_ = false;
  bool reading_ = false;
  bool starved_ = false;
  bool pause_timer_set_ = false;
  bool draining_ = false;
};

}  // namespace varve::inline v0::kafka
