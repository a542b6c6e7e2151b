// varve::raft: logs that are replicated across machines with Raft.
//
//   auto node = varve::raft::Node::start({.listen = "10.0.0.1:7400", .tls = certificates}).value();
//   varve::Options options;
//   options.replicator = node.replicator(
//       "orders", {.founders = {"10.0.0.1:7400", "10.0.0.2:7400", "10.0.0.3:7400"}});
//   auto log = varve::Log::open("orders", options).value();
//   log.append({.value = varve::bytes("paid")});   // on the disks of a majority when it returns;
//       // Errc::not_leader: another node takes appends, or none does until one was elected
//
// docs/library/replication.md says what is guaranteed, and what is not.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "varve/logger.hpp"
#include "varve/replicator.hpp"
#include "varve/result.hpp"
#include "varve/tls.hpp"

namespace varve::inline v0::raft {

// Who this node is, and whom it believes: files in PEM format. Nodes speak TLS 1.3 and each shows a
// certificate that the authority signed and that names the host of its address, as a DNS name or an
// IP address.
using varve::Tls;

struct NodeOptions {
  // Nodes of another cluster are refused. 1 to 255 bytes.
  std::string cluster = "varve";

  // HOST:PORT to listen on; port 0: any that is free. Other than on loopback it needs `tls`, or
  // `insecure`.
  std::string listen = "127.0.0.1:0";

  // HOST:PORT by which the others reach this node, and by which it is known; empty: what it listens
  // on. It must not change.
  std::string address{};

  std::optional<Tls> tls{};
  bool insecure = false;  // plain text, to and from whoever comes, also off loopback

  // Followers that hear nothing of a leader for one to two times `election` choose another. All
  // nodes have the same.
  std::chrono::milliseconds election{100};
  std::chrono::milliseconds heartbeat{10};

  // Hears of leaders, refused nodes, lost connections: docs/reference/logging.md.
  std::shared_ptr<Logger> logger{};

  // The limits below are shared by all logs of the node. Each must be at least 1.

  // Threads that write and flush logs, at most 1,024. A log uses one at a time. If the logs are on
  // several disks, a stalled disk delays writes to the others once it occupies all of these
  // threads. Elections have two more, and up to 66 once votes have waited for a slow disk.
  std::uint32_t write_threads = 8;

  // Bytes of committed entries kept in memory for followers that lag. A log keeps at most 8 MiB.
  std::uint64_t window_bytes = std::uint64_t{256} << 20;

  // How fast the logs are read in the background to find damage. A log is read at up to 1 MiB/s.
  // The logs take turns, and each turn counts as 1 MiB.
  std::uint64_t scrub_bytes_per_second = std::uint64_t{8} << 20;

  // Replicas on this node that may copy a log from another node at the same time. One that stores
  // nothing for 10 s stops counting.
  std::uint32_t catch_ups_max = 8;

  // Incoming connections. Each other node makes one, or two if it is a broker.
  std::uint32_t connections_max = 1024;
};

// How a replica comes to its group while its log is new. Always pass it: after a lost disk the log
// is new again, and a new log without an Origin is refused.
struct Origin {
  // The addresses of all nodes that begin the log together, this one's among them, the same on
  // each. It begins once all of them were up at the same time. A node that lost its disk finds the
  // others at work, and joins them. Once other nodes have taken over, name those as `seeds`
  // instead: founders that all come back with nothing begin the log again.
  std::vector<std::string> founders{};

  // Or addresses of some that have the log, to be asked to let this node take part. A host name
  // stands for all its addresses; with TLS the certificate of each names it.
  std::vector<std::string> seeds{};

  // Or it waits until Cluster::add, or `varve cluster join`, has the others take it in.
  bool invited = false;

  bool votes = true;  // else it only follows, and counts in no majority: a copy to read

