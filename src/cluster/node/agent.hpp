// Agent: the control plane of one node. It connects the parts and serves their messages.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "cluster/node/base/metadata_replica.hpp"
#include "cluster/node/base/node_core.hpp"
#include "cluster/node/controller/commands.hpp"
#include "cluster/node/controller/controller.hpp"
#include "cluster/node/gossip/detours.hpp"
#include "cluster/node/gossip/gossip.hpp"
#include "cluster/node/gossip/views.hpp"
#include "cluster/node/health/disk_watch.hpp"
#include "cluster/node/health/examiner.hpp"
#include "cluster/node/health/health_watch.hpp"
#include "cluster/node/repair/damage_list.hpp"
#include "cluster/node/replicas/move_throttle.hpp"
#include "cluster/node/replicas/rebuilds.hpp"
#include "cluster/node/replicas/replicas.hpp"
#include "cluster/node/replicas/settings_exchange.hpp"
#include "cluster/node/replicas/steward.hpp"
#include "cluster/node/restore/stamp_check.hpp"
#include "cluster/node/start/admission.hpp"
#include "cluster/node/start/start_gate.hpp"

namespace varve::inline v0::cluster {

// The public members are for any thread. Each `done` is called exactly once.
class Agent {
 public:
  // The constructor only stores the references.
  Agent(stream::Context& context, Options options, const stream::PartitionPorts& ports,
        stream::ReplicatedCoordinator& coordinator);

  // Locks the directory and takes the port. After an error, a new directory is left empty.
  Result<void> open();
  // Once the broker's executor runs.
  Result<void> start(raft::CallHandler handler);

  // The steps of closing, in this order. They block.
  void hand_over();
  Result<void> close_replicas();  // Context::closed is set
  Result<void> close();           // the broker's executor has stopped

  // Serves a request that begins with control_tag.
  void receive(const std::string& from, stream::Buffer request, raft::Reply reply);

  void submit(Command command, Done<Response<Outcome>> done);
  // Completes when a write quorum that it sets is in force.
  void alter_config(command::AlterConfig request, Done<Status> done);
  // Completes when all partitions of the topic have leaders, or after a few election timeouts.
  void await_leaders(const std::string& topic, Done<stream::TopicPtr> done);
  void elect(const TopicPartition& partition, Done<Status> done);
  void describe_quorum(Done<Result<stream::MetadataQuorum>> done);
  void advertise(const std::string& listener, const std::string& endpoint);
  void on_replication(const GroupId& group, const Replication& state);
  void fetch_producers(const std::string& member, const GroupId& group,
                       Done<Result<std::string>> done);

  const Views& views() const { return views_; }
  const Replicas& replicas() const { return replicas_; }
  std::shared_ptr<stream::ReplicatedTable> table() const { return metadata_.table(); }
  Transport& transport() { return core_.transport; }
  Relay& relay() { return core_.relay; }
  std::uint64_t values_revision() const { return values_revision_; }
  Collector& collector() { return collector_; }

  // Before open().
  void set_config_in_force(NodeCore::ConfigInForce rule) {
    core_.config_in_force = std::move(rule);
  }

 private:
  template <class T>
  using Respond = Done<Response<T>>;

  // agent.cpp
  Gossip::Ports gossip_ports();
  MetadataReplica::Ports metadata_ports();
  Admission::Ports admission_ports();
  StartGate::Ports gate_ports();
  void tick();
  void apply(const Changes& changes, std::uint64_t position);
  void count_load();
  void observe(const GroupId& group, const Replication& state);
  void on_damage(const GroupId& group);
  void discard(const GroupId& group);
  void on_health();
  void on_waiting(const std::string& obstacle);
  void transfer_all();
  void set_ready(bool ready);
  void become_ready();
  void open_metadata(const Identity& identity, bool discard);
  void reset_metadata(std::uint32_t generation);
  void fail(const Error& error);
  bool serves(const GroupId& group) const;
  std::string controller_address() const;
  void poll(std::function<bool()> is_done, Clock::time_point deadline, stream::Task done);

