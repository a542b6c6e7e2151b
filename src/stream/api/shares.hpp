// Requests of share groups. Consumers use those that deliver records through a ShareSession.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/groups.hpp"

namespace varve::inline v0::stream {

// A partition by its topic's id: a topic that is created again is another queue.
struct ShareId {
  Uuid topic{};
  std::int32_t partition = 0;

  friend auto operator<=>(const ShareId&, const ShareId&) = default;
  void fields(auto& io) { io(topic, partition); }
};

struct SharedTopic {
  Uuid id{};
  std::string name{};
  std::vector<std::int32_t> partitions{};

  friend bool operator==(const SharedTopic&, const SharedTopic&) = default;
  void fields(auto& io) { io(id, name, partitions); }
};
using ShareAssignment = std::vector<SharedTopic>;

struct ShareHeartbeatResult {
  Status status{};
  std::int32_t epoch = 0;
  std::optional<ShareAssignment> assignment{};  // unless the member has it already

  void fields(auto& io) { io(status, epoch, assignment); }
};

struct ShareHeartbeat {
  using Reply = ShareHeartbeatResult;
  static constexpr RequestTraits traits{.kind = 35, .patience = Patience::report};
  static constexpr std::int32_t join = 0;
  static constexpr std::int32_t leave = -1;

  std::string group{};
  std::string member{};  // chosen by the member
  std::int32_t epoch = join;
  std::optional<std::vector<std::string>> topics{};  // nullopt: unchanged
  Millis session_timeout{0};
  std::string client_id{};
  std::string client_host{};
  std::optional<std::string> rack{};

  static Reply failed(const Status& why) { return {why}; }
  std::optional<Subject> subject() const { return MemberRef{group, -1, member}.subject(); }
  void fields(auto& io) {
    io(group, member, epoch, topics, session_timeout, client_id, client_host, rack);
  }
};

struct ShareMember {
  std::string id{};
  std::int32_t epoch = 0;
  std::string client_id{};
  std::string client_host{};
  std::optional<std::string> rack{};
  std::vector<std::string> topics{};  // sorted
  ShareAssignment assignment{};

  void fields(auto& io) { io(id, epoch, client_id, client_host, rack, topics, assignment); }
};

// Unfinished records by their state.
struct ShareJobs {
  std::int64_t ready = 0;    // a member can take them
  std::int64_t running = 0;  // a member has locked them
  std::int64_t delayed = 0;
  std::int64_t dead = 0;  // not yet copied to the dead-letter topic

  friend bool operator==(const ShareJobs&, const ShareJobs&) = default;
  void fields(auto& io) { io(ready, running, delayed, dead); }
};

struct ShareProgress {
  TopicPartition partition{};
  std::int64_t start = -1;      // all records below it are finished; -1 before the first fetch
  std::int64_t end = -1;        // no record from here on has been delivered
  std::int64_t unfinished = 0;  // offsets between the two
  // The parts of `unfinished`. Only DescribeShareGroupV2 sends it between nodes.
  std::optional<ShareJobs> jobs{};

  // What tools show: `jobs`, where the records that were never delivered are ready too. `first` is
  // the log's start, or before the first fetch the offset at which the group will begin.
  std::optional<ShareJobs> jobs_in(std::int64_t first, std::int64_t log_end) const {
    std::optional<ShareJobs> all = jobs;
    if (all) all->ready += std::max<std::int64_t>(log_end - std::max(end, first), 0);
    return all;
  }
  std::int64_t lag(std::int64_t log_end) const {
    return unfinished + std::max<std::int64_t>(log_end - end, 0);
  }
  void fields(auto& io) { io(partition, start, end, unfinished); }
};

struct ShareGroupDescription {
  Status status{};
  std::int32_t epoch = 0;
  std::vector<ShareMember> members{};
  std::vector<ShareProgress> progress{};  // sorted

  void fields(auto& io) { io(status, epoch, members, progress); }
};

struct DescribeShareGroup {
  using Reply = ShareGroupDescription;
  static constexpr RequestTraits traits{
      .kind = 36, .patience = Patience::report, .needs_barrier = true, .may_repeat = true};
  std::string group{};

  static Reply failed(const Status& why) { return {why}; }
  void fields(auto& io) { io(group); }
};

// What routing sends instead.
struct DescribeShareGroupV2 {
  struct Reply : ShareGroupDescription {
    void fields(auto& io) {
      ShareGroupDescription::fields(io);
      for (ShareProgress& one : progress) io(one.jobs);
    }
  };
  static constexpr RequestTraits traits{
      .kind = 52, .patience = Patience::report, .needs_barrier = true, .may_repeat = true};
  DescribeShareGroup request{};

