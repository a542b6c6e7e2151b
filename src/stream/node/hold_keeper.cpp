#include "stream/node/hold_keeper.hpp"

#include <algorithm>
#include <functional>
#include <utility>

#include "stream/node/broker_node.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/share/queue_topics.hpp"
#include "stream/share/resend_group.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::stream {
namespace {

std::int64_t value_of_group(const auto& starts, const std::string& group, const ShareId& id) {
  const auto known = starts.find(group);
  if (known == starts.end()) return 0;
  const auto start = known->second.find(id);
  return start != known->second.end() ? start->second : 0;
}

// Whether the topic keeps its finished jobs only for lack of delete.finished.jobs.
bool could_delete_finished(const Catalog& catalog, const TopicMetadata& topic) {
  TopicConfig config = topic.config;
  if (!config.emplace(finished_jobs_setting, "true").second) return false;
  const auto settings =
      resolve_settings(config, catalog.options(), any_replicas, catalog.topic_overrides());
  return settings && settings->deletes_finished;
}

}  // namespace

// Asks how far the queues are, then who else reads what they have finished, and then acts. Its
// steps run one at a time, on workers.
class HoldKeeper::Review : public std::enable_shared_from_this<Review> {
 public:
  Review(HoldKeeper& owner, Readers readers, const std::set<std::string>& earlier_topics)
      : owner_(owner), node_(owner.node_), readers_(std::move(readers)) {
    for (const std::string& topic : earlier_topics) readers_.try_emplace(topic);
  }

  void begin() {
    std::set<std::string> wanted;
    for (const auto& [name, of_topic] : readers_) {
      if (!add_replicas(name)) continue;
      for (const Reader& reader : of_topic) wanted.insert(reader.group);
    }
    groups_.assign(wanted.begin(), wanted.end());
    const Gather<ShareGroupDescription> all(groups_.size(), next(&Review::on_described));
    for (std::size_t i = 0; i < groups_.size(); ++i) node_.describe_shares(groups_[i], all.slot(i));
  }

 private:
  struct Replica {
    TopicPartition id{};
    Uuid topic_id{};
    std::shared_ptr<Partition> partition{};
    // Before the coordinator was asked, so that what has arrived since does not pass for a backlog.
    std::int64_t end = 0;
    std::int64_t finished = 0;  // by all that are known to read it
  };

  template <class T>
  Done<T> next(void (Review::*step)(const T&)) {
    return [self = shared_from_this(), step](T result) {
      self->owner_.context_.executor.post([self, step, result = std::move(result)] {
        if (!self->owner_.context_.closed) std::invoke(step, *self, result);
      });
    };
  }

  bool takes_much_space(std::int64_t size) const {
    const DiskBudget& disk = *owner_.context_.disk;
    return size >= std::max(disk.headroom() / 2, disk.available());
  }

  // Returns whether the progress of its queues matters.
  bool add_replicas(const std::string& name) {
    const TopicPtr topic = node_.catalog().topic(name);
    bool may_expire = false;
    std::int64_t size = 0;
    for (std::int32_t index = 0; topic && index < std::ssize(topic->partitions); ++index) {
      const auto partition = node_.find_partition({name, index});
      if (!partition) continue;
      may_expire = may_expire || partition->may_expire();
      replicas_.push_back(
          {{name, index}, topic->id, partition, partition->replica_view().high_watermark});
      size += partition->backlog(0, replicas_.back().end, false).bytes;
    }
    if (topic && takes_much_space(size) && could_delete_finished(node_.catalog(), *topic)) {
      finished_bytes_[name] = 0;
      may_expire = true;
    }
    if (may_expire) asked_[name] = topic->id;
    return may_expire;
  }

  std::int64_t start_of(const Reader& reader, const Replica& replica) const {
    return value_of_group(starts_, reader.group, {replica.topic_id, replica.id.partition});
  }

