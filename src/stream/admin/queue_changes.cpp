#include "stream/admin/queue_changes.hpp"

#include <algorithm>
#include <map>
#include <memory>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "stream/admin/finished_jobs.hpp"
#include "stream/admin/queue_status.hpp"
#include "stream/admin/topic_replication.hpp"
#include "stream/base/executor.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/share/queue_topics.hpp"
#include "stream/topic/topic_rules.hpp"

namespace varve::inline v0::stream {
namespace {

// One step runs at a time. A queue's start is stored last, because that makes it exist.
class QueueChanger : public std::enable_shared_from_this<QueueChanger> {
 public:
  QueueChanger(Service& service, QueueChange change, TopicCreator create_topic,
               Done<QueueChanged> done)
      : service_(service),
        change_(std::move(change)),
        create_topic_(std::move(create_topic)),
        done_(std::move(done)) {}

  void begin() {
    if (Status status = check_names(); !status.ok()) return finish(std::move(status));
    service_.send(DescribeGroup{change_.name}, next(&QueueChanger::on_group));
  }

 private:
  template <class T>
  Done<std::remove_cvref_t<T>> next(void (QueueChanger::*step)(T)) {
    return std::bind_front(step, shared_from_this());
  }
  bool creates() const { return change_.kind == QueueChange::Kind::create; }

  void finish(Status status) {
    if (status.code == Errc::non_empty_group)
      status.message = fmt::format("the queue '{}' has workers; stop them first", change_.name);
    if (status.code == Errc::policy_violation && status.message.empty())
      status.message = group_limit_advice;
    // Producers may have written to them already.
    if (!status.ok() && !result_.created_topics.empty())
      status.message = fmt::format("{}; the new topics stay: {}",
                                   status.message.empty() ? to_text(status.code) : status.message,
                                   fmt::join(result_.created_topics, ", "));
    result_.status = std::move(status);
    done_(std::move(result_));
  }

  Status check_names() const {
    constexpr std::size_t name_bytes_max = 4096 - resend_group_prefix.size();
    const std::string& name = change_.name;
    if (name.empty() || (creates() && name.size() > name_bytes_max))
      return {Errc::invalid_group_id,
              fmt::format("a queue's name has 1 to {} bytes", name_bytes_max)};
    if (creates() && name.starts_with(resend_group_prefix))
      return {Errc::invalid_group_id,
              fmt::format("names that start with '{}' are reserved", resend_group_prefix)};
    // No URL can name them.
    if (creates() && (name == "." || name == ".."))
      return {Errc::invalid_group_id, "'.' and '..' are not queue names; choose another"};
    if (creates() && change_.topics.empty())
      return {Errc::invalid_request, "a queue needs at least one topic"};
    for (const std::string& topic : change_.topics)
      if (Status status = check_topic_name(topic); !status.ok()) return status;
    const std::string target = change_.dead_letter_topic();
    return target.empty() ? Status() : check_topic_name(target);
  }

  void on_group(const GroupDescription& group) {
    if (group.error != Errc::none) return finish({group.error});
    const bool is_taken = group.protocol_type != "share" && group.state != GroupState::dead;
    // A consumer group can take the name of a queue that has no progress.
    if (is_taken && change_.kind == QueueChange::Kind::remove &&
        is_queue(service_.catalog(), change_.name))
      return on_deleted(Errc::none);
    if (is_taken)
      return finish({Errc::invalid_group_id,
                     fmt::format("'{}' is a consumer group, not a queue; use another name, or "
                                 "delete that group",
                                 change_.name)});
    describe_queue_group(service_, change_.name, next(&QueueChanger::on_shares));
  }

