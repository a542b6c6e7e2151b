#include "cluster/node/health/examiner.hpp"

#include <map>
#include <optional>
#include <utility>

#include "cluster/node/gossip/views.hpp"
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
    // Of the node itself, only a full or dead disk matters.
    const NodeCondition last = gossip_.condition(id);
    if (id == node || gossip_.is_down(id)) (*reports)[id].condition = last;
    if (id == node ? has_dead_disk(last.health) : !gossip_.is_down(id)) asked.push_back(other);
  }
  const stream::Gather<std::uint8_t> all(asked.size(), [decide](const auto&) { decide(); });
  for (std::size_t i = 0; i < asked.size(); ++i) {
    const auto note = [reports, id = asked[i].id, slot = all.slot(i)](Response<NodeReport> reply) {
      if (reply.status.ok()) (*reports)[id] = std::move(reply.value);
      slot(0);
    };
    core_.send(asked[i].address, message::AskReport{.examine = true}, patience, note);
  }
}

// The node withdraws before it looks at the others, so of two that ask at once, at most one succeeds.
void Examiner::reserve_stop(NodeId node, const Done<Response<StopExplanation>>& done) {
  if (node != core_.self()) {
    if (!gossip_.is_alive(node)) return check_stop(node, done);  // it counts for no other anyway
    return core_.send(core_.metadata->node(node)->address, message::CheckStop{node, true},
                      3 * core_.node_timeout(), done);
  }
  ++reserving_;
  check_stop(node, [this, done](const Response<StopExplanation>& verdict) {
    --reserving_;
    if (verdict.status.ok() && verdict.value.blocking.empty())
      reserved_until_ = Clock::now() + std::chrono::seconds(30);
    done(verdict);
  });
}

void Examiner::examine(const Done<NodeReport>& done) {
  const auto report = std::make_shared<NodeReport>();
  const auto written = std::make_shared<Result<void>>();
  const stream::Gather<std::uint8_t> both(2, [this, report, written, done](const auto&) {
    health_.collect_findings([this, report, written, done](stream::Findings findings) {
      report->condition = condition_after(*written);
      report->condition.findings = std::move(findings);
      const bool is_leaving = core_.stopping || reserving_ > 0 || Clock::now() < reserved_until_;
      report->serves = core_.ready && written->has_value() && !is_leaving;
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
  if (written) return core_.disk_full ? full_disk_condition() : gossip_.condition(core_.self());
  if (written.error() == varve::Errc::no_space) return full_disk_condition();
  return {Health::disk_failed,
          "a test of its disk has failed: " + written.error().code().message()};
}

}  // namespace varve::inline v0::cluster
