#include "raft/consensus/commit_notices.hpp"

#include <algorithm>
#include <utility>

namespace varve::inline v0::raft {

void CommitNotices::on_elected() noexcept {
  on_append();
  told_.clear();
}

// A follower would reject an entry that it lacks, and commits only what it has stored.
std::uint64_t CommitNotices::news_for(const RaftEngine::Peer& peer, std::uint64_t committed) const {
  const std::uint64_t index = std::min(committed, peer.stored);
  const auto told = told_.find(peer.id);
  const bool is_news = index > carried_ && (told == told_.end() || index > told->second);
  return is_news && peer.id != context_.state->id ? index : 0;
}

void CommitNotices::schedule() {
  const std::uint64_t committed = context_.tail.committed();
  if (due_ != 0 || committed <= carried_ || context_.host.omits_notices()) return;
  for (const RaftEngine::Peer& peer : engine_.peers()) {
    if (news_for(peer, committed) == 0) continue;
    due_ = committed;
    return context_.host.remind_soon();
  }
}

void CommitNotices::send_due() {
  const std::uint64_t due = std::exchange(due_, 0);
  if (!engine_.leads()) return;
  for (const RaftEngine::Peer& peer : engine_.peers()) {
    const std::uint64_t index = news_for(peer, due);
    if (index == 0) continue;
    told_[peer.id] = index;
    if (const auto term = context_.tail.term_of(index))
      context_.outbox.send({peer.id, std::string(peer.address), peer.role},
                           AppendEntries{engine_.term(), index, *term, index, {}});
  }
}

}  // namespace varve::inline v0::raft