  // A reply names its topics, and says nothing about a later topic of the same name.
  void on_described(const std::vector<ShareGroupDescription>& all) {
    for (std::size_t i = 0; i < all.size(); ++i) {
      const Errc error = all[i].status.code;
      is_complete_ = is_complete_ && (error == Errc::none || error == Errc::group_id_not_found);
      for (const ShareProgress& one : all[i].progress) {
        const auto topic = asked_.find(one.partition.topic);
        if (topic == asked_.end() || one.start < 0) continue;
        const ShareId id{topic->second, one.partition.partition};
        starts_[groups_[i]][id] = one.start;
        passed_[groups_[i]][id] = one.end - one.start - one.unfinished;
      }
    }
    std::set<std::string> topics;
    for (Replica& replica : replicas_) {
      const std::vector<Reader>& readers = readers_.at(replica.id.topic);
      replica.finished = readers.empty() ? 0 : replica.end;
      for (const Reader& reader : readers)
        replica.finished = std::min(replica.finished, start_of(reader, replica));
      if (const auto kept = finished_bytes_.find(replica.id.topic); kept != finished_bytes_.end())
        kept->second += replica.partition->backlog(0, replica.finished, false).bytes;
      if (replica.finished > 0 && replica.partition->has_finished_below(replica.finished))
        topics.insert(replica.id.topic);
      else
        replica.finished = 0;
    }
    FindReaders request;
    for (const std::string& name : topics) {
      const TopicPtr topic = node_.catalog().topic(name);
      if (!topic) return;  // the next review does without it
      for (std::int32_t index = 0; index < std::ssize(topic->partitions); ++index)
        request.partitions.push_back({name, index});
    }
    if (topics.empty()) return conclude({});
    search_began_ = Clock::now();
    node_.find_readers(request, next(&Review::on_readers));
  }

  // The search visits every group, so with very many of them it must stay rare.
  void on_readers(const FindReaders::Reply& others) {
    if (others.error == Errc::none)
      pause_ =
          std::clamp<Clock::duration>(5 * (Clock::now() - search_began_), pause_, 10 * interval);
    conclude(others);
  }

  void conclude(const FindReaders::Reply& others) {
    std::map<TopicPartition, const SlowestReader*> slowest;
    for (const SlowestReader& one : others.items) slowest[one.partition] = &one;
    for (Replica& replica : replicas_) {
      if (others.error != Errc::none) replica.finished = 0;
      const auto found = slowest.find(replica.id);
      if (asked_.contains(replica.id.topic))
        add_backlogs(replica, found != slowest.end() ? found->second : nullptr);
      else
        add_no_backlogs(replica);
    }
    charge_job_topics();
    publish(is_complete_ && others.error == Errc::none);
    for (const Replica& replica : replicas_) {
      replica.partition->follow_holds();
      if (replica.finished > 0) replica.partition->delete_finished(replica.finished);
    }
  }

  void add_backlogs(Replica& replica, const SlowestReader* other) {
    const auto add = [&](OwnedBacklog one, std::int64_t start, bool holds) {
      one.backlog = replica.partition->backlog(start, replica.end, holds);
      if (!holds && one.backlog.kept_bytes != 0)
        unlisted_.push_back({one.kind, one.owner, replica.id.topic, one.backlog.kept_bytes});
      // Only the unfinished ones count against retention.bytes, so that one delayed job does not.
      const std::int64_t span = replica.end - start;
      const std::int64_t passed =
          value_of_group(passed_, one.owner, {replica.topic_id, replica.id.partition});
      if (span > 0 && passed > 0)
        one.backlog.bytes -= static_cast<std::int64_t>(static_cast<double>(one.backlog.bytes) *
                                                       static_cast<double>(std::min(passed, span)) /
                                                       static_cast<double>(span));
      backlogs_.push_back(std::move(one));
    };
    for (const Reader& reader : readers_.at(replica.id.topic)) {
      const bool has_letters = reader.has_letters();
      add({HoldKind::queue, reader.queue, replica.id, has_letters}, start_of(reader, replica),
          reader.holds_retention && !(has_letters && replica.partition->expires_letters()));
    }
    if (other == nullptr || other->offset >= replica.finished) return;
    replica.finished = other->offset;
    const bool has_letters =
        std::ranges::all_of(readers_.at(replica.id.topic), &Reader::has_letters);
    add({HoldKind::group, other->group, replica.id, has_letters}, other->offset, false);
  }

