// Random histories of topics, queues, groups, failing jobs and restarts on a small disk. After each,
// the workers run and an operator does what the findings say, and nothing else. Producers must then
// be accepted again, and no job may be lost that the operator has not discarded.
#pragma once

#include <sys/times.h>
#include <unistd.h>

#include <set>

#include "stream/health/diagnosis.hpp"
#include "stream/queue_space_suite.hpp"
#include "support/workload.hpp"

namespace varve::stream::suite {

// Another program on the broker's volume.
struct DiskNeighbour {
  Task fill{};
  Task leave{};
};

class WayOutModel {
 public:
  WayOutModel(QueueRig& rig, std::uint64_t seed, DiskNeighbour neighbour = {})
      : rig_(rig), random_(seed), neighbour_(std::move(neighbour)) {}

  // Returns whether a producer was refused.
  bool run() {
    for (std::uint64_t i = random_.between(2, 3); i > 0; --i) add_topic();
    for (int round = 0; round < 2; ++round) {
      for (int i = 0; i < 25; ++i) take_step();
      if (round == 0 || random_.one_in(2)) flood(pick(topics_), 400);
      for (int i = 0; i < 5; ++i) take_step();
      expect(comes_true([this] { return recover(); }, 60s), "producers are accepted again");
    }
    audit();
    return was_refused_;
  }

 private:
  using JobIds = std::set<std::uint64_t>;

  struct Topic {
    std::string name;
    std::int32_t partitions = 1;
    bool deletes_finished = false;
    bool is_lowered = false;  // its retention, by the operator
  };
  struct Queue {
    std::string topic;
    std::uint64_t failing_percent = 0;
    bool has_workers = true;
    bool has_raised_limit = false;
    std::uint64_t preference = 0;  // of the operator, among the remedies
    JobIds unfinished{};
    std::optional<ShareConsumer> worker{};
  };
  struct Group {
    std::string topic;
    std::vector<CommittedOffset> offsets{};
    bool is_doubtful = false;  // its last commit has failed, and may still take effect
  };

  template <class... Values>
  void note(fmt::format_string<Values...> format, Values&&... values) {
    std::string line = fmt::format(format, std::forward<Values>(values)...);
    if (std::find(trace_.end() - std::min<std::ptrdiff_t>(std::ssize(trace_), 8), trace_.end(),
                  line) == trace_.end())
      trace_.push_back(std::move(line));
  }

  void expect(bool holds, const std::string& rule) {
    if (holds) return;
    std::string state;
    for (const std::string& line : trace_) state += line + '\n';
    for (const Finding& one : findings())
      state += fmt::format("finding {}: {}; {}\n", one.check, one.cause, one.remedy);
    const auto disk = wait_for<DiskReport>(
        [&](const auto& done) { rig_.service().direct().describe_disk(done); });
    for (const Hold& one : disk.holds)
      state += fmt::format("hold {} {} {}: {}\n", rule_of(one.kind).name, one.owner, one.topic,
                           one.bytes);
    FAIL(state << "last refusal: " << refusal_.message << "\nviolated: " << rule);
  }

  template <class Items>
  typename Items::value_type& pick(Items& items) {
    return *std::next(items.begin(), static_cast<std::ptrdiff_t>(random_.below(items.size())));
  }
  Topic& topic_named(const std::string& name) {
    return *std::ranges::find(topics_, name, &Topic::name);
  }
  bool has_queue(const std::string& topic) const {
    return std::ranges::any_of(queues_, [&](const auto& one) { return one.second.topic == topic; });
  }

  // The history.

  void take_step() {
    rig_.clock->advance(Millis(random_.below(5000)));
    const std::uint64_t choice = random_.below(100);
    if (choice < 45) {
      flood(pick(topics_), random_.between(1, 16));
    } else if (choice < 70) {
      if (queues_.empty()) return;
      auto& [name, queue] = pick(queues_);
      if (queue.has_workers) work(name, queue, random_.between(1, 40));
    } else if (choice < 75) {
      if (!queues_.empty()) resend(pick(queues_).first);
    } else if (choice < 84) {
      read_as(fmt::format("g{}", random_.below(2)), pick(topics_).name);
    } else if (choice < 88) {
      note("restart");
      for (auto& [name, queue] : queues_) queue.worker.reset();
      rig_.restart();
    } else if (choice < 91 && neighbour_.fill) {
      note("another program fills the volume");
      neighbour_.fill();
      is_squeezed_ = true;
    } else if (choice < 97) {
      if (queues_.size() < 3 && !is_squeezed_) add_queue(pick(topics_).name);
    } else if (!queues_.empty()) {
      auto& [name, queue] = pick(queues_);
      note("the workers of {} are stopped", name);
      queue.has_workers = false;
      queue.worker.reset();
    }
  }

