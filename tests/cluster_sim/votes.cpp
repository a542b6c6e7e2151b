#include "cluster_sim/votes.hpp"

#include "raft/consensus/state_keeper.hpp"
#include "raft/protocol/envelope.hpp"
#include "simos/network.hpp"
#include "varve/detail/manifest/replica_state.hpp"

namespace varve::cluster_sim {
namespace {

// What a message says that its sender has stored.
struct Claim {
  std::uint64_t term = 0;
  std::uint64_t vote = 0;  // 0: any
};

std::optional<raft::PersistentState> state_in(std::string_view file) {
  const detail::ReplicaLayout& layout = detail::narrow_layout;
  if (file.size() < layout.file_bytes) return std::nullopt;
  detail::Copy latest;
  for (const std::uint64_t at : layout.copies) {
    const auto copy = detail::parse(bytes(file.substr(at, detail::state_copy_bytes)), layout)
                          .value_or(std::nullopt);
    if (copy && copy->generation > latest.generation) latest = *copy;
  }
  return raft::decode_whole<raft::PersistentState>(latest.state);
}

Claim claim_of(const raft::Envelope& envelope, Bytes payload) {
  constexpr std::uint8_t pre_vote = 1;
  const Bytes fields = payload.subspan(1);
  if (raft::has_kind<raft::AppendEntries, raft::AppendResult>(payload))
    return {detail::load_le<std::uint64_t>(fields.data())};
  if (raft::has_kind<raft::RequestVote>(payload)) {
    const auto request = raft::decode_whole<raft::RequestVote>(fields).value();
    if (!request.pre_vote) return {request.term, envelope.from};
  } else if (raft::has_kind<raft::VoteResult>(payload)) {
    const auto result = raft::decode_whole<raft::VoteResult>(fields).value();
    if (result.granted && result.pre_vote != pre_vote) return {result.term, envelope.to};
  } else if (raft::has_kind<raft::SuspectVote>(payload)) {
    const auto result = raft::decode_whole<raft::SuspectVote>(fields).value();
    if (result.pre_vote != pre_vote) return {result.term, envelope.to};
  }
  return {};
}

void check_claim(Node& node, const raft::Envelope& envelope, const Claim& claim) {
  const auto is_own = [&](std::string_view folder) {
    return envelope.log == folder || envelope.log.starts_with(std::string(folder) + ".");
  };
  bool exists = false;  // it may have been deleted while the message was queued
  {
    const simos::Outside at_once;
    for (const auto& [name, files] : node.disk.survivors(is_own, [] { return false; })) {
      const auto file = files.find("REPLICA");
      const auto state = file != files.end() ? state_in(file->second.bytes) : std::nullopt;
      if (state && state->id == envelope.from && state->term >= claim.term &&
          (state->term > claim.term || claim.vote == 0 || state->vote == claim.vote))
        return;
    }
    for (const auto& folder : fs::directory_iterator(node.disk.root())) {
      const fs::path file = folder.path() / "REPLICA";
      if (!is_own(folder.path().filename().native()) || !fs::exists(file)) continue;
      const auto state = state_in(simos::contents_of(file));
      exists = exists || !state || state->id == envelope.from;
    }
  }
  if (exists)
    violate("terms and votes are durable before they are sent",
            fmt::format("node {} has not synced {} {} of {}", node.host.id,
                        claim.vote != 0 ? "its vote in term" : "term", claim.term, envelope.log));
}

void count_message(Bytes payload) {
  const auto kind = [](const raft::Message& message) { return message.index(); };
  static const std::map<std::size_t, const char*> names{
      {kind(raft::InstallSnapshot()), "message.install_snapshot"},
      {kind(raft::TimeoutNow()), "message.timeout_now"},
      {kind(raft::Fetched()), "message.fetched"},
      {kind(raft::Forgotten()), "message.forgotten"},
      {kind(raft::ImagePart()), "message.image_part"},
      {kind(raft::Asleep()), "message.asleep"},
      {kind(raft::SuspectVote()), "message.suspect_vote"},
      {kind(raft::CaughtUp()), "message.caught_up"}};
  const auto found = names.find(static_cast<std::size_t>(payload[0]));
  if (found != names.end()) count(found->second);
}

// Splits a connection's bytes as raft::PeerConnection does.
class MessageTap {
 public:
  explicit MessageTap(Machines& machines) : machines_(machines) {}

  void operator()(std::span<const char> data) {
    constexpr std::size_t head_bytes = 12;
    unread_.append(data.data(), data.size());
    Bytes rest = bytes(unread_);
    while (rest.size() >= head_bytes) {
      const std::size_t envelope = detail::load_le<std::uint32_t>(rest.data());
      const std::size_t payload = detail::load_le<std::uint32_t>(rest.data() + 4);
      if (rest.size() < head_bytes + envelope + payload) break;
      if (rest[head_bytes] == static_cast<std::byte>(raft::Kind::replica))
        see(rest.subspan(head_bytes, envelope), rest.subspan(head_bytes + envelope, payload));
      rest = rest.subspan(head_bytes + envelope + payload);
    }
    unread_.erase(0, unread_.size() - rest.size());
  }

 private:
  void see(Bytes head, Bytes payload) {
    count_message(payload);
    const auto envelope = raft::decode_whole<raft::Envelope>(head).value();
    const Claim claim = claim_of(envelope, payload);
    std::uint64_t& checked = terms_[{envelope.log, envelope.from}];
    if (claim.vote == 0 && claim.term <= checked) return;
    checked = claim.term;
    count(claim.vote != 0 ? "check.vote" : "check.term");
    check_claim(machines_.node(simos::this_thread->process->host->id), envelope, claim);
  }

  Machines& machines_;
  std::string unread_;
  std::map<std::pair<std::string, std::uint64_t>, std::uint64_t> terms_;  // by log and replica
};

}  // namespace

void watch_votes(Machines& machines) {
  simos::network().make_tap = [&machines] { return MessageTap(machines); };
}

}  // namespace varve::cluster_sim
