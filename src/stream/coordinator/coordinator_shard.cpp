#include "stream/coordinator/coordinator_shard.hpp"

#include <algorithm>
#include <utility>

#include "stream/coordinator/slowest_readers.hpp"
#include "stream/share/resend_group.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

template <class Coordinator, class R>
concept RepliesAtOnce = requires(Coordinator& coordinator, R request) {
  coordinator.handle(request);
};

template <class Coordinator, class R>
concept RepliesLater = requires(Coordinator& coordinator, Sent<R> sent) {
  coordinator.handle(sent.request, sent.done);
};

template <class R>
concept MayAddGroup = std::same_as<R, JoinGroup> || std::same_as<R, ConsumerHeartbeat> ||
    std::same_as<R, CommitOffsets> || std::same_as<R, ShareHeartbeat> ||
    std::same_as<R, AlterShareOffsets>;

// Gives a request to the first of the coordinators that has a handle() for it.
template <class R, class Coordinator>
void serve_by(Sent<R>& sent, Coordinator& coordinator, auto&... others) {
  if constexpr (RepliesAtOnce<Coordinator, R>)
    sent.done(coordinator.handle(sent.request));
  else if constexpr (RepliesLater<Coordinator, R>)
    coordinator.handle(std::move(sent.request), std::move(sent.done));
  else
    serve_by(sent, others...);
}

}  // namespace

CoordinatorShard::CoordinatorShard(Context& context, Stores stores, const Ports& ports)
    : context_(context),
      commit_gate_(context.executor, stores.transactions),
      stores_{stores.groups, commit_gate_, stores.producer_ids},
      backup_(ports.backup),
      producer_ids_(stores.producer_ids),
      groups_(context, stores.groups, group_budget_,
              {ports.topic_id,
               [this](const auto& transaction, const auto& group) {
                 return transactions_.check_offsets(transaction, group);
               },
               [this](auto producer, const auto& group) {
                 return transactions_.owes_offsets(producer, group);
               },
               ports.is_replicated, ports.log_end,
               [this](const auto& group) { return shares_.contains(group); }, ports.may_pack,
               ports.find_start}),
      shares_(context, stores.groups, stores.producer_ids, group_budget_,
              {ports.topic_id, [this](const auto& group) { return groups_.contains(group); },
               ports.retry_rules, ports.is_replicated}),
      transactions_(
          context, commit_gate_, producer_ids_,
          {[topic_id = ports.topic_id](const auto& id) { return topic_id(id).has_value(); },
           ports.write_marker,
           [this](const auto& group, auto producer, bool commit, auto done) {
             groups_.complete_transaction(group, producer.id, commit, std::move(done));
           },
           /*writes_behind=*/!ports.is_replicated}),
      offsets_topic_(
          std::make_shared<OffsetsTopic>(context, stores.producer_ids, group_budget_->limit().bytes,
                                         [this] { groups_.publish_to(*offsets_topic_); })) {}

Result<void> CoordinatorShard::load() {
  VARVE_TRY(producer_ids_.load(context_.options.environment->random()));
  VARVE_TRY(transactions_.load());
  VARVE_TRY(shares_.load());
  return groups_.load();
}

template <class R>
void CoordinatorShard::serve(Sent<R>& sent) {
  if (MayAddGroup<R>) groups_.make_room();
  if (MayAddGroup<R> && group_budget_->take_sweep()) evict_groups();
  serve_by(sent, groups_, shares_, transactions_, *offsets_topic_);
}

void CoordinatorShard::evict_groups() {
  const std::size_t count = groups_.evict() + shares_.evict();
  if (count == 0) return;
  context_.counters.groups_evicted += count;
  context_.log(LogLevel::info, "groups_evicted", {{"count", static_cast<std::int64_t>(count)}});
}

Listing<GroupDescription> CoordinatorShard::list(const ListGroupPage& request) const {
  auto page = groups_.handle(request);
  const auto shared = shares_.list(request);
  const auto middle = page.items.insert(page.items.end(), shared.begin(), shared.end());
  std::ranges::inplace_merge(page.items, middle, {}, &GroupDescription::group);
  page.items.resize(std::min(page.items.size(), ListGroupPage::size));
  return page;
}

void CoordinatorShard::serve(Sent<ListGroupPage>& sent) { sent.done(list(sent.request)); }