  void add_topic() {
    Topic topic{fmt::format("t{}", topics_.size())};
    topic.deletes_finished = random_.one_in(2);
    if (!topic.deletes_finished) {
      topic.partitions = random_.one_in(3) ? 2 : 1;
      const std::uint64_t limit = random_.below(3) * 3'000'000;
      note("topic {} has {} partitions and retention.bytes {}", topic.name, topic.partitions,
           limit);
      rig_.create(topic.name, static_cast<std::uint32_t>(topic.partitions),
                  {{"retention.bytes", limit == 0 ? "-1" : std::to_string(limit)}});
    }
    topics_.push_back(topic);
    if (topic.deletes_finished || !random_.one_in(3)) add_queue(topic.name);
  }

  void add_queue(const std::string& topic) {
    const std::string name = fmt::format("q{}", queue_count_++);
    constexpr std::uint64_t percents[] = {0, 3, 30, 100};
    Queue queue{topic, percents[random_.below(4)], !random_.one_in(3)};
    queue.preference = random_.bits();
    note("queue {} reads {}, fails {}%, has workers: {}", name, topic, queue.failing_percent,
         queue.has_workers);
    rig_.create_queue(name, topic);
    queues_.emplace(name, std::move(queue));
  }

  // Asks the leader once, so that a refusal is not retried.
  bool produce(const TopicPartition& to, std::uint64_t size) {
    const std::uint64_t id = ++job_count_;
    const Buffer batch = batch_of({std::to_string(id) + std::string(size, ' ')});
    for (Service* node : rig_.nodes()) {
      const Status status =
          wait_for<ProduceResult>([&](const Done<ProduceResult>& done) {
            node->direct().produce(make_produce_request(to, batch, Ack::disk), done);
          }).status;
      if (status.code == Errc::not_leader_or_follower) continue;
      was_refused_ = was_refused_ || status.code == Errc::storage_error;
      if (!status.ok()) refusal_ = status;
      for (auto& [name, queue] : queues_)
        if (status.ok() && queue.topic == to.topic) queue.unfinished.insert(id);
      return status.ok();
    }
    return false;
  }

  // Until the first refusal, or until it would have filled the disk.
  void flood(const Topic& topic, std::uint64_t count) {
    std::uint64_t stored = 0;
    for (std::uint64_t total = 0; stored < count && total < 2 * disk_limit; ++stored) {
      const std::uint64_t size = random_.below(random_.one_in(8) ? 900'000 : 300'000);
      const auto partition = static_cast<std::int32_t>(job_count_ % 2) % topic.partitions;
      if (!produce({topic.name, partition}, size)) break;
      total += size;
    }
    note("{} of {} jobs are stored in {}", stored, count, topic.name);
  }

  // Whether a job fails depends only on its id and the queue, until the operator repairs that.
  void work(const std::string& name, Queue& queue, std::uint64_t count) {
    if (!queue.worker) {
      auto joined = rig_.broker().share_consumer({queue.topic}, {.group = name, .records_max = 1});
      if (!joined) return;
      queue.worker.emplace(*std::move(joined));
    }
    std::uint64_t taken = 0;
    for (; taken < count; ++taken) {
      const auto job = queue.worker->next(0ms);
      if (!job.has_value() || !*job) break;
      const std::uint64_t id =
          std::stoull(std::string(text((*job)->record.value.value()).substr(0, 20)));
      const std::uint64_t luck = test::split_mix(id + queue.preference);
      Disposition verdict = Disposition::accept;
      if (luck % 100 < queue.failing_percent)
        verdict = luck % 7 == 0 ? Disposition::release : Disposition::reject;
      if (queue.worker->acknowledge((*job)->location(), verdict) && verdict == Disposition::accept)
        queue.unfinished.erase(id);
    }
    (void)queue.worker->commit();
    if (taken != 0) note("{} runs {} jobs", name, taken);
  }

