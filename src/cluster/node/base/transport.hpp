// Transport: the raft::Node of a broker, with an end after which none of its callbacks runs.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cluster/metadata/records.hpp"
#include "raft/node/node_control.hpp"
#include "varve/cluster/options.hpp"
#include "varve/stream/options.hpp"

namespace varve::inline v0::cluster {

// Any thread. Callbacks run on the node's thread, or on the caller's once it is closed.
class Transport {
 public:
  // Whether start() would accept the options.
  static Result<void> check(const Options& options);

  template <class T>
  using Callback = std::function<void(Result<T>)>;

  Result<void> start(const Options& options, const stream::BrokerOptions& broker);
  void serve(raft::CallHandler handler);
  // See raft::NodeControl::use_clock_epochs.
  void use_clock_epochs();
  // See raft::NodeControl::set_boot_time.
  void set_boot_time(std::int64_t boot_ms);
  void limit_copies(raft::CopyLimits limits);
  // Blocks briefly. See raft::NodeControl::relocate.
  void relocate(const raft::Relocation& relocation);
  // Blocks. Fails what is pending with varve::Errc::indeterminate, and releases the port.
  void close();

  const std::string& address() const { return address_; }

  // For a log that this node founds with `founders` or, without any, waits to be added to. With
  // `has_other_voters`, a replica that is the only voter does not open.
  Result<std::shared_ptr<Replicator>> replicate(std::string log,
                                                const std::vector<Founder>& founders,
                                                bool has_other_voters = false);

  void call(std::string address, stream::Buffer request, Millis timeout,
            Callback<stream::Buffer> done, std::string host = {});

  // Calls `start(control, done)`, which begins one operation of raft::NodeControl.
  template <class T, class Start>
  void run(Start start, Callback<T> done) {
    std::unique_lock lock(state_->mutex);
    if (!control_) {
      lock.unlock();
      return done(closed_error());
    }
    const raft::NodeControl control = *control_;
    const auto shared = std::make_shared<Callback<T>>(std::move(done));
    const std::uint64_t id = ++state_->count;
    state_->pending[id] = [shared] { (*shared)(Error(varve::Errc::indeterminate, "closed")); };
    lock.unlock();
    start(control, [state = state_, id, shared](Result<T> result) {
      state->finish(id, [&] { (*shared)(std::move(result)); });
    });
  }

 private:
  struct State {
    void finish(std::uint64_t id, const std::function<void()>& callback);

    std::mutex mutex;
    std::condition_variable idle;
    std::map<std::uint64_t, std::function<void()>> pending;
    std::uint64_t count = 0;
    std::uint32_t running = 0;
  };

  static Error closed_error() { return {varve::Errc::closed, "the broker is closed"}; }

  const std::shared_ptr<State> state_ = std::make_shared<State>();
  std::string address_;
  std::optional<raft::Node> node_;  // these two change under the state's lock
  std::optional<raft::NodeControl> control_;
};

}  // namespace varve::inline v0::cluster