  // A replica that does not lead sends its appends, read barriers and the commits of named
  // readers to the leader. Set it on every
  // replica, each time the log is opened. An append whose reply is lost is Errc::indeterminate.
  // Log::submit is not forwarded.
  bool forwards = false;
};

// One listener and a connection to each other node, for all replicated logs of a process. The
// number of threads does not depend on the number of logs. Members may be called from any thread. It works on for logs
// that are still open when it is destroyed. A forked child needs one of its own: to open a log with
// its parent's is answered with Errc::closed.
class VARVE_EXPORT Node {
 public:
  // Errors: Errc::invalid_argument (also for a file of `tls` that holds something else); the
  // system's (the port is taken, a certificate cannot be read).
  static Result<Node> start(NodeOptions options = {});

  Node(Node&&) noexcept;
  Node& operator=(Node&&) noexcept;
  ~Node();

  // By which the others know it.
  const std::string& address() const& noexcept;
  const std::string address() const&& { return address(); }

  // For Options::replicator of one log, which has the name `log` (1 to 255 bytes) on every node.
  // Opening does not wait for the others: until there is a leader, appends answer Errc::not_leader.
  std::shared_ptr<Replicator> replicator(std::string log, Origin origin = {});

 private:
  friend class NodeControl;
  struct Impl;
  explicit Node(std::shared_ptr<Impl> impl) noexcept;
  std::shared_ptr<Impl> impl_;
};

// Looks after replicated logs from outside, as `varve cluster` does. Each call asks the node at
// `address`, or the leader that it names, and waits for the answer. Options::timeout is for each
// node that is asked, up to five of them, and does not count the time that the system takes to look
// up a host name. Members of a log are told by their addresses.
class VARVE_EXPORT Cluster {
 public:
  struct Options {
    std::string cluster = "varve";
    std::optional<Tls> tls{};
    bool insecure = false;                    // plain text, also off loopback
    std::chrono::milliseconds timeout{5000};  // for each node that a call contacts
  };

  explicit Cluster(std::string address) : Cluster(std::move(address), Options()) {}
  Cluster(std::string address, Options options);

  // As the leader sees it, if there is one, else as the node does.
  Result<Replication> status(const std::string& log) const;

  // Takes in the node at `member`, which has the log open, new, as Origin::invited or with seeds.
  // Returns once it has caught up and votes or, if it is to have no vote, at once. Errors:
  // Errc::timed_out, that goes on, and may be asked for again; busy
  // (std::errc::device_or_resource_busy), while another change of members is under way.
  Result<void> add(const std::string& log, const std::string& member) const;

  // Takes a member out. It keeps its copy, and may be shut down.
  Result<void> remove(const std::string& log, const std::string& member) const;

  // Has another member lead; empty: whoever has the most. The leader first completes the appends
  // that it has begun, and refuses later ones with Errc::not_leader.
  Result<void> transfer(const std::string& log, const std::string& member) const;

  // The log's named readers, sorted by name, as the node at `address` knows them. It can trail the
  // leader. Errors: Errc::invalid_argument (that node lacks the log).
  Result<std::vector<ReplicaPosition>> readers(const std::string& log) const;

  // Like Log::remove_reader: succeeds if there is no such name, and returns Errc::locked while a
  // replica uses it. Other errors: as readers(). After Errc::timed_out it may still take effect.
  Result<void> remove_reader(const std::string& log, const std::string& name) const;

 private:
  std::string address_;
  Options options_;
};

// How far a replica's entries go. Of two replicas, the one with the greater has everything that a
// majority had agreed on and the other has.
struct LastEntry {
  Epoch epoch{};
  std::uint64_t index = 0;
  friend auto operator<=>(const LastEntry&, const LastEntry&) = default;
};

// Of the replica in `directory`, which is not open: for choosing the one that recover_alone() is to
// make the group. It need not have the entry any more. Errors: the same.
VARVE_EXPORT Result<LastEntry> last_entry(const std::filesystem::path& directory);

// Makes the replica in `directory`, which is not open, the only member of its log: for when a
// majority of the others is lost for good. What those had acknowledged and this one does not have
// is lost with them; the others must not come back. Afterwards it is opened as before, or at
// another address, and others may join. Errors: Errc::locked, Errc::invalid_argument (not a
// replica).
VARVE_EXPORT Result<void> recover_alone(const std::filesystem::path& directory);

}  // namespace varve::inline v0::raft
