// Group: the membership of one group under Kafka's classic protocol. No I/O, clock or lock.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>

#include "stream/api/groups.hpp"
#include "stream/base/executor.hpp"
#include "varve/stream/options.hpp"

namespace varve::inline v0::stream {

class Group {
 public:
  // The time of a call, and where its replies go.
  struct Step {
    Clock::time_point now;
    Deferred& after;
  };

  explicit Group(const GroupLimits& limits) : limits_(&limits) {}

  // `new_id` is used if the member needs an id.
  void join(JoinGroup request, std::string new_id, Done<JoinResult> done, Step step);
  void sync(SyncGroup request, Done<SyncResult> done, Step step);
  Errc heartbeat(const MemberRef& member, Clock::time_point now);
  Errc leave(const LeavingMember& member, Step step);
  Errc check_commit(const MemberRef& member, bool transactional, Clock::time_point now);

  // Call advance() at next_deadline(). Heartbeats only make that later.
  std::optional<Clock::time_point> next_deadline() const;
  void advance(Step step);

  // Completes all waiting requests with `error`.
  void fail_waiting(Errc error, Deferred& after);

  // Removes all members, which then have to read the group's offsets again.
  void evict_members(Step step);
  // For a group that was loaded: its members may know generations that the store has lost. The next
  // one is later by a number that depends on `random`.
  void skip_generations(std::uint64_t random);

  GroupState state() const { return state_; }
  std::int32_t generation() const { return generation_; }
  bool is_unused() const { return members_.empty() && pending_.empty(); }
  GroupDescription describe(bool with_members) const;

  // The topics that the members read; nullopt if their protocol does not say.
  std::optional<std::set<std::string>> subscribed_topics() const;

  // Whether the group has become stable or empty in a new form since the last call.
  bool take_change() { return std::exchange(changed_, false); }
  std::string encode() const;
  bool decode(std::string_view stored, bool keep_in_process, Step step);

 private:
  struct Member {
    JoinGroup request{};  // the latest; its member id is not used
    std::string assignment{};
    Clock::time_point deadline{};
    Done<JoinResult> joining{};
    Done<SyncResult> syncing{};
  };
  using Members = std::map<std::string, Member>;

  Errc check_member(const MemberRef& member) const;
  Errc check_generation(const MemberRef& member) const;
  bool accepts(const JoinGroup& request, const std::string& except) const;
  std::string select_protocol() const;
  JoinResult join_result(const std::string& id) const;

  void add_member(JoinGroup request, const std::string& id, Done<JoinResult> done, Step step);
  void rejoin(JoinGroup request, Done<JoinResult> done, Step step);
  void replace_static(JoinGroup request, const std::string& id, Done<JoinResult> done, Step step);
  void wait_for_join(Member& member, Done<JoinResult> done, Step step);
  void erase_member(const std::string& id, Deferred& after);
  static void fail_member(Member& member, const std::string& id, Errc error, Deferred& after);
  void rebalance(Step step);
  void complete_join(Step step);
  void begin_generation();
  Millis rebalance_timeout() const;

  const GroupLimits* limits_;
  GroupState state_ = GroupState::empty;
  std::int32_t generation_ = 0;
  std::int32_t skipped_generations_ = 0;
  std::string protocol_type_;
  std::string protocol_;
  std::string leader_;
  Members members_;
  std::map<std::string, std::string> instances_;      // instance id -> member id
  std::map<std::string, Clock::time_point> pending_;  // ids that were handed out, until they expire
  Clock::time_point deadline_{};                      // of the current phase of a rebalance
  std::optional<Clock::time_point> delay_until_;      // of the first rebalance
  bool changed_ = false;
};

}  // namespace varve::inline v0::stream
