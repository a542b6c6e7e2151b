// GroupCoordinator against references of its membership and its offsets. Each step sends a few
// overlapping requests, and ends their writes or crashes in between. Apart from the references, no
// commit of a partition's earlier owner may follow one of a later owner, and the group must settle.
#include <array>
#include <list>

#include "machines/group_clients.hpp"
#include "machines/offset_reference.hpp"
#include "support/catch.hpp"

namespace varve::test::machines::group_model {
namespace {

using stream::Errc;
using stream::GroupKey;
using stream::Millis;
using Kind = OffsetChange::Kind;

constexpr std::int32_t partitions_max = 3;
constexpr std::int32_t all_partitions = -1;
constexpr Millis long_pause{60'000};  // after which a group without members is packed

class Model {
 public:
  Model(ModelRun& run, bool packs)
      : packs_(packs), run_(run), rig_(run), table_(run), clients_(run, rig_, coordinator_) {
    stream::GroupLimits& limits = rig_.context.options.groups;
    limits.initial_rebalance_delay = Millis(first_delay_ms);
    limits.consumer_session_timeout = Millis(session_ms);
    limits.offset_retention = Millis(retention_ms_);
  }

  void run() {
    rig_.run_steps([this] { return begin_step(); }, [this] { finish_step(); });
    run_.expect(has_settled(), "the group settles once the faults end");
  }

 private:
  static constexpr int steps = 150;
  struct Request {
    std::int32_t partition;
    OffsetChange change;
  };
  struct Producer {
    bool is_open = false;
    std::optional<bool> commits{};  // once it is decided
  };

  void restart() {
    run_.note("restart");
    run_.reach("unacknowledged write survives", table_.crash());
    coordinator_.emplace(
        rig_.context, table_, budget_,
        stream::GroupCoordinator::Ports{
            [this](const stream::TopicPartition& one) {
              return one.partition < clients_.partition_count ? std::optional(topic_id_)
                                                              : std::nullopt;
            },
            [](const stream::TransactionRef&, const std::string&) { return Errc::none; },
            [this](std::int64_t producer, const std::string&) {
              return producer_with(producer).is_open;
            },
            false, nullptr, nullptr, [this] { return packs_; }});
    run_.expect(coordinator_->load().has_value(), "the coordinator loads");
    clients_.disconnect();
    if (clients_.classic) clients_.classic->restart(clients_.describe());
    if (clients_.consumer && has_unstored_members_) clients_.consumer->doubt();
    if (clients_.consumer) clients_.consumer->restart();
    has_lost_members_ = has_lost_members_ || has_unstored_members_;
    has_unstored_members_ = !table_.is_idle();
    requests_.splice(requests_.end(), doubtful_);
    compare();
  }

  Producer& producer_with(std::int64_t id) { return producers_.at(static_cast<std::size_t>(id)); }

  bool begin_step() {
    clients_.is_calm = ++step_ > steps;
    if (step_ > steps + 100 || (step_ > steps + 1 && has_settled())) return false;
    run_.note("step {} at {}", step_, run_.now_ms());
    if (std::exchange(has_crashed_, false)) restart();
    if (step_ == steps + 1)
      for (std::size_t i = 0; i < clients_.live.size(); ++i) clients_.start(i);
    time_passes_ = clients_.is_calm ? step_ % 3 == 0 : run_.one_in(6);
    // In runs that pack, members stay away for most steps.
    const bool is_quiet = packs_ && !clients_.is_calm && step_ % 50 >= 10;
    if (is_quiet && !time_passes_) time_passes_ = run_.one_in(6);
    if (time_passes_ && is_quiet) {
      run_.pass(long_pause);
    } else if (time_passes_) {
      run_.pass(Millis(clients_.is_calm ? 1000 : 250 << run_.pick(6)));
    } else if (clients_.is_calm) {
      for (const auto& client : clients_.live) clients_.act(client);
    } else if (clients_.describe().members.empty() && run_.one_in(4)) {
      expire();
    } else if (run_.one_in(20)) {
      change_topic();
    } else {
      for (std::uint64_t left = run_.between(1, 4); left > 0; --left) send_any(is_quiet);
    }
    return true;
  }

  void send_any(bool is_quiet) {
    const std::size_t index = run_.pick(clients_.live.size());
    // While a packed group is deleted, other requests get an error that no reference knows.
    if (std::ranges::any_of(table_.queued(), deletes_packed_group)) return;
    const std::uint64_t choice = is_quiet ? 84 + run_.below(22) : run_.below(100);
    if (choice < 56)
      clients_.act(clients_.live[index]);
    else if (choice < 58)
      clients_.start(index);
    else if (choice < 60)
      clients_.leave(index);
    else if (choice < 76)
      commit_as(*clients_.live[index]);
    else if (choice < 81)
      commit_as(clients_.replaced.empty() ? GroupClient() : *clients_.replaced.back());
    else if (choice < 87)
      commit({"g"}, run_.pick(clients_.partition_count), 0);
    else if (choice < 94)
      end_transaction(run_.pick(2));
    else if (choice < 97)
      expire();
    else if (choice < 99 || choice > 101)
      delete_offsets();
    else
      rewind();
  }

  OffsetChange& add_request(std::int32_t partition, OffsetChange change) {
    return requests_.emplace_back(Request{partition, std::move(change)}).change;
  }

  void commit_as(const GroupClient& client) {
    if (client.tenures.empty()) return;
    const auto owned = std::next(client.tenures.begin(), run_.pick(std::ssize(client.tenures)));
    commit(client.who, owned->first, owned->second);
  }

  // `tenure` is 0 for a client that is not a member.
  void commit(const stream::MemberRef& who, std::int32_t partition, std::uint64_t tenure) {
    stream::CommitOffsets request{who, {{{"t", partition}, ++last_offset_}}};
    if (const std::int64_t id = run_.pick(2);
        !producer_with(id).commits && (tenure == 0) != run_.one_in(3)) {
      producer_with(id).is_open = true;
      request.producer = {id, 0};
    }
    const bool is_transactional = request.producer.id >= 0;
    commit_times_[last_offset_] = run_.now_ms();
    run_.note("'{}' in {} commits {} to {}, producer {}", who.member_id, who.generation,
              last_offset_, partition, request.producer.id);
    std::optional<bool> is_allowed;
    if (clients_.classic)
      is_allowed = clients_.classic->check_commit(who, is_transactional) == Errc::none;
    OffsetChange& change =
        add_request(partition, {is_transactional ? Kind::commit_pending : Kind::commit,
                                last_offset_, request.producer.id});
    coordinator_->handle(request, [=, this, &change](const stream::ItemErrors& result) {
      const Errc error = result.items.at(0);
      run_.note("commit of {}: {}", change.offset, to_text(error));
      const bool has_failed =
          error == Errc::coordinator_not_available || error == Errc::not_coordinator;
      if (is_allowed)
        run_.expect(*is_allowed == (has_failed || error == Errc::none),
                    "only current members commit");
      std::uint64_t& latest = committed_tenures_.at(static_cast<std::size_t>(partition));
      run_.reach("earlier owner is refused", tenure != 0 && tenure < latest);
      if (error != Errc::none && !has_failed) change = {Kind::end_abort};  // which changes nothing
      if (error != Errc::none) return;
      change.is_acknowledged = true;
      run_.expect(tenure == 0 || tenure >= latest, "an earlier owner overwrites no commit");
      latest = std::max(latest, tenure);
    });
  }

  void end_transaction(std::int64_t id) {
    Producer& producer = producer_with(id);
    if (!producer.is_open || std::ranges::count(ending_, id) != 0) return;
    ending_.push_back(id);
    const bool commits = *(producer.commits = producer.commits.value_or(!run_.one_in(3)));
    run_.note("producer {} ends, commit: {}", id, commits);
    OffsetChange& change =
        add_request(all_partitions, {commits ? Kind::end_commit : Kind::end_abort, -1, id});
    coordinator_->complete_transaction("g", id, commits,
                                       [this, id, &change](const stream::Status& status) {
                                         run_.note("end of {}: {}", id, to_text(status.code));
                                         change.is_acknowledged = status.ok();
                                         if (status.ok()) producer_with(id) = {};
                                       });
  }

  void delete_offsets() {
    const bool deletes_group = run_.one_in(2);
    run_.note("deletion, of the group: {}", deletes_group);
    OffsetChange& change = add_request(deletes_group ? all_partitions : 0, {Kind::erase});
    const auto done = [this, &change](Errc error) {
      run_.reach("deletion", change.is_acknowledged = error == Errc::none);
      if (error != Errc::none && error != Errc::coordinator_not_available &&
          error != Errc::not_coordinator)
        change = {Kind::end_abort};
    };
    if (deletes_group) return coordinator_->handle(stream::DeleteGroup{"g"}, done);
    const bool is_read = !clients_.describe().members.empty();
    coordinator_->handle(stream::DeleteOffsets{"g", {{"t", 0}}},
                         [=, this](const stream::ItemErrors& result) {
                           run_.expect(!is_read || result.items.at(0) != Errc::none,
                                       "the offsets that members use stay");
                           done(result.items.at(0));
                         });
  }

  // An offset may expire if it is old, and the group has no members.
  void expire() {
    run_.note("expiry");
    const bool is_empty = clients_.describe().members.empty();
    for (std::int32_t partition = 0; is_empty && partition < partitions_max; ++partition) {
      const std::int64_t offset = in_table(partition).committed;
      if (offset < 0 ||
          (commit_times_[offset] + retention_ms_ > run_.now_ms() && !rewound_to_.contains(offset)))
        continue;
      add_request(partition, {Kind::erase});
    }
    run_.one_in(4) ? void(coordinator_->evict()) : coordinator_->expire();
    run_.reach("offsets expire", rig_.context.counters.offsets_expired.exchange(0) != 0);
  }

  void rewind() {
    const std::int64_t end = std::max<std::int64_t>(0, last_offset_ - run_.pick(8));
    const bool is_beyond = in_table(0).committed > end;
    run_.note("rewind to {}", end);
    run_.reach("rewind", is_beyond);
    rewound_to_.insert(end);
    for (Request& one : requests_)
      if (one.partition == 0 && one.change.kind == Kind::commit_pending)
        one.change.rewound_to.push_back(end);
    OffsetChange& change = add_request(0, {Kind::rewind, end});
    coordinator_->rewind({{"t", 0}, topic_id_, end}, [&change](const stream::Status& status) {
      change.is_acknowledged = status.ok();
    });
    const bool is_empty = clients_.describe().members.empty();
    run_.expect(!is_beyond || is_empty, "members that may have read lost records must join again");
    if (is_empty && clients_.classic) clients_.classic->evict_members();
    if (is_empty && clients_.consumer) clients_.consumer->doubt();
  }

  // Adds a partition, or deletes the topic and creates it again.
  void change_topic() {
    if (clients_.partition_count < partitions_max) return void(++clients_.partition_count);
    if (!clients_.classic || std::ranges::any_of(producers_, &Producer::is_open)) return;
    run_.note("the topic is created again");
    run_.reach("topic is created again");
    const stream::Uuid old = topic_id_;
    ++topic_id_[1];
    coordinator_->drop_topic(old);
    offsets_ = {};
    doubtful_.clear();
  }

  void finish_step() {
    if (time_passes_ && clients_.classic) clients_.classic->on_time_passed();
    if (run_.one_in(is_disk_failing_ ? 3 : 12)) is_disk_failing_ = !is_disk_failing_;
    const bool may_crash = !clients_.is_calm && run_.one_in(is_disk_failing_ ? 5 : 20);
    while (run_.ok() && !table_.is_idle() && !(may_crash && run_.one_in(2))) end_write();
    has_crashed_ = may_crash;
    if (has_crashed_) crash();
    clients_.compare_replies(has_crashed_);
    ending_.clear();
    if (has_crashed_) return;
    if (clients_.classic && !has_unstored_members_) clients_.classic->on_stored();
    compare();
  }

  static bool deletes_packed_group(const stream::Store::Changes& changes) {
    return !changes.empty() && changes[0].key == stream::packed_key("g") && !changes[0].value;
  }

  static bool has_members(const stream::Store::Changes& changes) {
    return std::ranges::any_of(changes, [](const stream::KeyValue& one) {
      return one.key.starts_with(static_cast<char>(GroupKey::Kind::membership)) ||
             one.key.starts_with(static_cast<char>(GroupKey::Kind::member));
    });
  }

  void end_write() {
    const auto outcome = table_.draw_outcome(is_disk_failing_ && !clients_.is_calm);
    const bool fails = outcome != ModelStore::Outcome::stored;
    // A classic group has a single key. Which consumers are stored is not followed.
    if (has_members(table_.next()) && (fails || clients_.classic)) has_unstored_members_ = fails;
    run_.reach("membership is not stored", fails && has_members(table_.next()));
    if (!table_.next().empty())
      run_.note("write of {} keys from '{}': {}", table_.next().size(), table_.next()[0].key[0],
                static_cast<int>(outcome));
    run_.reach("packed group is deleted", deletes_packed_group(table_.next()));
    for (const stream::KeyValue& one : table_.next()) {
      run_.reach(fails ? "packing fails" : "group is packed", one.key[0] == 'i' && one.value);
      run_.reach("packed offset is deleted", one.value == stream::StoredOffset().encode());
    }
    table_.end_next(outcome);
  }

  void crash() {
    run_.note("crash");
    if (clients_.consumer && !table_.is_idle()) clients_.consumer->doubt();
    if (clients_.consumer && table_.is_idle()) compare_consumers();
    if (std::ranges::any_of(table_.queued(), has_members)) has_unstored_members_ = true;
    if (clients_.classic && !has_unstored_members_) clients_.classic->on_stored();
    if (table_.has_doubtful_writes() || run_.one_in(2)) return;
    run_.reach("leadership ends during a write", !table_.is_idle());
    table_.depose();
    coordinator_->close();
  }

  OffsetState in_table(std::int32_t partition) const {
    const auto offset_at = [&](GroupKey::Kind kind, std::int64_t producer) -> std::int64_t {
      const auto value = table_.get(GroupKey{kind, "g", {"t", partition}, producer}.encode());
      auto stored = value ? stream::StoredOffset::decode(*value) : std::nullopt;
      const auto packed = table_.get(stream::packed_key("g"));
      if (!value && packed && kind == GroupKey::Kind::offset) {
        stream::visit_packed_offsets(*packed, [&](const auto& of, const auto& offset) {
          if (of.partition == partition) stored = offset;
          return true;
        });
      }
      return stored && stored->topic_id == topic_id_ ? stored->offset : -1;
    };
    OffsetState found{offset_at(GroupKey::Kind::offset, -1)};
    for (const std::int64_t producer : {0, 1})
      if (const std::int64_t offset = offset_at(GroupKey::Kind::pending_offset, producer);
          offset >= 0)
        found.pending.emplace_back(producer, offset);
    return found;
  }

  void compare_offsets(std::int32_t partition) {
    std::vector<OffsetChange> changes;
    for (const Request& one : requests_)
      if (one.partition == partition || one.partition == all_partitions)
        changes.push_back(one.change);
    OffsetReference& reference = offsets_.at(static_cast<std::size_t>(partition));
    reference.apply(changes);
    const OffsetState found = in_table(partition);
    reference.observe(found, run_);
    run_.reach("two transactions have an offset", found.pending.size() == 2);
    for (const auto& [producer, offset] : found.pending)
      run_.expect(producer_with(producer).is_open, "no offset outlasts its transaction");
    const bool wants_stable = run_.one_in(2);
    coordinator_->handle(
        stream::FetchOffsets{"g", std::vector<stream::TopicPartition>{{"t", partition}},
                             wants_stable},
        [=, this](const stream::FetchOffsetsResult& result) {
          if (result.error == Errc::not_coordinator) return;
          const stream::CommittedOffset& one = result.offsets.at(0);
          const bool is_unstable = wants_stable && !found.pending.empty();
          run_.expect(is_unstable ? one.error == Errc::unstable_offset_commit
                                  : one.offset == found.committed,
                      "a fetch returns the stored offset");
        });
  }

  // A failed request may still take effect in a crash, unless its transaction has ended or a rewind
  // has passed its offset.
  void keep_doubtful_requests() {
    // The reference would take such a request for a later one than the commits that it overlapped.
    const bool has_overlapped = std::ranges::any_of(requests_, [](const Request& one) {
      return one.change.kind == Kind::commit_pending && one.change.is_acknowledged;
    });
    for (const Request& later : requests_) {
      if (later.change.kind != Kind::rewind || !later.change.is_acknowledged) continue;
      std::erase_if(doubtful_, [&](const Request& one) {
        return one.partition == later.partition && one.change.kind == Kind::commit &&
               one.change.offset > later.change.offset;
      });
    }
    doubtful_.splice(doubtful_.end(), requests_);
    std::erase_if(doubtful_, [&](const Request& one) {
      const OffsetChange& change = one.change;
      if (change.producer >= 0 && !producer_with(change.producer).is_open) return true;
      return change.is_acknowledged || (change.kind == Kind::end_abort && change.producer < 0);
    });
    if (doubtful_.size() > 3 || (has_overlapped && !doubtful_.empty()))
      table_.undo_doubtful_writes();
    if (!table_.has_doubtful_writes()) doubtful_.clear();
  }

  void compare_consumers() {
    clients_.consumer->compare(coordinator_->handle(stream::DescribeConsumerGroup{"g"}));
  }

  void compare() {
    for (std::int32_t partition = 0; partition < clients_.partition_count; ++partition)
      compare_offsets(partition);
    keep_doubtful_requests();
    const stream::GroupDescription group = clients_.describe();
    if (clients_.classic) clients_.classic->compare(group);
    if (clients_.consumer) compare_consumers();
    if (!group.members.empty() && std::exchange(type_, group.type) != group.type &&
        !clients_.consumer)
      run_.reach(group.type == stream::GroupType::classic ? "group becomes classic"
                                                          : "group becomes a consumer group");
    if (!clients_.consumer || has_lost_members_) return;
    std::set<std::int32_t> owned;
    for (const auto& client : clients_.live) {
      if (std::ranges::count(group.members, client->who.member_id,
                             &stream::MemberDescription::member_id) == 0)
        continue;
      for (const auto& [partition, tenure] : client->tenures)
        run_.expect(owned.insert(partition).second, "two members never read one partition");
    }
  }

  bool has_settled() const {
    std::multiset<std::int32_t> owned;
    for (const auto& client : clients_.live) {
      if (client->next != GroupClient::Next::heartbeat) return false;
      for (const auto& [partition, tenure] : client->tenures) owned.insert(partition);
    }
    for (std::int32_t partition = 0; partition < clients_.partition_count; ++partition)
      if (owned.count(partition) != 1) return false;
    const stream::GroupDescription group = clients_.describe();
    return group.state == stream::GroupState::stable &&
           group.members.size() == clients_.live.size();
  }

  const bool packs_;
  const std::int64_t retention_ms_ = packs_ ? 10 * long_pause.count() : 2000;
  ModelRun& run_;
  CoordinatorRig rig_;
  ModelStore table_;
  const std::shared_ptr<stream::IdBudget> budget_ =
      std::make_shared<stream::IdBudget>(rig_.context, stream::IdBudget::Kind::groups);
  std::optional<stream::GroupCoordinator> coordinator_;
  GroupClients clients_;
  stream::Uuid topic_id_{1};
  std::array<Producer, 2> producers_;
  std::vector<std::int64_t> ending_;  // in this step
  std::array<OffsetReference, partitions_max> offsets_;
  std::array<std::uint64_t, partitions_max> committed_tenures_{};
  std::map<std::int64_t, std::int64_t> commit_times_;  // by offset
  std::list<Request> requests_;                        // of this step
  std::list<Request> doubtful_;
  std::set<std::int64_t> rewound_to_;  // such an offset has the time of another
  std::int64_t last_offset_ = 0;
  stream::GroupType type_ = stream::GroupType::classic;
  int step_ = 0;
  bool time_passes_ = false;  // in this step
  bool is_disk_failing_ = false;
  bool has_crashed_ = true;
  bool has_unstored_members_ = false;
  bool has_lost_members_ = false;  // in any restart
};

TEST_CASE("machines: the group coordinator follows its references", "[machines]") {
  check_model(660,
              {"repeated join",
               "static member returns",
               "member misses a rebalance",
               "leader does not assign",
               "classic session ends",
               "classic members outlast a restart",
               "static consumer returns",
               "lost epoch is repeated",
               "consumer session ends",
               "revocation takes too long",
               "consumers outlast a restart",
               "group becomes a consumer group",
               "group becomes classic",
               "earlier owner is refused",
               "two transactions have an offset",
               "deletion",
               "offsets expire",
               "rewind",
               "topic is created again",
               "membership is not stored",
               "unacknowledged write survives",
               "leadership ends during a write"},
              [](ModelRun& run) { Model(run, false).run(); });
}

TEST_CASE("machines: a group that is packed follows the same references", "[machines]") {
  check_model(300,
              {"group is packed", "packing fails", "packed offset is deleted",
               "packed group is deleted", "offsets expire", "rewind", "topic is created again"},
              [](ModelRun& run) { Model(run, true).run(); });
}

}  // namespace
}  // namespace varve::test::machines::group_model