  // agent_messages.cpp
  void dispatch(const std::string& from, const stream::Buffer& request, const raft::Reply& reply);
  Status admit(const std::string& from, const Envelope& envelope);
  void handle(const std::string& from, const message::Hello& hello, const Respond<Greeting>& done);
  void handle(const std::string& from, const message::Execute& execute,
              const Respond<Outcome>& done);
  void handle(const std::string& from, const message::Submit& request,
              const Respond<Outcome>& done);
  void handle(const std::string& from, const message::Report& report,
              const Respond<ReportAck>& done);
  void handle(const std::string& from, const message::Discard& request, const Respond<bool>& done);
  void handle(const std::string& from, const message::Elect& request, const Respond<bool>& done);
  void handle(const std::string& from, const message::FetchProducers& fetch,
              const Respond<std::string>& done);
  void handle(const std::string& from, const message::Probe& probe,
              const Respond<ProbeResult>& done);
  void handle(const std::string& from, const message::Describe& describe,
              const Respond<ClusterDescription>& done);
  void handle(const std::string& from, const message::ListPartitions& list,
              const Respond<std::vector<PartitionDescription>>& done);
  void handle(const std::string& from, const message::Recover& request,
              const Respond<std::vector<PartitionRecovery>>& done);
  void handle(const std::string& from, const message::AskRelease& ask,
              const Respond<Release>& done);
  void handle(const std::string& from, const message::IsAwaited& ask, const Respond<bool>& done);
  void handle(const std::string& from, const message::AskRoster& ask, const Respond<Roster>& done);
  void handle(const std::string& from, const message::ReportWithCopies& whole,
              const Respond<ReportAck>& done);
  void handle(const std::string& from, const message::ListCopies& list,
              const Respond<std::vector<NodeCopies>>& done);
  void handle(const std::string& from, const message::IsConfirmed& ask, const Respond<bool>& done);
  void handle(const std::string& from, const message::DescribeQuorum& ask,
              const Respond<stream::MetadataQuorum>& done);
  void handle(const std::string& from, const message::AskRelocation& ask,
              const Respond<raft::Relocation>& done);
  void handle(const std::string& from, const message::IsGuarding& ask, const Respond<bool>& done);
  void handle(const std::string& from, const message::CompareKeys& ask,
              const Respond<KeyComparison>& done);
  void handle(const std::string& from, const message::ListHealth& list,
              const Respond<NodeConditions>& done);
  void handle(const std::string& from, const message::AskReport& ask,
              const Respond<NodeReport>& done);
  void handle(const std::string& from, const message::AskSpace& ask,
              const Respond<stream::DiskSpace>& done);
  void handle(const std::string& from, const message::CheckStop& check,
              const Respond<StopExplanation>& done);
  void handle(const std::string& from, const message::AskVersion& ask,
              const Respond<NodeRelease>& done);
  void handle(const std::string& from, const message::ListVersions& list,
              const Respond<ClusterVersions>& done);
  void handle(const std::string& from, const message::AskStart& ask,
              const Respond<StartState>& done);
  void handle(const std::string& from, const message::FindCuts& find, const Respond<LogCuts>& done);
  void probe_damaged(const GroupId& group, const Respond<ProbeResult>& done);

  const stream::PartitionPorts& ports_;
  stream::ReplicatedCoordinator& coordinator_;
  NodeCore core_;
  Gossip gossip_;
  Views views_;
  Steward steward_;
  DamageList damage_;
  VoterCheck voter_check_;
  Collector collector_{core_, ports_};
  Replicas replicas_;
  Rebuilds rebuilds_;
  Detours detours_;
  StampCheck stamp_check_{core_, gossip_};
  StartGate gate_{core_, gossip_, gate_ports()};
  MoveThrottle throttle_;
  MetadataReplica metadata_;
  Controller controller_;
  Commands commands_;
  SettingsExchange settings_{core_, std::bind_front(&Commands::submit, &commands_)};
  Admission admission_;
  DiskWatch disk_;
  ClockWatch clock_{core_};
  HealthWatch health_{core_, gossip_, views_, clock_, disk_, replicas_};
  Examiner examiner_{core_, gossip_, disk_, health_};

  std::atomic<std::uint64_t> values_revision_{0};
  std::once_flag handed_over_;
  bool started_ = false;
  bool tiering_started_ = false;
  bool resetting_ = false;  // the metadata is being opened or replaced
  bool failed_ = false;
  std::string logged_reason_;
  Clock::time_point logged_at_ = Clock::now();
};

// A callback that calls `done` once: with its argument or, if all copies are destroyed unused, with
// `otherwise`. The control plane drops its callbacks when it closes.
template <class T>
Done<T> at_least_once(Done<T> done, T otherwise) {
  struct State {
    State(Done<T> callback, T value) : done(std::move(callback)), otherwise(std::move(value)) {}
    State(const State&) = delete;
    State& operator=(const State&) = delete;
    ~State() {
      if (done) (void)detail::guarded([this] { done(std::move(otherwise)); });
    }
    Done<T> done;
    T otherwise;
  };
  return [state = std::make_shared<State>(std::move(done), std::move(otherwise))](T value) {
    std::exchange(state->done, nullptr)(std::move(value));
  };
}

}  // namespace varve::inline v0::cluster