  void resend(const std::string& name) {
    const ResendResult result = rig_.resend(name);
    if (result.resent != 0 || !result.status.ok())
      note("{} letters of {} are resent: {}", result.resent, name, result.status.message);
  }

  // A group keeps its first topic, and reads to the end of it.
  void read_as(const std::string& name, const std::string& first_topic) {
    Group& group = groups_.try_emplace(name, Group{first_topic}).first->second;
    check_group(name, group);
    CommitOffsets commit{{name}};
    for (std::int32_t i = 0; i < topic_named(group.topic).partitions; ++i) {
      const OffsetResult end = rig_.offset(ListOffset::latest, {group.topic, i});
      if (!end.status.ok()) return;
      commit.offsets.push_back({{group.topic, i}, end.offset});
    }
    note("{} reads {} to {}", name, group.topic, commit.offsets[0].offset);
    group.is_doubtful = rig_.ask(commit).error != Errc::none;
    if (!group.is_doubtful) group.offsets = commit.offsets;
  }

  void check_group(const std::string& name, const Group& group) {
    if (group.is_doubtful) return;
    const Topic& topic = topic_named(group.topic);
    for (const CommittedOffset& one : group.offsets) {
      const CommittedOffset stored = rig_.committed(name, one.partition);
      expect(stored.error != Errc::none || stored.offset == one.offset, name + " keeps its offset");
      if (topic.deletes_finished && !topic.is_lowered)
        expect(rig_.offset(ListOffset::earliest, one.partition).offset <= one.offset,
               "jobs stay until " + name + " has read them");
    }
  }

  // The way out.

  Findings findings() {
    Findings all;
    for (Service* node : rig_.nodes())
      for (Finding& one : known_findings(*node)) all.push_back(std::move(one));
    return all;
  }

  void work_and_operate() {
    rig_.clock->advance(1s);
    for (auto& [name, queue] : queues_)
      if (queue.has_workers) work(name, queue, 1000);
    std::set<std::string> followed;
    for (const Finding& one : findings())
      if (followed.insert(one.check + one.scope.topic).second) follow(one);
  }

  // Returns whether all partitions then take a job.
  bool recover() {
    work_and_operate();
    for (const Topic& topic : topics_) {
      for (std::int32_t i = 0; i < topic.partitions; ++i) {
        if (produce({topic.name, i}, 100)) continue;
        std::this_thread::sleep_for(50ms);
        return false;
      }
    }
    return true;
  }

  void follow(const Finding& finding) {
    const auto advises = [&](const char* text) {
      return finding.remedy.find(text) != std::string::npos;
    };
    const auto names = [&](const std::string& owner) {
      return finding.scope.group == owner ||
             finding.cause.find("'" + owner + "'") != std::string::npos ||
             finding.cause.find("(" + owner + ")") != std::string::npos;
    };
    if (advises("free disk space, or lower the retention")) return free_space();
    for (auto& [name, queue] : queues_)
      if (names(name)) return follow_for_queue(std::string(name), queue, advises);
    for (const auto& [name, group] : groups_) {
      if (!names(name) || !advises("run the group's consumers, or run 'varve group delete'"))
        continue;
      if (random_.one_in(2)) return read_as(name, group.topic);
      note("operator: deletes group {}", name);
      const std::string deleted = name;
      groups_.at(deleted).is_doubtful = true;
      if (rig_.broker().remove_group(deleted)) groups_.erase(deleted);
      return;
    }
  }

  // The operator keeps to one alternative of a remedy, so that each must suffice.
  void follow_for_queue(const std::string& name, Queue& queue, const auto& advises) {
    const std::uint64_t choice = queue.preference % 5;
    if (choice == 0 && advises("'varve queue delete'") && !is_squeezed_) {
      note("operator: deletes queue {}", name);
      queues_.erase(name);
      orphans_.push_back(name + "-dead");
      return rig_.delete_queue(name);
    }
    if (choice == 1 && advises("raise the topic's retention.bytes") && !is_squeezed_ &&
        !std::exchange(queue.has_raised_limit, true)) {
      note("operator: raises the limit of {}", queue.topic);
      topic_named(queue.topic).is_lowered = false;
      topic_named(queue.topic).deletes_finished = false;
      return rig_.set(queue.topic, "retention.bytes", "100000000");
    }
    if (advises("run the queue's workers") && !std::exchange(queue.has_workers, true))
      note("operator: starts the workers of {}", name);
    if (choice == 2 && advises("trim its dead letters")) return trim_letters(name, queue);
    if (!advises("resend")) return;
    if (std::exchange(queue.failing_percent, 0) != 0)
      note("operator: repairs the jobs of {}", name);
    resend(name);
  }

