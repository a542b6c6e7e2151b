// What replicas of one log say to each other, besides how it gets there.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/clock_epoch.hpp"
#include "common/one_of.hpp"
#include "raft/protocol/archive.hpp"
#include "raft/protocol/forwarding.hpp"
#include "raft/protocol/pulse.hpp"
#include "raft/protocol/readers.hpp"
#include "varve/export.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::raft {

enum class MemberRole : std::uint8_t { standby = 0, voter = 1, spare = 2 };  // as libraft has them

// An epoch has 32 bits, so no term has more.
inline constexpr std::uint64_t term_max = 0xFFFFFFFF;

// The highest term that a replica takes from the clock.
inline constexpr std::uint64_t clock_term_max = common::clock_epoch_max;

// More elections than a replica can have missed: weeks of nothing else.
inline constexpr std::uint64_t missed_terms_max = 1u << 24;

// The highest term to which a replica may skip from `term`. An imported log can be beyond the clock.
constexpr std::uint64_t skipped_term_max(std::uint64_t term) noexcept {
  return std::min(term_max, std::max(clock_term_max, term + missed_terms_max / 2));
}

struct Member {
  std::uint64_t id = 0;
  std::string address{};
  MemberRole role = MemberRole::voter;
  friend bool operator==(const Member&, const Member&) = default;
};
using Members = std::vector<Member>;
void io(auto& archive, Member& member) { archive(member.id, member.address, member.role); }

// The types of entries, numbered as in libraft.
inline constexpr std::uint8_t entry_command = 1;  // a batch of records, a note or a ReaderTable
inline constexpr std::uint8_t entry_barrier = 2;  // no content
inline constexpr std::uint8_t entry_change = 3;   // a member list

// An entry as libraft has it.
struct WireEntry {
  std::uint64_t term = 0;
  std::uint8_t type = 0;
  Bytes data{};
};
void io(auto& archive, WireEntry& entry) { archive(entry.term, entry.type, entry.data); }

struct AppendEntries {
  std::uint64_t term = 0, prev_index = 0, prev_term = 0, commit = 0;
  std::vector<WireEntry> entries{};
};
void io(auto& archive, AppendEntries& message) {
  archive(message.term, message.prev_index, message.prev_term, message.commit, message.entries);
}

struct AppendResult {
  std::uint64_t term = 0, rejected = 0, last_index = 0;
};
void io(auto& archive, AppendResult& message) {
  archive(message.term, message.rejected, message.last_index);
}

struct RequestVote {
  std::uint64_t term = 0, last_index = 0, last_term = 0;
  bool disrupt = false, pre_vote = false;
};
void io(auto& archive, RequestVote& message) {
  archive(message.term, message.last_index, message.last_term, message.disrupt, message.pre_vote);
}

struct VoteResult {
  std::uint64_t term = 0;
  bool granted = false;
  std::uint8_t pre_vote = 0;
};
void io(auto& archive, VoteResult& message) {
  archive(message.term, message.granted, message.pre_vote);
}

// Everything up to that entry is committed, and too long ago to be sent by AppendEntries: the
// follower fetches it.
struct InstallSnapshot {
  std::uint64_t term = 0, index = 0, index_term = 0, configuration_index = 0;
  Members members{};
};
void io(auto& archive, InstallSnapshot& message) {
  archive(message.term, message.index, message.index_term, message.configuration_index,
          message.members);
}

struct TimeoutNow {
  std::uint64_t term = 0, last_index = 0, last_term = 0;
};
void io(auto& archive, TimeoutNow& message) {
  archive(message.term, message.last_index, message.last_term);
}

// Asks for entries after `index` that are committed.
struct Fetch {
  std::uint64_t index = 0, offset = 0;
};
void io(auto& archive, Fetch& message) { archive(message.index, message.offset); }

struct FetchedEntry {
  std::uint32_t epoch = 0, records = 0;
  std::uint64_t check = 0;
  Bytes body{};
};
void io(auto& archive, FetchedEntry& entry) {
  archive(entry.epoch, entry.records, entry.check, entry.body);
}

// The answer: entries after the place that was asked for.
struct Fetched {
  std::uint64_t index = 0, offset = 0;
  std::vector<FetchedEntry> entries{};
};
void io(auto& archive, Fetched& message) {
  archive(message.index, message.offset, message.entries);
}

// Does the receiver still know of no later leader? Asked for reads that must not be stale.
struct Confirm {
  std::uint64_t term = 0, round = 0;
};
void io(auto& archive, Confirm& message) { archive(message.term, message.round); }

struct Confirmed {
  std::uint64_t term = 0, round = 0;
};
void io(auto& archive, Confirmed& message) { archive(message.term, message.round); }

// A follower's sum of some entries, for the leader to compare with its own.
struct Compare {
  std::uint64_t index = 0, offset = 0, end = 0;  // of those after `index`, up to `end`
  std::uint64_t sum = 0;
};
void io(auto& archive, Compare& message) {
  archive(message.index, message.offset, message.end, message.sum);
}

// The answer if they differ.
struct Differs {
  std::uint64_t index = 0, end = 0;
};
void io(auto& archive, Differs& message) { archive(message.index, message.end); }

// A leader's answer to who stands for election, and is no member.
struct Removed {
  std::uint64_t term = 0;
};
void io(auto& archive, Removed& message) { archive(message.term); }

struct EntryHead {
  std::uint32_t epoch = 0, records = 0;
};
void io(auto& archive, EntryHead& entry) { archive(entry.epoch, entry.records); }