  static Reply failed(const Status& why) { return {{why}}; }
  void fields(auto& io) { io(request); }
};

// A member may acknowledge a record in any of its sessions. The lock ends with the one that took it.
struct ShareSessionRef {
  std::string group{};
  std::string member{};
  std::uint64_t id = 0;  // random
  // The member is another process, and keeps working while this node restarts. It is not sent
  // between nodes: any member can outlast the coordinator of a cluster.
  bool outlasts_node = false;

  Subject subject() const { return {{}, "share/" + std::to_string(id)}; }
  void fields(auto& io) { io(group, member, id); }
};

// Where to read a partition.
struct SharePosition {
  static constexpr std::int64_t unstarted = -1;
  static constexpr std::int64_t full = -2;     // too many records are unfinished
  static constexpr std::int64_t unknown = -3;  // the group does not read the partition

  ShareId id{};
  std::int64_t offset = unknown;
  std::uint64_t history = 0;  // changes when offsets may come to mean other records

  friend bool operator==(const SharePosition&, const SharePosition&) = default;
  void fields(auto& io) { io(id, offset, history); }
};

// Returns the current positions when one differs from `known`, after `wait`, or at the session's
// next such request.
struct LocateShares {
  using Reply = Listing<SharePosition>;
  static constexpr RequestTraits traits{
      .kind = 37, .patience = Patience::report, .may_repeat = true};
  static constexpr Millis wait_max{10'000};

  ShareSessionRef session{};
  std::vector<SharePosition> known{};
  std::int64_t locks_max = 0;
  Millis wait{0};

  static Reply failed(const Status& why) { return {why.code}; }
  void fields(auto& io) { io(session, known, locks_max, wait); }
};

struct ShareRange {
  std::int64_t begin = 0;
  std::int64_t end = 0;
  std::int16_t deliveries = 0;  // of acquired records, including this one

  friend bool operator==(const ShareRange&, const ShareRange&) = default;
  void fields(auto& io) { io(begin, end, deliveries); }
};

// What a session has read from `from` up to `end`. Offsets outside `batches` have nothing to deliver.
// The first offer for a partition sets its start.
struct ShareOffer {
  SharePosition from{};
  std::int64_t end = 0;
  std::vector<ShareRange> batches{};

  void fields(auto& io) { io(from, end, batches); }
};

// Locks offered records that are available, and returns them for each offer. Their delivery counts
// are durable by then.
struct AcquireShares {
  using Reply = Listing<std::vector<ShareRange>>;
  static constexpr RequestTraits traits{.kind = 38, .patience = Patience::report};
  ShareSessionRef session{};
  std::vector<ShareOffer> offers{};
  std::int32_t records_max = 0;
  bool splits_batches = false;  // otherwise the limits are exceeded to complete a batch
  std::int64_t locks_max = 0;
  std::int64_t deliveries_max = 0;
  Millis lock_duration{0};

  static Reply failed(const Status& why) { return {why.code}; }
  std::optional<Subject> subject() const { return session.subject(); }
  void fields(auto& io) {
    io(session, offers, records_max, splits_batches, locks_max, deliveries_max, lock_duration);
  }
};

// With Kafka's numbers, except for `undo`: a release of records that did not reach the application.
enum class ShareVerdict : std::uint8_t { gap, accept, release, reject, renew, undo };

struct ShareVerdicts {
  struct Range {
    std::int64_t begin = 0;
    std::int64_t end = 0;
    ShareVerdict verdict = ShareVerdict::accept;

    void fields(auto& io) { io(begin, end, verdict); }
  };

  ShareId id{};
  std::vector<Range> ranges{};  // ascending; all of them apply, or none
  // Replaces the back-off of released records. Only AcknowledgeSharesV2 sends it between nodes.
  std::optional<Millis> delay{};

  void fields(auto& io) { io(id, ranges); }
};

// Errc::invalid_record_state for an item with a record that the member has not locked.
struct AcknowledgeShares {
  using Reply = ItemErrors;
  static constexpr RequestTraits traits{.kind = 39, .patience = Patience::report};
  ShareSessionRef session{};
  std::vector<ShareVerdicts> items{};
  Millis lock_duration{0};    // of renewed locks; zero or less refuses them
  bool ends_session = false;  // then releases its other records

  // As the lock_duration of a request that ends the session: its node is stopping, so those records
  // use up no delivery.
  static constexpr Millis node_stops{-1};

