// Service: the interface between a broker and its gateways. Get it from Broker::service().
#pragma once

#include <cstdint>
#include <future>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "stream/api/catalog.hpp"
#include "stream/api/counters.hpp"
#include "stream/api/finding.hpp"
#include "stream/api/holds.hpp"
#include "stream/api/requests.hpp"
#include "varve/detail/base/process.hpp"

namespace varve::inline v0::stream {

// Blocks until `start(done)` has completed. Not for threads of the broker or socket threads.
//
//   Status status = wait_for<Status>([&](auto done) { catalog.delete_topic("orders", done); });
template <class T, class Start>
T wait_for(Start&& start) {
  auto promise = std::make_shared<std::promise<T>>();
  auto future = promise->get_future();
  std::forward<Start>(start)(Done<T>([promise](T value) { promise->set_value(std::move(value)); }));
  return future.get();
}

class DirectService;
class FindingBoard;
class FindingHistory;
class Outcomes;

// Every member may be called from any thread and, except for close() and ask(), never waits for the
// disk. Members that return a value read memory only. The others call `done` exactly once, also
// after close() (with an error): either before they return, or later on a thread of the broker. No
// lock is held then, so `done` may call the Service; it must not block, throw or call close().
//
// Nothing here checks authorization.
class VARVE_EXPORT Service {
 public:
  Service() noexcept { detail::watch_forks(); }
  Service(const Service&) = delete;
  Service& operator=(const Service&) = delete;
  virtual ~Service() = default;

  // A forked child has none of the broker's threads, so it must neither call nor destroy it.
  bool is_inherited() const noexcept { return process_ != detail::process_generation(); }
  Result<void> check_process() const {
    if (!is_inherited()) return {};
    return Error(Errc::broker_not_available,
                 "the Broker belongs to the parent process; open it again after fork()");
  }

  virtual Result<void> close() = 0;
  virtual bool is_closed() const = 0;
  const BrokerOptions& options() const { return catalog().options(); }
  virtual std::string location() const = 0;  // the directory
  virtual BrokerCounters counters() const = 0;
  virtual TierMetrics tier_metrics() const = 0;

  // These two live as long as this object.
  virtual Catalog& catalog() const = 0;
  // The same broker for clients that find leaders themselves: requests for a partition or the
  // coordinator on another node fail instead of being forwarded.
  virtual DirectService& direct() = 0;

  // No request creates a topic. Batches for one partition are appended in the order of the calls;
  // their callbacks may run in another order.
  virtual void produce(ProduceRequest request, Done<ProduceResult> done) = 0;
  virtual Cancel fetch(FetchRequest request, Done<FetchResult> done) = 0;

  // Any request of requests.hpp.
  template <class R>
  void send(R request, Done<typename R::Reply> done) {
    send_to(*this, std::move(request), std::move(done));
  }
  // The same, but it blocks as wait_for() does.
  template <class R>
  typename R::Reply ask(R request) {
    return wait_for<typename R::Reply>(
        [&](auto done) { send(std::move(request), std::move(done)); });
  }

  // What send() calls.
  virtual void dispatch(LeaderRequest sent) = 0;
  virtual void dispatch(CoordinatorRequest sent) = 0;

 private:
  const std::uint32_t process_ = detail::process_generation();
};

// The Service of one node, with what only that node can answer.
class VARVE_EXPORT DirectService : public Service {
 public:
  DirectService& direct() final { return *this; }

  virtual void disk_space(const Done<DiskSpace>& done) { done({}); }
  virtual void describe_disk(const Done<DiskReport>& done) { done({}); }
  virtual std::string store_claim_id() const { return {}; }  // see Broker

  // For the diagnosis. What the parts of this node report:
  virtual Findings own_findings() const { return {}; }
  virtual std::string file_system_risk() const { return {}; }  // see file_storage.hpp
  // These live as long as this object. Only a test's stand-in has none.
  virtual FindingBoard* finding_board() { return nullptr; }
  virtual FindingHistory* finding_history() { return nullptr; }
  virtual Outcomes* outcomes() { return nullptr; }
  virtual DiskSpace measured_space() const { return {}; }  // see DiskBudget::space()
  // For watch_findings(): from now on, `review` runs on a worker once a second.
  virtual void watch(void (* /*review*/)(DirectService&)) {}
  // A single broker tests its disk only after watch(), and now for this call; see DiskProber.
  virtual void probe_disk(const Done<Findings>& done) { done({}); }
  // `task` must not block. It is dropped if the broker closes first.
  virtual void call_after(Millis /*delay*/, const std::function<void()>& /*task*/) {}

  // A client's connection counts against the node's file descriptors while the result lives, which
  // may outlast this object. A server refuses the connection that causes an excess.
  virtual std::shared_ptr<void> count_connection() { return nullptr; }
  virtual bool has_excess_connections() const { return false; }
  // Reports that a listener has turned away a client at a limit: one of its host, or of all clients.
  virtual void note_refused_connection(std::string_view /*why*/, bool /*is_of_host*/) {}

  // State for the fetches of one client; release it before this object. Null: fetch without it.
  virtual std::shared_ptr<FetchSession> open_fetch_session() { return nullptr; }
  virtual std::shared_ptr<ReplicaSelector> open_replica_selector(const std::string& /*rack*/) {
    return nullptr;
  }
};

// Resets an owner of something inherited, without destroying what it owns.
void abandon(auto& owner) noexcept { std::construct_at(&owner); }

}  // namespace varve::inline v0::stream
