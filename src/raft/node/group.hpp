// Group: the replicator of one log on this node. Hosts' threads ask it, the node's thread does what
// they ask.
#pragma once

#include <sys/types.h>
#include <unistd.h>

#include <asio/io_context.hpp>
#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "net/pending.hpp"
#include "net/worker.hpp"
#include "raft/consensus/replica.hpp"
#include "raft/node/mesh.hpp"
#include "raft/node/replica_events.hpp"
#include "varve/raft/node.hpp"

namespace varve::inline v0::raft {

// What all groups of a node share.
struct Shared {
  asio::io_context& io;
  Mesh& mesh;
  net::Worker& reader;  // reads for followers that lack much
  const NodeOptions& options;
  std::map<std::string, class Group*>& groups;  // that are open, by their logs' names
  const pid_t process = ::getpid();             // whose threads do the work

  // Runs `call` on the node's thread, and waits for it.
  void call(const auto& call) noexcept;
};

class Group final : public Replicator, public ReplicaHost {
 public:
  Group(std::shared_ptr<Shared> shared, std::string log, Origin origin);
  ~Group() override { stop(); }

  // ---- by any thread ----
  Result<void> start(ReplicaLog& log) override;
  void stop() noexcept override;
  Result<OffsetRange> append(const ReplicaEntry& batch, Ack ack) override;
  Result<Offset> read_barrier(std::chrono::milliseconds timeout) override;
  Replication status() const override;

  // ---- by the node's thread ----
  void tick();
  void handle(const std::string& address, const Envelope& envelope, Bytes payload);
  void ask(const Ask& ask, std::function<void(Answer)> done);

  std::uint64_t now_ms() override;
  std::uint64_t random() override;
  bool send(const Member& to, std::vector<std::byte> message) override;
  void run(std::function<void()> work, std::function<void()> done, bool aside) override;

 private:
  void take_proposals();
  void drive(const auto& call);
  Result<void> check_origin() const;
  Result<void> check_told() const;
  void find_origin();
  Error not_begun() const;
  void note_living_at(const std::string& address);
  std::optional<MemberRole> committed_role() const;
  void arrive();
  void meet(const std::string& address, const Meet& message);
  bool founds_alone() const;
  void found(const Members& members, bool joins);
  Replication current_status() const;  // by the node's thread, while there is a replica
  void ask_to_join();
  Join join() const;
  void take_in(const Join& who);
  void note_refused(const Member& who, const Error& why, std::uint64_t patience_ms);
  Result<void> check_joins(const Member& member, bool is_new) const;
  void begin();
  void tell_changes();
  Member self() const;

  const std::shared_ptr<Shared> shared_;
  const std::string log_;
  Origin origin_;

  std::mutex mutex_;
  std::vector<Replica::Proposal> proposals_;  // until the node's thread has looked
  bool open_ = false;

  std::unique_ptr<Replica> replica_;
  std::unique_ptr<net::Worker> writer_;
  bool begun_ = false;    // the replica takes part
  bool joining_ = false;  // it must ask to be a member, or to vote
  // Set while the first entry is being written, when nobody else may use the replica: how it fared
  // before.
  std::optional<Replication> founding_;
  std::uint64_t opened_ms_ = 0;
  std::uint64_t looked_ms_ = 0;
  std::uint64_t connected_ms_ = 0;
  std::map<std::string, Meet> met_;  // founders, by their addresses
  std::set<std::string> lives_at_;   // who has the log, while it is new here
  // Who asks to join, and cannot: since when; 0: that was told.
  std::map<std::uint64_t, std::uint64_t> refused_;
  ReplicaEvents events_;
};

}  // namespace varve::inline v0::raft
