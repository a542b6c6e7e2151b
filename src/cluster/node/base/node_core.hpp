// NodeCore: what all parts of one node's control plane share.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "cluster/metadata/metadata.hpp"
#include "cluster/node/base/local_state.hpp"
#include "cluster/node/base/relay.hpp"
#include "cluster/node/base/transport.hpp"
#include "cluster/node/repair/kept_copies.hpp"
#include "cluster/node/repair/overwritten_records.hpp"
#include "cluster/protocol/messages.hpp"
#include "stream/base/context.hpp"
#include "stream/topic/topic_settings.hpp"

namespace varve::inline v0::cluster {

// The control plane runs on one strand, and has threads of its own so that busy partitions cannot
// make the node look dead. Unless a member says otherwise, it is for that strand only.
struct NodeCore {
  using Task = stream::Task;
  using ConfigInForce = std::function<stream::TopicConfig(const TopicRecord&)>;

  NodeCore(stream::Context& context, Options settings)
      : broker(context), options(std::move(settings)), local(context) {}

  // The members from here to send() are for any thread.

  // The interval of reports to other nodes, and of periodic checks.
  Millis tick() const { return std::clamp<Millis>(options.election / 4, Millis(50), Millis(500)); }
  Millis node_timeout() const { return std::max<Millis>(3 * options.election, Millis(1000)); }

  // `task` runs on the strand, unless the node has been closed.
  void post(Task task) {
    strand.post([this, task = std::move(task)] {
      if (!closed) task();
    });
  }
  void post_after(Millis delay, Task task) {
    executor.at(Clock::now() + delay, [this, task = std::move(task)] { post(task); });
  }
  // A callback that runs `use` on the strand.
  template <class T>
  std::function<void(T)> on_strand(std::function<void(T)> use) {
    return [this, use = std::move(use)](T value) {
      post([use, result = std::move(value)]() mutable { use(std::move(result)); });
    };
  }
  // Runs `work` on a thread that may wait for the disk, then `done` on the strand.
  void on_disk(std::function<Result<void>()> work, std::function<void(Result<void>)> done) {
    executor.post_flush([work = std::move(work), tell = on_strand<Result<void>>(std::move(done))] {
      Result<void> result = Error(std::make_error_code(std::errc::not_enough_memory));
      (void)detail::guarded([&] { result = work(); });
      tell(std::move(result));
    });
  }

  // `done` runs on the strand, and never inside this call.
  template <class M>
  void send(const std::string& to, M message, Millis timeout,
            // NOLINTNEXTLINE(performance-unnecessary-value-param): it is moved
            Done<Response<typename M::Response>> done, std::string host = {}) {
    stream::Buffer request = encode_request({identity.cluster, std::move(message)});
    auto reply = on_strand<Result<stream::Buffer>>(
        [done = std::move(done)](const Result<stream::Buffer>& result) {
          done(decode_response<typename M::Response>(result));
        });
    if (to == address()) return receive(to, std::move(request), std::move(reply));
    relay.call(to, std::move(request), timeout, std::move(reply), std::move(host));
  }

  const std::string& address() const { return transport.address(); }
  NodeId self() const { return identity.node; }

  // The write quorum in force for a group that exists. Its assignment may have less than the user
  // has set: after an import, from a controller with other defaults, or from an older release.
  std::uint32_t write_quorum(const GroupId& group) const {
    const TopicRecord* const topic = metadata->topic(group.topic);
    return std::max(
        metadata->assignment(group)->write_quorum,
        topic != nullptr ? stream::least_write_quorum(topic->config, broker.options) : 1);
  }

  stream::Context& broker;
  const Options options;
  LocalState local;
  KeptCopies kept{broker, local};
  OverwrittenRecords overwritten{broker};
  stream::Executor executor;
  const stream::Strand strand{executor};
  Transport transport;
  Relay relay{transport};
  raft::CallHandler receive;  // of the messages that this node sends to itself
  // The settings that this node's replicas of a topic follow. For any thread.
  ConfigInForce config_in_force = [](const TopicRecord& topic) { return topic.config; };
  const std::uint64_t boot = broker.options.environment->random() | 1;

  Identity identity;
  MetadataPtr metadata = std::make_shared<const Metadata>();
  bool ready = false;     // `metadata` has everything that the controller had after this start
  bool stopping = false;  // it is handing over its leaderships
  bool disk_full = false;
  std::vector<std::string> kept_copies;  // as `kept` has last listed them
  std::uint64_t elections = 0;           // that its replicas have won
  bool closed = false;
};

}  // namespace varve::inline v0::cluster
