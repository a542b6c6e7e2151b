// Node: a machine that runs a broker, and clients in the same process.
#pragma once

#include <deque>
#include <functional>
#include <optional>

#include "cluster_sim/timeline.hpp"
#include "simos/disk.hpp"
#include "varve/cluster/broker.hpp"

namespace varve::cluster_sim {

class Node {
 public:
  using Task = std::function<void(stream::Broker&)>;

  Node(int number, const std::filesystem::path& directory);

  bool is_running() const { return process_ != nullptr; }
  bool answers() const { return broker_ != nullptr && !process_->is_paused && !disk.hangs; }
  bool is_paused() const { return is_running() && process_->is_paused; }
  std::size_t descriptors() const { return is_running() ? process_->descriptors.size() : 0; }

  // Differs for each broker that has become ready here. 0: there is none now.
  std::uint32_t session() const { return broker_ != nullptr ? process_->number : 0; }
  // Has the broker of the session `to` run `task`, which must not wait. It is lost with the broker.
  void post(std::uint32_t to, Task task);

  // These are for threads outside the node.
  void start();  // or resume
  void pause();
  void stop();
  void kill();
  void cut_power(double keep);
  // Advances `synced_until` if the broker has been working for a while.
  void note_syncing();
  // Runs `task` in the node's process and waits for it. Returns false if there is no broker, or it
  // is killed meanwhile.
  bool call(const Task& task);

  simos::Disk disk;
  simos::Host host;
  stream::BrokerOptions options;
  std::optional<cluster::Options> membership;  // nullopt: a single broker
  std::vector<Task> clients;                   // each is called again when it returns
  // Runs from the broker's opening on, also before it is ready. It must return once `is_open` is
  // false; wake(this) follows that change.
  std::function<void(stream::Broker&, const bool& is_open)> watcher;
  std::function<void(const LogEvent&)> on_event;
  std::int32_t id = -1;      // in the cluster
  bool is_troubled = false;  // a fault may keep it from serving
  std::string last_failure;
  Time delayed_until{};  // its messages may arrive late
  Time synced_until{};   // a background sync that was due by then is complete

 private:
  void serve();

  simos::Process* process_ = nullptr;
  stream::Broker* broker_ = nullptr;  // once it is ready
  std::deque<Task> inbox_;
  std::set<const void*> calls_;  // their threads
  Time working_since_ = simos::never;
};

}  // namespace varve::cluster_sim