// The answer to a Fetch for entries that are forgotten: the log begins there by now.
struct Forgotten {
  std::uint64_t index = 0, offset = 0;
  std::uint64_t epoch = 0;  // of the entry before that
  std::uint64_t configuration_index = 0;
  Members members{};              // now, and since that entry
  std::int64_t time_ms = 0;       // of the log, there
  std::vector<EntryHead> next{};  // the first entries after it
  ReaderTable readers{};          // committed, and no older than that entry
};
void io_position(auto& archive, Forgotten& message) {
  archive(message.index, message.offset, message.epoch, message.configuration_index,
          message.members, message.time_ms, message.next);
}
void io(auto& archive, Forgotten& message) {
  io_position(archive, message);
  io_if_used(archive, message.readers);
}

// A leader's answer to a Fetch for what comes after its last entry.
struct Ended {
  std::uint64_t term = 0, index = 0;
};
void io(auto& archive, Ended& message) { archive(message.term, message.index); }

// The reply to a Fetch for entries that are compacted or replaced by a checkpoint. Unlike
// Forgotten, it says that something stands for the records before `start`, so a replica that lacks
// that entry needs an image.
struct Compacted {
  Forgotten start{};
};
void io(auto& archive, Compacted& message) { archive(message.start); }

// Asks for a part of an image. `image` 0: for the first part of one that reaches `least_index`.
struct FetchImage {
  std::uint64_t image = 0, part = 0, least_index = 0;
};
void io(auto& archive, FetchImage& message) {
  archive(message.image, message.part, message.least_index);
}

struct ImagePart {
  std::uint64_t image = 0;  // chosen by the source; never 0
  std::uint64_t part = 0;
  bool last = false;
  std::uint64_t term = 0;  // the source's when it made the image
  Forgotten end{};         // the committed position at which the image ends
  Bytes data{};            // from ReplicaImage::next
};
void io(auto& archive, ImagePart& message) {
  archive(message.image, message.part, message.last, message.term);
  io_position(archive, message.end);
  archive(message.data);
  io_if_used(archive, message.end.readers);
}

// The last committed entry that a member is known to have stored durably.
struct Holding {
  std::uint64_t member = 0, index = 0, term = 0;
};
void io(auto& archive, Holding& holding) { archive(holding.member, holding.index, holding.term); }

// What the sender remembers of the members.
struct Holdings {
  std::vector<Holding> all{};
};
void io(auto& archive, Holdings& message) { archive(message.all); }

// A leader asks a follower to stop its election timer, if its log is committed and ends at `index`.
// Sent only to nodes that reply to pulses.
struct Sleep {
  std::uint64_t term = 0, index = 0;
  LinkStamp stamp{};
};
void io(auto& archive, Sleep& message) { archive(message.term, message.index, message.stamp); }

// The reply of a follower that has done so.
struct Asleep {
  std::uint64_t term = 0, index = 0;
  LinkStamp stamp{};
};
void io(auto& archive, Asleep& message) { archive(message.term, message.index, message.stamp); }

// A rate limit on the sender's node holds back a Fetch or FetchImage between these two replicas, so
// the receiver should not give up on the copy.
struct Throttled {};
void io(auto& /*archive*/, Throttled& /*message*/) {}

// Precedes the RequestVote and VoteResult of a replica that encrypts.
struct KeySample {
  std::string sample{};  // from detail::make_key_sample
};
void io(auto& archive, KeySample& message) { archive(message.sample); }

// Replaces a granted VoteResult while the sender may lack entries that it has acknowledged from its
// page cache.
struct SuspectVote {
  std::uint64_t term = 0;
  std::uint8_t pre_vote = 0;
};
void io(auto& archive, SuspectVote& message) { archive(message.term, message.pre_vote); }

// Such a replica has stored an entry of that term, and asks its leader to end the suspicion.
struct AskCaughtUp {
  std::uint64_t term = 0;
};
void io(auto& archive, AskCaughtUp& message) { archive(message.term); }

struct CaughtUp {
  std::uint64_t term = 0;
};
void io(auto& archive, CaughtUp& message) { archive(message.term); }

// The order is that of the bytes that stand for them: only ever add at the end.
struct Message
    : common::OneOf<AppendEntries, AppendResult, RequestVote, VoteResult, InstallSnapshot,
                    TimeoutNow, Fetch, Fetched, Confirm, Confirmed, Compare, Differs, Removed,
                    Forgotten, Ended, Compacted, FetchImage, ImagePart, Holdings, Sleep, Asleep,
                    Throttled, KeySample, SuspectVote, AskCaughtUp, CaughtUp, OpenForwarding,
                    ForwardingOpened, Forward, Forwarded, ChangeReader, AskReader, ReaderReport> {
  using OneOf::OneOf;
};

// Whether an encoded message claims to be one of these.
template <class... Kinds>
bool has_kind(Bytes bytes) noexcept {
  return !bytes.empty() &&
         ((static_cast<std::size_t>(bytes[0]) == Message::index_of<Kinds>) || ...);
}

VARVE_EXPORT std::vector<std::byte> encode_message(Message message);

// Bytes after a message are added fields if a peer has sent it, and damage if it was stored.
enum class UnknownFields : std::uint8_t { skip, refuse };

// Nullopt if the bytes are no message. What it holds borrows from them.
VARVE_EXPORT std::optional<Message> decode_message(Bytes bytes,
                                                   UnknownFields unknown = UnknownFields::skip);

}  // namespace varve::inline v0::raft
