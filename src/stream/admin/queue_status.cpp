#include "stream/admin/queue_status.hpp"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "stream/admin/group_lag.hpp"
#include "stream/admin/topic_replication.hpp"
#include "stream/base/executor.hpp"
#include "stream/share/group_settings.hpp"
#include "stream/share/queue_topics.hpp"
#include "stream/share/share_batches.hpp"

namespace varve::inline v0::stream {
namespace {

QueuePartition measure_queue_partition(const ShareProgress& progress,
                                       const PartitionDescription& log) {
  if (!log.status.ok()) return {log.id, log.status};
  return {log.id,
          {},
          std::max(progress.start, log.log_start_offset),
          log.high_watermark,
          share_lag(progress, log),
          progress.jobs_in(log.log_start_offset, log.high_watermark)};
}

// The offsets from `begin` to `end` that a worker would pass, as far as the fetch shows them.
std::int64_t count_passed(const FetchedPartition& fetched, std::int64_t begin, std::int64_t end) {
  const ShareOffer offer = make_share_offer({{}, begin}, fetched);
  std::int64_t count = std::min(offer.end, end) - begin;
  for (const ShareRange& batch : offer.batches)
    count -= std::max<std::int64_t>(std::min(batch.end, end) - batch.begin, 0);
  return count;
}

// Reads as a worker would. What that one fetch does not reach still counts as ready.
void discount_passed(Service& service, FetchRequest probe, std::vector<QueuePartition> all,
                     Done<std::vector<QueuePartition>> done) {
  if (probe.partitions.empty()) return done(std::move(all));
  auto discount = [asked = probe.partitions, all = std::move(all),
                   done = std::move(done)](const FetchResult& fetched) mutable {
    for (std::size_t i = 0; i < asked.size(); ++i) {
      QueuePartition& one = *std::ranges::find(all, asked[i].from, &QueuePartition::id);
      if (one.jobs) one.jobs->ready -= count_passed(fetched[i], asked[i].offset, one.end);
    }
    done(std::move(all));
  };
  service.fetch(std::move(probe), std::move(discount));
}

// With the name of a `queue`, the jobs that others have resent to its topics are not ready.
void measure_queue_topics(Service& service, const std::set<std::string>& topics,
                          std::vector<ShareProgress> known, const std::string& queue,
                          Done<std::vector<QueuePartition>> done) {
  DescribePartitions request;
  for (const std::string& name : topics)
    if (const TopicPtr topic = service.catalog().topic(name))
      for (TopicPartition& id : partitions_of(*topic)) request.partitions.push_back(std::move(id));
  auto measure = [&service, known = std::move(known), queue,
                  done = std::move(done)](const std::vector<PartitionDescription>& logs) {
    const GroupSettings settings = queue.empty() ? GroupSettings{.start = ListOffset::earliest}
                                                 : group_settings(service.catalog(), queue);
    FetchRequest probe{.isolation = settings.isolation, .bytes_max = 4 << 20, .queue = queue};
    std::vector<QueuePartition> all;
    all.reserve(logs.size());
    for (const PartitionDescription& log : logs) {
      const ShareProgress progress =
          share_progress_in(known, log, settings.start == ListOffset::latest);
      all.push_back(measure_queue_partition(progress, log));
      const std::int64_t unread = std::max(progress.end, log.log_start_offset);
      if (!queue.empty() && log.status.ok() && unread < log.high_watermark &&
          has_foreign_resends(service.catalog(), log.id.topic, queue))
        probe.partitions.push_back({log.id, unread});
    }
    discount_passed(service, std::move(probe), std::move(all), done);
  };
  service.send(std::move(request), std::move(measure));
}

// It comes last, so a letter that is copied meanwhile is counted twice rather than not at all.
void add_dead_letter_count(Service& service, QueueDescription queue, Done<QueueDescription> done) {
  const std::string name = queue.name;
  const std::string topic = queue.dead_letter_topic;
  if (topic.empty()) return done(std::move(queue));
  describe_dead_letters(
      service, name, topic,
      [queue = std::move(queue), done = std::move(done)](const QueueDescription& letters) mutable {
        queue.dead_letters = letters.status.ok() ? letters.counts().lag : -1;
        done(std::move(queue));
      });
}

void describe_one_queue(Service& service, const std::string& name, Done<QueueDescription> done) {
  describe_queue_group(
      service, name, [&service, name, done = std::move(done)](ShareGroupDescription group) {
        if (group.status.code == Errc::group_id_not_found) return done({name, unknown_queue(name)});
        if (!group.status.ok()) return done({name, std::move(group.status)});
        const GroupSettings settings = group_settings(service.catalog(), name);
        QueueDescription queue{.name = name,
                               .workers = static_cast<std::int32_t>(group.members.size()),
                               .dead_letter_topic = settings.dead_letter_topic,
                               .settings = describe_share_config(service.catalog(), name)};
        std::set<std::string> topics = stored_queue_topics(service.catalog(), name);
        queue.own_topics.assign(topics.begin(), topics.end());
        for (const ShareProgress& one : group.progress) topics.insert(one.partition.topic);
        measure_queue_topics(service, topics, std::move(group.progress), name,
                             [&service, queue = std::move(queue),
                              done](std::vector<QueuePartition> measured) mutable {
                               queue.partitions = std::move(measured);
                               add_dead_letter_count(service, std::move(queue), done);
                             });
      });
}

void add_queue_names(Service& service, const ListGroupPage& page, Listing<std::string> names,
                     Done<Listing<std::string>> done) {
  service.send(page, [&service, names = std::move(names),
                      done = std::move(done)](const Listing<GroupDescription>& groups) mutable {
    if (groups.error != Errc::none) return done({groups.error});
    for (const GroupDescription& one : groups.items)
      if (one.protocol_type == "share" && !one.group.starts_with(resend_group_prefix))
        names.items.push_back(one.group);
    if (groups.items.size() < ListGroupPage::size) {
      std::ranges::sort(names.items);
      names.items.erase(std::unique(names.items.begin(), names.items.end()), names.items.end());
      return done(std::move(names));
    }
    add_queue_names(service, ListGroupPage::after(groups.items.back().group), std::move(names),
                    std::move(done));
  });
}

}  // namespace

std::vector<std::string> QueueDescription::topics() const {
  std::set<std::string> names(own_topics.begin(), own_topics.end());
  for (const QueuePartition& one : partitions) names.insert(one.id.topic);
  return {names.begin(), names.end()};
}

QueueCounts QueueDescription::counts() const {
  QueueCounts sum{0, 0, 0, 0, 0, 0};
  bool knows_jobs = !has_hidden_topics;
  for (const QueuePartition& one : partitions) {
    if (!one.status.ok()) return {};
    knows_jobs = knows_jobs && one.jobs.has_value();
    const ShareJobs jobs = one.jobs.value_or(ShareJobs());
    sum.ready += jobs.ready;
    sum.running += jobs.running;
    sum.delayed += jobs.delayed;
    sum.uncopied += jobs.dead;
    sum.lag += one.lag;
  }
  sum.dead = dead_letters < 0 ? -1 : dead_letters + sum.uncopied;
  return knows_jobs ? sum : QueueCounts{.lag = sum.lag};
}

Status unknown_queue(const std::string& name) {
  return {Errc::group_id_not_found, fmt::format("there is no queue '{}'", name)};
}

void describe_queue_group(Service& service, const std::string& name,
                          Done<ShareGroupDescription> done) {
  Catalog& catalog = service.catalog();
  service.send(DescribeShareGroup{name}, [&catalog, name,
                                          done = std::move(done)](ShareGroupDescription group) {
    if (group.status.code != Errc::group_id_not_found || !is_queue(catalog, name))
      return done(std::move(group));
    // It may have just been deleted through another node.
    await_group_settings(catalog, [&catalog, name, done, group](const Status& synced) {
      done(!synced.ok() || is_queue(catalog, name) ? ShareGroupDescription{synced} : group);
    });
  });
}

void describe_queues(Service& service, const std::vector<std::string>& names,
                     Done<std::vector<QueueDescription>> done) {
  const Gather<QueueDescription> all(names.size(), std::move(done));
  for (std::size_t i = 0; i < names.size(); ++i) describe_one_queue(service, names[i], all.slot(i));
}

void list_queues(Service& service, const std::string& from, Done<Listing<std::string>> done) {
  Listing<std::string> names;
  for (const auto& [name, topics] : all_queue_topics(service.catalog()))
    if (name >= from) names.items.push_back(name);
  add_queue_names(service, {from}, std::move(names), std::move(done));
}

void describe_dead_letters(Service& service, const std::string& queue, const std::string& topic,
                           Done<QueueDescription> done) {
  service.send(DescribeShareGroup{resend_group_of(queue)},
               [&service, topic, done = std::move(done)](ShareGroupDescription group) {
                 if (!group.status.ok() && group.status.code != Errc::group_id_not_found)
                   return done({.status = std::move(group.status)});
                 measure_queue_topics(service, {topic}, std::move(group.progress), {},
                                      [done](std::vector<QueuePartition> measured) {
                                        done({.partitions = std::move(measured)});
                                      });
               });
}

}  // namespace varve::inline v0::stream
