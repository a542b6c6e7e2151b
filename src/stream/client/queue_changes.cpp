#include "stream/client/queue_changes.hpp"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "stream/base/executor.hpp"
#include "stream/base/features.hpp"
#include "stream/client/queue_status.hpp"
#include "stream/client/topic_replication.hpp"
#include "stream/share/group_settings.hpp"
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
    if (!service_.catalog().supports(Feature::share_groups))
      return finish({Errc::unsupported_version, "queues need release 0.2 on every node"});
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
    if (creates() && change_.topics.empty())
      return {Errc::invalid_request, "a queue needs at least one topic"};
    for (const std::string& topic : change_.topics)
      if (Status status = check_topic_name(topic); !status.ok()) return status;
    const std::string target = change_.dead_letter_topic();
    return target.empty() ? Status() : check_topic_name(target);
  }

  void on_group(const GroupDescription& group) {
    if (group.error != Errc::none) return finish({group.error});
    if (group.protocol_type != "share" && group.state != GroupState::dead)
      return finish({Errc::invalid_group_id,
                     fmt::format("'{}' is a consumer group, not a queue; use another name, or "
                                 "delete that group",
                                 change_.name)});
    service_.send(DescribeShareGroup{change_.name}, next(&QueueChanger::on_shares));
  }

  void on_shares(const ShareGroupDescription& group) {
    const bool exists = group.status.ok();
    if (!exists && group.status.code != Errc::group_id_not_found) return finish(group.status);
    if (change_.kind == QueueChange::Kind::remove) {
      if (exists) return service_.send(DeleteGroup{change_.name}, next(&QueueChanger::on_deleted));
      if (has_share_settings(service_.catalog(), change_.name)) return on_deleted(Errc::none);
    }
    if (!exists && !creates()) return finish(unknown_queue(change_.name));
    const auto has_started = [](const ShareProgress& one) { return one.start >= 0; };
    result_.existed =
        creates() && (!group.members.empty() || std::ranges::any_of(group.progress, has_started));
    if (result_.existed)
      return finish(
          {Errc::invalid_request, fmt::format("the queue '{}' exists already", change_.name)});
    std::set<std::string> topics(change_.topics.begin(), change_.topics.end());
    for (const ShareProgress& one : group.progress) topics.insert(one.partition.topic);
    if (topics.contains(change_.dead_letter_topic()))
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
    AlterConfigRequest request{change_.name, {}, change_.kind != QueueChange::Kind::alter};
    if (creates()) {
      const bool at_end = change_.start.kind == ResetTarget::Kind::latest;
      request.changes = {{"share.auto.offset.reset", ConfigOp::set, at_end ? "latest" : "earliest"},
                         {"share.isolation.level", ConfigOp::set, "read_committed"}};
    }
    if (change_.kind != QueueChange::Kind::remove)
      request.changes.insert(request.changes.end(), change_.settings.begin(),
                             change_.settings.end());
    return request;
  }

  void on_valid(const Status& status) {
    if (!status.ok()) return finish(status);
    const std::vector<std::string>& names = change_.new_topics;
    const Gather<TopicResult> all(names.size(), next(&QueueChanger::on_created));
    for (std::size_t i = 0; i < names.size(); ++i) create_topic_({names[i]}, all.slot(i));
  }

  void on_created(const std::vector<TopicResult>& results) {
    Status failure;
    for (std::size_t i = 0; i < results.size(); ++i) {
      const Status& status = results[i].status;
      if (status.ok()) result_.created_topics.push_back(change_.new_topics[i]);
      if (!status.ok() && status.code != Errc::topic_already_exists) failure = status;
    }
    if (!failure.ok()) return finish(std::move(failure));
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

  void on_planned(const std::vector<PartitionReset>& plan) {
    AlterShareOffsets request{change_.name};
    for (const PartitionReset& one : plan) {
      if (!one.status.ok()) return finish(one.status);
      request.starts.push_back({one.partition, one.offset});
    }
    service_.send(std::move(request), next(&QueueChanger::on_started));
  }

  void on_started(const ItemErrors& result) {
    const auto failed = std::ranges::find_if(result.items, [](Errc e) { return e != Errc::none; });
    finish({failed == result.items.end() ? result.error : *failed});
  }

  // The settings go last, because they let a repeated deletion find what is left.
  void on_deleted(Errc error) {
    if (error != Errc::none && error != Errc::group_id_not_found) return finish({error});
    service_.send(DeleteGroup{resend_group_of(change_.name)}, next(&QueueChanger::on_forgotten));
  }

  void on_forgotten(Errc error) {
    if (error == Errc::non_empty_group)
      return finish({Errc::invalid_request, "dead letters are being resent; retry afterwards"});
    if (error != Errc::none && error != Errc::group_id_not_found && error != Errc::invalid_group_id)
      return finish({error});
    if (!has_share_settings(service_.catalog(), change_.name)) return finish({});
    alter_group_config(service_.catalog(), settings(), next(&QueueChanger::on_configured));
  }

  Service& service_;
  const QueueChange change_;
  const TopicCreator create_topic_;
  const Done<QueueChanged> done_;
  QueueChanged result_;
};

}  // namespace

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

}  // namespace varve::inline v0::stream