  // Dead letters are never refused, so the producers of the jobs pay for a group that keeps them.
  void charge_job_topics() {
    std::map<std::string, std::set<std::string>> groups;  // by the queue that writes the letters
    for (const OwnedBacklog& one : backlogs_) {
      if (one.kind != HoldKind::group) continue;
      for (const Reader& reader : readers_.at(one.partition.topic))
        if (reader.has_letters()) groups[reader.queue].insert(one.owner);
    }
    for (const Replica& replica : replicas_) {
      for (const Reader& reader : readers_.at(replica.id.topic)) {
        if (reader.has_letters()) continue;
        for (const std::string& group : groups[reader.queue])
          backlogs_.push_back({HoldKind::group, group, replica.id});
      }
    }
  }

  // Its producers may still have to pay for what the same queue keeps elsewhere.
  void add_no_backlogs(const Replica& replica) {
    for (const Reader& reader : readers_.at(replica.id.topic))
      backlogs_.push_back({HoldKind::queue, reader.queue, replica.id, reader.has_letters()});
  }

  // Returns all of the node's replicas, and adds the holds that they know of themselves.
  std::vector<Replica> add_kept(std::vector<OwnedBacklog>& backlogs) const {
    std::vector<Replica> all;
    for (const TopicPtr& topic : node_.catalog().topics()) {
      for (TopicPartition id{topic->name, 0}; id.partition < std::ssize(topic->partitions);
           ++id.partition) {
        const auto partition = node_.find_partition(id);
        if (!partition) continue;
        all.push_back({id, topic->id, partition});
        Holds kept;
        partition->list_kept(kept);
        for (const Hold& one : kept)
          backlogs.push_back({one.kind, one.owner, id, false, {one.bytes, one.bytes}});
      }
    }
    return all;
  }

  // A group can be reset, so a start that is not renewed must not stay. But the backlogs do: a
  // fail-over of the coordinator must not refuse producers.
  void publish(bool is_answered) {
    Context& context = owner_.context_;
    if (is_answered) {
      owner_.backlogs_ = std::move(backlogs_);
      owner_.finished_bytes_ = std::move(finished_bytes_);
    }
    std::vector<OwnedBacklog> backlogs = owner_.backlogs_;
    const std::vector<Replica> all = add_kept(backlogs);
    auto verdicts = judge_holds(backlogs, *context.disk, context.deletion.evicts_when_full());
    for (const auto& [topic, size] : owner_.finished_bytes_)
      if (takes_much_space(size)) verdicts[topic].warning = finished_jobs_finding(topic, size);
    const Clock::time_point now = Clock::now();
    owner_.earliest_ =
        now + std::max(pause_, std::min<Clock::duration>(4 * (now - began_), interval));
    const std::lock_guard lock(owner_.mutex_);
    owner_.starts_ = std::move(starts_);
    if (is_answered) {
      owner_.unlisted_ = std::move(unlisted_);
      owner_.topics_.clear();
      for (const auto& [name, of_topic] : readers_)
        if (!of_topic.empty()) owner_.topics_.insert(name);
    }
    for (const Replica& replica : all) {
      const std::string& topic = replica.id.topic;
      if (!is_answered && readers_.contains(topic) && !owner_.topics_.contains(topic)) continue;
      const auto found = verdicts.find(topic);
      replica.partition->set_pressure(
          found != verdicts.end() ? found->second.pressure(replica.id.partition) : HoldPressure());
    }
    owner_.verdicts_ = std::move(verdicts);
  }

