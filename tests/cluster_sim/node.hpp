// Node: a machine that runs a broker, and clients in the same process.
#pragma once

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
  std::size_t descriptors() const { return is_running() ? process_->descriptors.size() : 0; }

  // These are for the thread that runs the plan.
  void start();  // or resume
  void pause();
  void stop();
  void kill();
  void cut_power(double keep);
  // Advances `synced_until` if the broker has been working for a while.
  void note_syncing();
  // Runs `task` in the node's process and waits for it. The node must answer().
  void call(const Task& task);

  simos::Disk disk;
  simos::Host host;
  stream::BrokerOptions options;
  std::optional<cluster::Options> membership;  // nullopt: a single broker
  std::vector<Task> clients;                   // each is called again when it returns
  std::function<void(const LogEvent&)> on_event;
  std::int32_t id = -1;      // in the cluster
  bool is_troubled = false;  // a fault may keep it from serving
  std::string last_failure;
  Time synced_until{};  // a background sync that was due by then is complete

 private:
  void serve();

  simos::Process* process_ = nullptr;
  stream::Broker* broker_ = nullptr;  // once it is ready
  Time working_since_ = simos::never;
};

}  // namespace varve::cluster_sim
