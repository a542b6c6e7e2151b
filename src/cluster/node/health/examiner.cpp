#include "cluster/node/health/examiner.hpp"

#include <map>
#include <optional>
#include <utility>

#include "cluster/node/views.hpp"
#include "cluster/planning/stop_check.hpp"

namespace varve::inline v0::cluster {

void Examiner::check_stop(NodeId node, const Done<Response<StopExplanation>>& done) {
  if (core_.metadata->node(node) == nullptr) return done({no_such_node(node)});
  using Reports = std::map<NodeId, NodeReport>;
  const auto reports = std::make_shared<Reports>();
  const auto is_decided = std::make_shared<bool>(false);
  const auto decide = [this, node, reports, is_decided, done] {
    if (std::exchange(*is_decided, true)) return;
    auto partitions = describe_partitions(core_, gossip_, {});
    if (!core_.ready || !partitions)
      return done({{stream::Errc::broker_not_available, "the node is not ready"}});
    done({{}, explain_stop_of(node, *std::move(partitions), *reports)});
  };
  // An examination itself waits for the nodes that are silent.
  const Millis patience = 2 * core_.node_timeout();
  core_.post_after(patience, decide);  // a message to this node has no timeout

  std::vector<NodeRecord> asked;
  for (const auto& [id, other] : core_.metadata->nodes()) {
    // Of the node itself, only a full disk matters.
    if (id != node && !gossip_.is_down(id))
      asked.push_back(other);
    else
      (*reports)[id].condition = gossip_.condition(id);
  }
  const stream::Gather<std::uint8_t> all(asked.size(), [decide](const auto&) { decide(); });
  for (std::size_t i = 0; i < asked.size(); ++i) {
    const auto note = [this, reports, id = asked[i].id,
                       slot = all.slot(i)](Response<NodeReport> reply) {
      if (reply.status.ok()) (*reports)[id] = std::move(reply.value);
      if (reply.status.code == stream::Errc::invalid_request)  // an older release
        (*reports)[id] = {gossip_.is_full(id) ? full_disk_condition() : gossip_.condition(id),
                          gossip_.is_alive(id)};
      slot(0);
    };
    core_.send(asked[i].address, message::AskReport{.examine = true}, patience, note);
  }
}

void Examiner::examine(const Done<NodeReport>& done) {
  const auto report = std::make_shared<NodeReport>();
  const auto written = std::make_shared<Result<void>>();
  const stream::Gather<std::uint8_t> both(2, [this, report, written, done](const auto&) {
    health_.collect_findings([this, report, written, done](stream::Findings findings) {
      report->condition = condition_after(*written);
      report->condition.findings = std::move(findings);
      report->serves = core_.ready && !core_.stopping;
      done(*report);
    });
  });
  disk_.test_now([written, slot = both.slot(0)](const Result<void>& result) {
    *written = result;
    slot(0);
  });
  test_links([report, slot = both.slot(1)](NodeIds unreached) {
    report->unreached = std::move(unreached);
    slot(0);
  });
}

// Raft's messages take no detour, so these do not either.
void Examiner::test_links(const Done<NodeIds>& done) {
  const auto& nodes = core_.metadata->nodes();
  const stream::Gather<NodeId> all(nodes.size(), core_.on_strand<NodeIds>([done](NodeIds ids) {
    std::erase(ids, -1);
    done(std::move(ids));
  }));
  std::size_t index = 0;
  for (const auto& entry : nodes) {
    const NodeId id = entry.first;
    const auto slot = all.slot(index++);
    if (id == core_.self() || gossip_.is_down(id)) {
      slot(id == core_.self() ? -1 : id);
      continue;
    }
    core_.transport.call(
        entry.second.address, encode_request({{}, message::AskRelease{}}), core_.node_timeout(),
        [id, slot](const Result<stream::Buffer>& reply) { slot(reply ? -1 : id); });
  }
}

// The node's health changes only once a fault has lasted.
NodeCondition Examiner::condition_after(const Result<void>& written) const {
  if (core_.disk_full || (!written && written.error() == varve::Errc::no_space))
    return full_disk_condition();
  if (written) return gossip_.condition(core_.self());
  return {Health::disk_failed, "it cannot write to its disk: " + written.error().code().message()};
}

}  // namespace varve::inline v0::cluster