  Reply failed(const Status& why) const { return Reply::all(why.code, items.size()); }
  std::optional<Subject> subject() const { return session.subject(); }
  void fields(auto& io) { io(session, items, lock_duration, ends_session); }
};

// What a group does with records whose delivery has failed.
struct ShareRetryRules {
  static constexpr Millis delay_max = std::chrono::hours(7 * 24);
  // With this many, the whole state of a partition still fits in one atomic write.
  static constexpr std::int64_t waiting_limit = 250'000;

  Millis backoff{0};  // after the first delivery; it doubles with each further one
  Millis backoff_max{900'000};
  std::string dead_letter_topic{};  // empty: none
  // Delayed records and uncopied dead letters of one partition. It is not sent between nodes.
  std::int64_t waiting_max = 100'000;

  friend bool operator==(const ShareRetryRules&, const ShareRetryRules&) = default;
  void fields(auto& io) { io(backoff, backoff_max, dead_letter_topic); }
};

struct AcknowledgeSharesV2 {
  using Reply = ItemErrors;
  static constexpr RequestTraits traits{.kind = 42, .patience = Patience::report};
  AcknowledgeShares request{};
  ShareRetryRules rules{};  // the coordinator's node may not have heard of them yet

  Reply failed(const Status& why) const { return request.failed(why); }
  std::optional<Subject> subject() const { return request.subject(); }
  void fields(auto& io) {
    io(request, rules);
    for (ShareVerdicts& item : request.items) io(item.delay);
  }
};

// A record that is not delivered again, and stays unfinished until it is in the dead-letter topic.
struct DeadLetter {
  std::int64_t offset = 0;
  std::int16_t deliveries = 0;
  bool was_rejected = false;  // otherwise it has reached the delivery limit
  // The outcome of a claim. With neither, the record can be claimed again.
  bool is_copied = false;
  bool is_gone = false;  // from its own topic

  void fields(auto& io) { io(offset, deliveries, was_rejected, is_copied, is_gone); }
};

struct DeadLetterClaim {
  Status status{};
  SharePosition next{};               // the letters' partition, and where the search continues
  std::vector<DeadLetter> letters{};  // ascending
  // Both count from the first letter.
  std::int32_t leading = 0;  // those that only other letters of the claim precede as unfinished
  std::int32_t resent = 0;   // an outcome: those that become new jobs where they are

  void fields(auto& io) {
    io(status, next, letters);
    io.since_if_set(protocol_level_queues, leading, resent);
  }
};

// Stores the outcome of `last`, and claims the next dead letters of one partition. Other sessions
// do not get them for `duration`.
struct ClaimDeadLetters {
  using Reply = DeadLetterClaim;
  static constexpr RequestTraits traits{.kind = 43, .patience = Patience::report};
  static constexpr Millis duration{30'000};
  static constexpr std::size_t letters_max = 100;

  ShareSessionRef session{};
  std::vector<ShareId> partitions{};  // sorted
  DeadLetterClaim last{};

  static Reply failed(const Status& why) { return {why}; }
  std::optional<Subject> subject() const {
    return Subject{{}, "dead-letters/" + std::to_string(session.id)};
  }
  void fields(auto& io) { io(session, partitions, last); }
};

struct SlowestReader {
  TopicPartition partition{};
  std::string group{};
  std::int64_t offset = 0;  // the first that it has not finished

  void fields(auto& io) { io(partition, group, offset); }
};

// For each partition that groups of any type read, the one that is furthest behind. A group reads
// all partitions of a topic in which it has an offset, or to which a member subscribes. List whole
// topics. It needs protocol_level_queues.
struct FindReaders {
  using Reply = Listing<SlowestReader>;
  static constexpr RequestTraits traits{
      .kind = 130, .patience = Patience::report, .needs_barrier = true, .may_repeat = true};
  std::vector<TopicPartition> partitions{};

  static Reply failed(const Status& why) { return {why.code}; }
  void fields(auto& io) { io(partitions); }
};

// Restarts partitions of a group without members, which is created if it is missing.
struct AlterShareOffsets {
  using Reply = ItemErrors;
  static constexpr RequestTraits traits{.kind = 40};
  std::string group{};
  std::vector<CommittedOffset> starts{};

  Reply failed(const Status& why) const { return Reply::all(why.code, starts.size()); }
  std::optional<Subject> subject() const { return offsets_subject(group); }
  void fields(auto& io) { io(group, starts); }
};

struct DeleteShareOffsets {
  using Reply = ItemErrors;
  static constexpr RequestTraits traits{.kind = 41};
  std::string group{};
  std::vector<std::string> topics{};

  Reply failed(const Status& why) const { return Reply::all(why.code, topics.size()); }
  std::optional<Subject> subject() const { return offsets_subject(group); }
  void fields(auto& io) { io(group, topics); }
};

}  // namespace varve::inline v0::stream