  void on_shares(const ShareGroupDescription& group) {
    const bool exists = group.status.ok();
    if (!exists && group.status.code != Errc::group_id_not_found) return finish(group.status);
    if (change_.kind == QueueChange::Kind::remove) {
      if (!group.members.empty()) return finish({Errc::non_empty_group});
      if (exists)
        return service_.send(DescribeShareGroup{resend_group_of(change_.name)},
                             next(&QueueChanger::on_resends));
      if (has_share_settings(service_.catalog(), change_.name)) return on_deleted(Errc::none);
    }
    if (!exists && !creates()) return finish(unknown_queue(change_.name));
    const auto has_started = [](const ShareProgress& one) { return one.start >= 0; };
    result_.existed =
        creates() && (!group.members.empty() || std::ranges::any_of(group.progress, has_started));
    if (result_.existed) return finish(already_exists());
    std::set<std::string> topics = stored_queue_topics(service_.catalog(), change_.name);
    topics.insert(change_.topics.begin(), change_.topics.end());
    for (const ShareProgress& one : group.progress) topics.insert(one.partition.topic);
    const std::string letters = group_settings(service_.catalog(), change_.name).dead_letter_topic;
    const bool keeps_letters =
        std::ranges::count(change_.settings, dead_letter_setting, &ConfigChange::name) == 0;
    if (keeps_letters ? std::ranges::count(change_.topics, letters) != 0
                      : topics.contains(change_.dead_letter_topic()))
      return finish({Errc::invalid_config,
                     "the queue reads its dead-letter topic; give it a topic of its own"});
    // Nothing is created for a change that is invalid. The dead-letter topic may not exist yet.
    AlterConfigRequest trial = settings();
    std::erase_if(trial.changes, [](const ConfigChange& one) {
      return one.name == dead_letter_setting && one.op == ConfigOp::set;
    });
    trial.validate_only = true;
    alter_group_config(service_.catalog(), trial, next(&QueueChanger::on_valid));
  }

  AlterConfigRequest settings() const {
    AlterConfigRequest request{change_.name, {}, change_.kind == QueueChange::Kind::remove};
    if (creates()) {
      const bool at_end = change_.start.kind == ResetTarget::Kind::latest;
      request.changes = {
          {"share.auto.offset.reset", ConfigOp::set, at_end ? "latest" : "earliest"}};
      const GroupSettings defaults{.isolation = Isolation::read_committed};
      if (group_settings(service_.catalog(), change_.name, defaults).isolation ==
          defaults.isolation)
        request.changes.push_back({"share.isolation.level", ConfigOp::set, "read_committed"});
    }
    if (change_.kind != QueueChange::Kind::remove)
      request.changes.insert(request.changes.end(), change_.settings.begin(),
                             change_.settings.end());
    // A default must not replace what this node has meanwhile learned of.
    const auto missing = missing_queue_settings(service_.catalog(), change_.name);
    std::erase_if(request.changes, [&](const ConfigChange& one) {
      return std::ranges::count(change_.defaulted, one.name) != 0 &&
             std::ranges::count(missing, one.name, &ConfigChange::name) == 0;
    });
    return request;
  }

  // One topic with the partitions of all shows whether they fit, before any of them is created.
  void on_valid(const Status& status) {
    if (!status.ok()) return finish(status);
    const std::vector<std::string>& names = change_.new_topics;
    if (names.size() < 2) return on_checked({});
    const auto total = std::min<std::uint64_t>(
        names.size() * std::uint64_t{service_.options().default_partitions}, INT32_MAX);
    service_.catalog().create_topic({names.front(), static_cast<std::int32_t>(total), {}, true},
                                    next(&QueueChanger::on_checked));
  }

  void on_checked(const TopicResult& trial) {
    if (!trial.status.ok() && trial.status.code != Errc::topic_already_exists)
      return finish(trial.status);
    const std::vector<std::string>& names = change_.new_topics;
    const Gather<TopicResult> all(names.size(), next(&QueueChanger::on_created));
    for (std::size_t i = 0; i < names.size(); ++i)
      create_topic_(queue_topic_request(service_.catalog(), names[i]), all.slot(i));
  }

