#include "stream/node/queue_holds.hpp"

#include <utility>

#include "stream/node/broker_node.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/share/queue_topics.hpp"
#include "stream/share/resend_group.hpp"

namespace varve::inline v0::stream {

const QueueHolds::Holders& QueueHolds::holders() {
  const Catalog& catalog = node_.catalog();
  const std::uint64_t revision = catalog.values_revision();
  if (revision_ == revision) return holders_;
  Holders next;
  for (const auto& [queue, topics] : all_queue_topics(catalog)) {
    const GroupSettings settings = group_settings(catalog, queue);
    if (!settings.holds_retention) continue;
    for (const std::string& topic : topics) next[topic].push_back({queue, queue});
    if (!settings.dead_letter_topic.empty())
      next[settings.dead_letter_topic].push_back({queue, resend_group_of(queue)});
  }
  revision_ = revision;
  return holders_ = std::move(next);
}

void QueueHolds::add_to(const TopicPartition& id, const Uuid& topic_id, HoldList& holds) {
  const std::lock_guard lock(mutex_);
  const Holders& all = holders();
  const auto found = all.find(id.topic);
  if (found == all.end()) return;
  for (const Holder& holder : found->second) {
    detail::Hold& hold = holds.emplace_back(detail::Hold{detail::HoldKind::queue, 0, holder.queue});
    const auto known = progress_.find(holder.group);
    if (known == progress_.end()) continue;
    const auto start = known->second.starts.find({topic_id, id.partition});
    if (start != known->second.starts.end()) hold.offset = as_offset(start->second).value;
  }
}

void QueueHolds::refresh() {
  std::unique_lock lock(mutex_);
  const Holders all = holders();
  lock.unlock();
  std::map<std::string, TopicIds> wanted;  // by group
  for (const auto& [name, of_topic] : all) {
    const TopicPtr topic = node_.catalog().topic(name);
    bool may_expire = false;
    for (std::int32_t index = 0; topic && index < std::ssize(topic->partitions); ++index) {
      const auto partition = node_.find_partition({name, index});
      if (!partition) continue;
      partition->follow_holds();
      may_expire = may_expire || partition->may_expire();
    }
    if (!may_expire) continue;
    for (const Holder& holder : of_topic) wanted[holder.group][name] = topic->id;
  }
  lock.lock();
  // A group can be reset, so an answer that is not renewed must not stay.
  std::erase_if(progress_, [&](const auto& one) { return !wanted.contains(one.first); });
  std::erase_if(wanted, [this](const auto& one) {
    return std::exchange(progress_[one.first].is_asked, true);
  });
  lock.unlock();
  for (const auto& [group, topics] : wanted) ask(group, topics);
}

// The reply names its topics, and says nothing about a later topic of the same name.
void QueueHolds::ask(const std::string& group, const TopicIds& topics) {
  node_.describe_shares(group, [this, group, topics](const ShareGroupDescription& described) {
    Progress next;
    for (const ShareProgress& one : described.progress) {
      const auto topic = topics.find(one.partition.topic);
      if (topic != topics.end() && one.start > 0)
        next.starts[{topic->second, one.partition.partition}] = one.start;
    }
    const std::lock_guard lock(mutex_);
    progress_[group] = std::move(next);
  });
}

}  // namespace varve::inline v0::stream
