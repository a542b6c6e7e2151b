// Shared: the parts of a node that all its groups use, and the work that is not any one group's.
#pragma once

#include <sys/types.h>
#include <unistd.h>

#include <asio/io_context.hpp>
#include <asio/post.hpp>
#include <asio/steady_timer.hpp>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "net/insist.hpp"
#include "net/mailbox.hpp"
#include "net/pending.hpp"
#include "raft/consensus/node_links.hpp"
#include "raft/node/budgets.hpp"
#include "raft/node/caller.hpp"
#include "raft/node/copy_rates.hpp"
#include "raft/node/inbox.hpp"
#include "raft/node/job_pool.hpp"
#include "raft/node/mesh.hpp"
#include "raft/node/node_control.hpp"
#include "raft/node/steady_ms.hpp"
#include "raft/node/tick_schedule.hpp"
#include "raft/node/vote_delay.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

class Group;

std::uint64_t random_bits() noexcept;

// The node's thread only, except for the constants, the pools, `inbox`, call() and
// wake_for_submission().
struct Shared {
  explicit Shared(NodeOptions with);

  // Starts ticking and serving requests, after Mesh::listen().
  void start();
  // The body of the node's thread. Returns when `io` is stopped.
  void run();
  // Closes all connections and fails what is pending.
  void close();

  // Runs `what` on the node's thread, after the jobs in `inbox`, and waits for it.
  void call(const auto& what) noexcept {
    net::insist([&] {
      const net::Pending<void> done;
      asio::post(io, [this, &what, answer = done.answer()] {
        inbox->run();
        what();
        answer({});
      });
      (void)done.get();
    });
  }

  // Like Inbox::wake, but the owner may defer it; see BatchHooks.
  void wake_for_submission() const noexcept {
    if (const auto defers = defers_wake.load(); defers == nullptr || !defers(wake_)) inbox->wake();
  }
  // Wakes a writer after the messages and proposals that are already waiting have been handled.
  void dispatch_writes_soon();

  // Calls Group::on_reminder() in a millisecond, if that log is open then.
  void remind_soon(const std::string& log);

  void resolve(std::string address, NodeControl::Done<std::vector<std::string>> done);

  // Passes the group's place on to the next one in `awaiting_catch_up`.
  void end_catch_up(const void* replica) noexcept;

  const NodeOptions options;
  const pid_t process = ::getpid();  // whose threads do the work
  asio::io_context io{1};
  const std::shared_ptr<Inbox> inbox = std::make_shared<Inbox>(io);
  std::atomic<decltype(BatchHooks::defers_wake)> defers_wake{nullptr};  // any thread
  decltype(BatchHooks::run_turn) run_turn = nullptr;
  JobPool writers;
  JobPool readers;  // for scrubbing, and for followers that are far behind
  Budgets budgets{options};
  CopyRates copy_rates;
  VoteDelay vote_delay;
  // Replicas, `links` and `copy_rates` use stored addresses; `mesh` and `caller` use current ones.
  Relocation relocation;                           // constant while a log is open
  std::unordered_map<std::string, Group*> groups;  // that are open, by their logs' names
  std::deque<std::string> awaiting_catch_up;       // logs, oldest first
  TickSchedule ticks{static_cast<std::uint64_t>(options.heartbeat.count())};
  Mesh mesh;
  NodeLinks links;
  Caller caller{io, mesh.dialer(), mesh.troubles()};
  CallHandler handler;
  NodeControl::Listener listener;
  std::atomic<bool> clock_epochs{true};    // any thread
  std::atomic<bool> has_group_ids{false};  // any thread; see NodeControl::defer_clock_epochs
  std::atomic<std::int64_t> boot_ms{0};    // any thread; 0: not set
  std::atomic<bool> skips_records{false};  // any thread

 private:
  using Respond = std::function<void(Result<Payload>)>;

  void schedule_tick(std::chrono::steady_clock::time_point at);
  void tick();
  void schedule_reminders();
  void resume_catch_ups();
  void peer_gone(const std::string& address);
  void handle(const std::string& address, const Envelope& envelope, Bytes payload,
              const std::shared_ptr<PeerConnection>& connection);
  void ask(const std::string& log, Bytes payload, const std::function<void(Answer)>& done);
  void serve(const std::string& from, CallTarget target, Payload request, Respond respond);

  asio::steady_timer ticker_{io};
  asio::steady_timer reminder_{io};
  // Logs, and when each is due. The timer is set for the first.
  std::deque<std::pair<std::string, std::chrono::steady_clock::time_point>> reminders_;
  bool dispatch_posted_ = false;
  std::shared_ptr<net::Mailbox> replies_;  // outlives the node if a handler keeps a Reply
  const std::shared_ptr<const BatchHooks::Call> wake_;  // of `inbox`, which it keeps alive
  std::vector<std::pair<std::string, NodeControl::Done<std::vector<std::string>>>> lookups_;
};

}  // namespace varve::inline v0::raft