  void on_created(const std::vector<TopicResult>& results) {
    Status failure;
    for (std::size_t i = 0; i < results.size(); ++i) {
      const Status& status = results[i].status;
      if (status.ok()) result_.created_topics.push_back(change_.new_topics[i]);
      if (!status.ok() && status.code != Errc::topic_already_exists) failure = status;
    }
    if (!failure.ok()) return finish(std::move(failure));
    store_queue_topics(service_.catalog(), change_.name,
                       {change_.topics.begin(), change_.topics.end()}, true,
                       next(&QueueChanger::on_topics_stored));
  }

  void on_topics_stored(const Status& status) {
    if (!status.ok()) return finish(status);
    if (change_.kind == QueueChange::Kind::remove &&
        !has_share_settings(service_.catalog(), change_.name))
      return finish({});
    alter_group_config(service_.catalog(), settings(), next(&QueueChanger::on_configured));
  }

  // This node now has all earlier changes of the metadata, and so the topics.
  void on_configured(const Status& status) {
    if (!status.ok() || !creates()) return finish(status);
    std::vector<TopicPartition> partitions;
    for (const std::string& name : std::set(change_.topics.begin(), change_.topics.end())) {
      const TopicPtr topic = service_.catalog().topic(name);
      if (!topic) return finish(unknown_topic(name));
      for (TopicPartition& id : partitions_of(*topic)) partitions.push_back(std::move(id));
    }
    plan_offset_reset(service_, change_.name, GroupType::share, partitions, change_.start,
                      next(&QueueChanger::on_planned));
  }

