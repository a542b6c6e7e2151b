// Diagnoses: checks that a client which is stuck has a finding that names the cause, and that a
// cluster without a fault has no finding.
#pragma once

#include "cluster_sim/node.hpp"
#include "stream/api/common.hpp"
#include "stream/api/finding.hpp"

namespace varve::cluster_sim {

struct World;

std::string describe_findings(const stream::Findings& all);

class Diagnoses {
 public:
  static constexpr Time limit = 30s;

  explicit Diagnoses(World& world) : world_(world) {}

  // The body of a thread.
  [[noreturn]] void watch();
  // The body of a client, which repeats each of its requests until it succeeds.
  [[noreturn]] void insist(Node& node, stream::Broker& broker);
  // A share consumer has got a record.
  void see_job();
  // A finding of any node, or an empty text. Findings of damage that lasts do not count.
  std::string any_finding();

 private:
  enum class Fault : std::uint8_t { process, link, full, hung, failed, slow, store, data };
  enum class Request : std::uint8_t { write, commit, read_oldest, read_newest, job };

  struct Wait {
    std::uint32_t session = 0;
    Request request{};
    stream::TopicPartition subject{};
    Time since{};
    Time explained_at{};
  };

  void sample_faults();
  // Whether the node with that id, or any for -1, has had the fault lately.
  bool has_had(Fault fault, std::int32_t id) const;
  bool names_cause(const stream::Finding& finding, const Wait& wait) const;
  bool is_lasting(const stream::Finding& finding) const;
  bool has_lost_records(std::string_view topic) const;
  void restart_idle_waits();
  void examine(Node& node);
  void judge(const Node& node, Wait& wait, const stream::Findings& all, Time asked_at) const;

  World& world_;
  std::map<std::pair<Fault, int>, Time> faulty_at_;  // by the node's number
  std::map<int, Wait> waits_;                        // of insist()
  std::map<int, Wait> job_waits_;                    // of the share consumers
};

}  // namespace varve::cluster_sim