  HoldKeeper& owner_;
  BrokerNode& node_;
  const Clock::time_point began_ = Clock::now();
  Clock::time_point search_began_{};
  Clock::duration pause_ = Millis(100);  // at least, until the next review
  Readers readers_;                      // also has the topics that have lost their last queue
  std::vector<Replica> replicas_;
  std::map<std::string, Uuid> asked_;  // the topics that could delete a segment
  std::vector<std::string> groups_;
  Starts starts_;
  Starts passed_;  // the number of finished records after each start
  std::map<std::string, std::int64_t> finished_bytes_;  // of large topics that could delete them
  bool is_complete_ = true;                             // the coordinator has described all groups
  std::vector<OwnedBacklog> backlogs_;
  Holds unlisted_;
};

HoldKeeper::HoldKeeper(BrokerNode& node, Context& context)
    : node_(node),
      context_(context),
      findings_(context.findings, [this](Findings& all) { report(all); }) {}

const HoldKeeper::Readers& HoldKeeper::readers() {
  const Catalog& catalog = node_.catalog();
  const std::uint64_t revision = catalog.values_revision();
  if (revision_ == revision) return readers_;
  Readers next;
  for (const auto& [queue, topics] : all_queue_topics(catalog)) {
    const GroupSettings settings = group_settings(catalog, queue);
    const bool holds = settings.holds_retention;
    for (const std::string& topic : topics) next[topic].push_back({queue, queue, holds});
    if (!settings.dead_letter_topic.empty())
      next[settings.dead_letter_topic].push_back({queue, resend_group_of(queue), holds});
  }
  revision_ = revision;
  return readers_ = std::move(next);
}

QueueUse HoldKeeper::use_of(const std::string& topic) {
  const std::lock_guard lock(mutex_);
  const Readers& all = readers();
  const auto found = all.find(topic);
  if (found == all.end()) return {};
  return {true, std::ranges::any_of(found->second, [](const Reader& one) {
            return one.has_letters() && one.holds_retention;
          })};
}

void HoldKeeper::add_to(const TopicPartition& id, const Uuid& topic_id, bool with_letters,
                        HoldList& holds) {
  const std::lock_guard lock(mutex_);
  const Readers& all = readers();
  const auto found = all.find(id.topic);
  if (found == all.end()) return;
  for (const Reader& reader : found->second) {
    if (!reader.holds_retention || (reader.has_letters() && !with_letters)) continue;
    const std::int64_t start = value_of_group(starts_, reader.group, {topic_id, id.partition});
    holds.push_back({detail::HoldKind::queue, as_offset(start).value, reader.queue});
  }
}

void HoldKeeper::list_holds(Holds& all) {
  const std::lock_guard lock(mutex_);
  all.insert(all.end(), unlisted_.begin(), unlisted_.end());
}

void HoldKeeper::report(Findings& all) {
  const std::lock_guard lock(mutex_);
  for (const auto& [topic, verdict] : verdicts_)
    if (const auto& finding = verdict.finding(*context_.disk)) all.push_back(*finding);
}

void HoldKeeper::review() {
  if (context_.closed || Clock::now() < earliest_.load()) return;
  std::unique_lock lock(mutex_);
  if (!running_.expired()) return;
  if (readers().empty() && topics_.empty() && !context_.disk->is_limited()) return;
  const auto next = std::make_shared<Review>(*this, readers(), topics_);
  running_ = next;
  lock.unlock();
  next->begin();
}

void HoldKeeper::hurry() {
  if (is_hurried_.exchange(true)) return;
  const bool is_due = detail::guarded([this] {
    context_.executor.at(std::max(earliest_.load(), Clock::now()), [this] {
      is_hurried_ = false;
      context_.executor.post([this] { review(); });
    });
  });
  if (!is_due) is_hurried_ = false;
}

}  // namespace varve::inline v0::stream