  void trim_letters(const std::string& name, Queue& queue) {
    const TopicPartition letters{name + "-dead", 0};
    const std::int64_t end = rig_.offset(ListOffset::latest, letters).offset;
    std::int64_t next = rig_.offset(ListOffset::earliest, letters).offset;
    if (next < 0 || next >= end) return;
    note("operator: trims {} before {}", letters.topic, end);
    while (next < end) {
      FetchedPartition fetched = rig_.fetch(next, Isolation::read_committed, letters);
      if (!fetched.status.ok() || fetched.batches.empty()) return;
      for (const std::string& value : values_in(std::move(fetched), next))
        queue.unfinished.erase(std::stoull(value.substr(0, 20)));
    }
    rig_.ask(DeleteRecords{letters, end});
  }

  // The topics that delete finished jobs need no retention, and dead letters are not given up.
  void free_space() {
    if (std::exchange(is_squeezed_, false)) {
      note("operator: frees disk space");
      return neighbour_.leave();
    }
    for (Topic& topic : topics_) {
      if ((topic.deletes_finished && has_queue(topic.name)) ||
          std::exchange(topic.is_lowered, true))
        continue;
      note("operator: lowers the retention of {}", topic.name);
      rig_.set(topic.name, "retention.bytes", "1");
    }
    for (const std::string& topic : std::exchange(orphans_, {}))
      if (rig_.service().catalog().topic(topic)) rig_.set(topic, "retention.bytes", "1");
  }

  // With repaired workers, every job that was acknowledged to its producer runs.
  void audit() {
    note("audit");
    for (const auto& [name, group] : groups_) check_group(name, group);
    for (auto& [name, queue] : queues_) {
      queue.has_workers = true;
      queue.failing_percent = 0;
    }
    const auto is_finished = [](const auto& one) { return one.second.unfinished.empty(); };
    comes_true(
        [&] {
          rig_.clock->advance(1min);
          for (const auto& [name, queue] : queues_) resend(name);
          work_and_operate();
          return std::ranges::all_of(queues_, is_finished);
        },
        60s);
    for (const auto& [name, queue] : queues_) {
      const JobIds& lost = queue.unfinished;
      expect(lost.empty(), fmt::format("{} has lost {} jobs, from {} on", name, lost.size(),
                                       lost.empty() ? 0 : *lost.begin()));
    }
  }

  QueueRig& rig_;
  test::Random random_;
  const DiskNeighbour neighbour_;
  std::vector<Topic> topics_;
  std::map<std::string, Queue> queues_;
  std::map<std::string, Group> groups_;
  Strings orphans_;  // the dead-letter topics of deleted queues
  std::uint64_t queue_count_ = 0;
  std::uint64_t job_count_ = 0;
  bool is_squeezed_ = false;  // by the neighbour
  bool was_refused_ = false;
  Status refusal_;
  Strings trace_;
};

// Runs the first `count` seeds, fresh ones for VARVE_TEST_SECONDS, or only VARVE_TEST_SEED. `run`
// returns whether a producer was refused.
inline void check_way_out(std::uint64_t count, const std::function<bool(std::uint64_t)>& run) {
  // The simulation does not replace this clock.
  const auto real_seconds = [] {
    tms unused{};
    return ::times(&unused) / ::sysconf(_SC_CLK_TCK);
  };
  const char* const seconds = ::secure_getenv("VARVE_TEST_SECONDS");
  const bool is_given = ::secure_getenv("VARVE_TEST_SEED") != nullptr;
  const std::uint64_t first = is_given || seconds != nullptr ? test::fresh_seed() : 1;
  const auto until = seconds != nullptr ? real_seconds() + std::stol(seconds) : 0;
  bool was_refused = false;
  for (std::uint64_t i = 0; i < (is_given ? 1 : count) || (!is_given && real_seconds() < until);
       ++i) {
    const std::uint64_t seed = first + i;
    CAPTURE(seed);
    was_refused = run(seed) || was_refused;
  }
  // The fixed seeds must reach what the test is about.
  CHECK((was_refused || first != 1));
}

}  // namespace varve::stream::suite