  // The start is set as by a member's first fetch, which has no effect once a partition has begun.
  // So of two concurrent creations, the later one does not move a queue that is in use.
  void on_planned(const std::vector<PartitionReset>& plan) {
    for (const PartitionReset& one : plan) {
      if (!one.status.ok()) return finish(one.status);
      const TopicPtr topic = service_.catalog().topic(one.partition.topic);
      if (!topic) return finish(unknown_topic(one.partition.topic));
      starts_[{topic->id, one.partition.partition}] = one.offset;
    }
    member_ = {.group = change_.name,
               .member = fmt::format("{:016x}", service_.options().environment->random()),
               .topics = change_.topics,
               .session_timeout = Millis(10'000),
               .client_id = "create",
               .client_host = "in-process"};
    join({});
  }

  void join(const Status& status) {
    if (!status.ok()) return leave(status);
    service_.send(member_, next(&QueueChanger::on_joined));
  }

  void on_joined(const ShareHeartbeatResult& joined) {
    if (!joined.status.ok()) return leave(joined.status);
    LocateShares request{session(), {}, 1};
    for (const auto& [id, offset] : starts_) request.known.push_back({id});
    service_.send(std::move(request), next(&QueueChanger::on_located));
  }

  void on_located(const LocateShares::Reply& located) {
    constexpr int joins_max = 50;
    if (located.error != Errc::none) return leave({located.error});
    AcquireShares request{session()};
    for (SharePosition one : located.items) {
      if (one.offset == SharePosition::unknown) {
        if (++joins_ < joins_max)
          return await_group_settings(service_.catalog(), next(&QueueChanger::join));
        return leave({Errc::leader_not_available,
                      "the coordinator does not know the topics yet; try again"});
      }
      if (one.offset != SharePosition::unstarted) continue;
      one.offset = starts_[one.id];
      request.offers.push_back({one, one.offset});
    }
    result_.existed = request.offers.empty();
    if (result_.existed) return leave(already_exists());
    service_.send(std::move(request), next(&QueueChanger::on_started));
  }

  void on_started(const AcquireShares::Reply& started) { leave({started.error}); }

  void leave(Status status) {
    member_.epoch = ShareHeartbeat::leave;
    service_.send(member_, [self = shared_from_this(), status = std::move(status)](
                               const ShareHeartbeatResult&) { self->finish(status); });
  }

  ShareSessionRef session() const {
    return {member_.group, member_.member, service_.options().environment->random()};
  }
  Status already_exists() const {
    return {Errc::invalid_request, fmt::format("the queue '{}' exists already", change_.name)};
  }

  void on_resends(const ShareGroupDescription& resends) {
    if (resends.status.code == Errc::group_id_not_found) return delete_progress({});
    if (!resends.status.ok()) return finish(resends.status);
    describe_queues(service_, {change_.name}, next(&QueueChanger::on_last_jobs));
  }

  // A queue of another name would pass the resent jobs, whose letters may be gone, and delete them.
  void on_last_jobs(const std::vector<QueueDescription>& described) {
    const QueueDescription& queue = described.front();
    if (!queue.status.ok()) return finish(queue.status);
    if (queue.counts().lag == 0) return delete_progress({});
    keep_finished_jobs(service_.catalog(), queue.topics(), next(&QueueChanger::delete_progress));
  }

  void delete_progress(const Status& kept) {
    if (!kept.ok()) return finish(kept);
    service_.send(DeleteGroup{change_.name}, next(&QueueChanger::on_deleted));
  }

  // The settings go last, because they let a repeated deletion find what is left. The resend group
  // stays, so that a later queue of this name does not resend the same letters.
  void on_deleted(Errc error) {
    if (error != Errc::none && error != Errc::group_id_not_found) return finish({error});
    Catalog& catalog = service_.catalog();
    store_queue_topics(catalog, change_.name, stored_queue_topics(catalog, change_.name), false,
                       next(&QueueChanger::on_topics_stored));
  }

  Service& service_;
  const QueueChange change_;
  const TopicCreator create_topic_;
  const Done<QueueChanged> done_;
  QueueChanged result_;
  std::map<ShareId, std::int64_t> starts_;
  ShareHeartbeat member_;
  int joins_ = 0;
};

}  // namespace

void QueueChange::add_defaults(const Catalog& catalog) {
  const bool is_new = !is_queue(catalog, name);
  if (is_new && topics.empty()) return;
  for (ConfigChange& one : settings)
    if (one.name == dead_letter_setting && one.op == ConfigOp::remove)
      one = {one.name, ConfigOp::set, default_dead_letter_topic(name)};
  if (!is_new) return;
  for (ConfigChange& one : missing_queue_settings(catalog, name)) {
    if (std::ranges::count(settings, one.name, &ConfigChange::name) != 0) continue;
    defaulted.push_back(one.name);
    settings.push_back(std::move(one));
  }
}

std::string QueueChange::dead_letter_topic() const {
  std::string topic;
  for (const ConfigChange& one : settings)
    if (one.name == dead_letter_setting) topic = one.op == ConfigOp::set ? one.value : "";
  return topic;
}

std::vector<std::string> QueueChange::missing_topics(const Catalog& catalog) const {
  std::set<std::string> names(topics.begin(), topics.end());
  names.insert(dead_letter_topic());
  std::erase_if(names, [&](const std::string& one) { return one.empty() || catalog.topic(one); });
  return {names.begin(), names.end()};
}

void change_queue(Service& service, QueueChange change, TopicCreator create_topic,
                  Done<QueueChanged> done) {
  std::make_shared<QueueChanger>(service, std::move(change), std::move(create_topic),
                                 std::move(done))
      ->begin();
}

void delete_group(Service& service, const std::string& name, Done<Errc> done) {
  service.send(
      DescribeShareGroup{name}, [&service, name, done = std::move(done)](const auto& shares) {
        if (shares.status.code == Errc::group_id_not_found)
          return service.send(DeleteGroup{name}, done);
        if (!shares.status.ok()) return done(shares.status.code);
        // The queue may have just been created through another node.
        await_group_settings(service.catalog(), [&service, name, done](const Status& synced) {
          if (!synced.ok()) return done(Errc::coordinator_not_available);
          if (is_queue(service.catalog(), name)) return done(Errc::group_subscribed_to_topic);
          service.send(DeleteGroup{name}, done);
        });
      });
}

}  // namespace varve::inline v0::stream