// Other requests get the locks between the pages.
void CoordinatorShard::serve(Sent<ListGroups>& sent) {
  Listing<GroupDescription> all;
  for (ListGroupPage next;; next = ListGroupPage::after(all.items.back().group)) {
    auto page = list(next);
    for (GroupDescription& group : page.items) all.items.push_back(std::move(group));
    if (page.items.size() < ListGroupPage::size) break;
  }
  sent.done(std::move(all));
}

void CoordinatorShard::serve(Sent<DescribeGroup>& sent) {
  const auto shared = shares_.handle(DescribeShareGroup{sent.request.group});
  if (!shared.status.ok()) return serve_by(sent, groups_);
  GroupDescription group{.group = sent.request.group,
                         .state = shared.members.empty() ? GroupState::empty : GroupState::stable,
                         .protocol_type = "share",
                         .generation = shared.epoch,
                         .type = GroupType::share};
  for (const ShareMember& member : shared.members)
    group.members.push_back({member.id, std::nullopt, member.client_id, member.client_host});
  sent.done(std::move(group));
}

void CoordinatorShard::serve(Sent<DeleteGroup>& sent) {
  const std::string& name = sent.request.group;
  if (!shares_.contains(name)) return serve_by(sent, groups_);
  // Without it, the jobs that the queue has resent would be dead letters again.
  if (name.starts_with(resend_group_prefix) &&
      shares_.contains(name.substr(resend_group_prefix.size())))
    return sent.done(Errc::group_subscribed_to_topic);
  shares_.remove(name, std::move(sent.done));
}

// Reports of lag ask for all offsets, and get a share group's first unfinished records.
void CoordinatorShard::serve(Sent<FetchOffsets>& sent) {
  if (sent.request.partitions) return serve_by(sent, groups_);
  const auto shared = shares_.handle(DescribeShareGroup{sent.request.group});
  if (!shared.status.ok()) return serve_by(sent, groups_);
  FetchOffsetsResult result;
  for (const ShareProgress& one : shared.progress)
    if (one.start >= 0) result.offsets.push_back({one.partition, one.start});
  sent.done(std::move(result));
}

void CoordinatorShard::serve(Sent<RewindOffsets>& sent) {
  const Gather<Errc> both(2, [done = std::move(sent.done)](const std::vector<Errc>& errors) {
    done(errors[0] != Errc::none ? errors[0] : errors[1]);
  });
  groups_.handle(sent.request, both.slot(0));
  shares_.rewind(sent.request, [slot = both.slot(1)](const Status& status) { slot(status.code); });
}

void CoordinatorShard::serve(Sent<FindReaders>& sent) {
  find_slowest_readers(*this, sent.request, std::move(sent.done));
}

void CoordinatorShard::serve(Sent<CoordinatorBackup>& sent) {
  if (!backup_) return sent.done({{Errc::invalid_request, "this node takes no backups"}});
  backup_(sent, stores_);
}

void CoordinatorShard::dispatch(CoordinatorRequest sent) {
  sent.visit([this](auto& one) { this->serve(one); });
}

void CoordinatorShard::close() {
  commit_gate_.close();
  offsets_topic_->close();
  groups_.close();
  shares_.close();
}

void CoordinatorShard::rewind(const RewindOffsets& request, Done<Status> done) {
  const Gather<Status> both(
      2, [done = std::move(done)](const auto& results) { done(first_failure(results)); });
  groups_.rewind(request, both.slot(0));
  shares_.rewind(request, both.slot(1));
}

void CoordinatorShard::drop_topic(const Uuid& topic_id) {
  groups_.drop_topic(topic_id);
  shares_.drop_topic(topic_id);
}

void CoordinatorShard::expire() {
  groups_.expire();
  shares_.retry_writes();
  transactions_.expire();
}

void CoordinatorShard::count(BrokerCounters& counters) const {
  counters.groups = groups_.size();
  shares_.count(counters);
  counters.transactions_open = transactions_.open_count();
  counters.groups_max = group_budget_->limit().count;
  counters.group_memory_bytes = group_budget_->used().bytes;
  counters.group_memory_max_bytes = group_budget_->limit().bytes;
  const IdBudget& ids = transactions_.budget();
  counters.transactional_ids = ids.used().count;
  counters.transactional_ids_max = ids.limit().count;
  counters.transaction_memory_bytes = ids.used().bytes;
  counters.transaction_memory_max_bytes = ids.limit().bytes;
  count_producers(context_, counters);
}

void CoordinatorShard::count_producers(const Context& context, BrokerCounters& counters) {
  counters.producer_memory_bytes = context.producer_budget->used().bytes;
  counters.producer_memory_max_bytes = context.producer_budget->limit().bytes;
}

}  // namespace varve::inline v0::stream
