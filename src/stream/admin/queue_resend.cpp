#include "stream/admin/queue_resend.hpp"

#include <algorithm>
#include <charconv>
#include <functional>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "stream/admin/finished_jobs.hpp"
#include "stream/base/executor.hpp"
#include "stream/base/log_event.hpp"
#include "stream/format/resent_job.hpp"
#include "stream/share/acquired_records.hpp"
#include "stream/share/dead_letter_headers.hpp"
#include "stream/share/queue_topics.hpp"

namespace varve::inline v0::stream {
namespace {

// The job in a dead letter. It borrows from the letter.
struct DeadJob {
  explicit DeadJob(const RecordView& letter) {
    for (const Header& header : letter.headers) {
      const std::string_view value = text(header.value.value_or(Bytes()));
      if (header.name == dead_letter_header::group) group = value;
      if (header.name == dead_letter_header::topic) topic = value;
      if (header.name == dead_letter_header::partition)
        std::from_chars(value.data(), value.data() + value.size(), partition);
      if (!header.name.starts_with(dead_letter_header::prefix)) headers.push_back(header);
    }
  }

  std::string_view group;
  std::string_view topic;
  std::uint32_t partition = 0;
  std::vector<Header> headers;
};

// For one step it is a member of the resend group, and takes letters from one partition. The first
// step begins with the letters that were not copied. Its own steps run one at a time.
class DeadLetterResender : public std::enable_shared_from_this<DeadLetterResender> {
 public:
  DeadLetterResender(Service& service, ResendStep step, Done<ResendResult> done)
      : service_(service),
        step_(std::move(step)),
        targets_(step_.queue.resend_topics()),
        member_{.group = resend_group_of(step_.queue.name),
                .member = fmt::format("{:016x}", service.options().environment->random()),
                .topics = std::vector{step_.queue.dead_letter_topic},
                .session_timeout = GroupSettings().lock_duration,
                .client_id = "resend",
                .client_host = "in-process"},
        done_(std::move(done)),
        result_{.ends = step_.ends} {}

  void begin() {
    const std::string& name = step_.queue.dead_letter_topic;
    if (name.empty()) return finish({Errc::invalid_request, "the queue has no dead-letter topic"});
    if (const Status status = check_queue_level(service_.catalog(), "a resend"); !status.ok())
      return finish(status);
    if (!group_settings(service_.catalog(), step_.queue.name).copies_dead_letters)
      return finish({Errc::invalid_request,
                     "the queue's dead letters do not contain their jobs, because "
                     "errors.deadletterqueue.copy.record.enable is false"});
    if (const TopicPtr topic = service_.catalog().topic(name)) from_.topic = topic->id;
    measure(&DeadLetterResender::on_measured);
  }

 private:
  template <class T>
  Done<std::remove_cvref_t<T>> next(void (DeadLetterResender::*step)(T)) {
    return std::bind_front(step, shared_from_this());
  }
  void measure(void (DeadLetterResender::*step)(const QueueDescription&)) {
    describe_dead_letters(service_, step_.queue.name, step_.queue.dead_letter_topic, next(step));
  }
  void note(const Status& status) {
    if (result_.status.ok()) result_.status = status;
  }
  void finish(const Status& status) {
    note(status);
    done_(std::move(result_));
  }

  std::int64_t end_of(std::int32_t partition) const {
    const auto index = static_cast<std::size_t>(partition);
    return index < result_.ends.size() ? std::max<std::int64_t>(result_.ends[index], 0) : 0;
  }
  std::int64_t remaining_in(const QueuePartition& one) const {
    return std::max<std::int64_t>(std::min(one.lag, end_of(one.id.partition) - one.start), 0);
  }

  Status count_remaining(const QueueDescription& letters) {
    if (!letters.status.ok()) return letters.status;
    for (const QueuePartition& one : letters.partitions)
      if (!one.status.ok()) return one.status;
    if (result_.ends.empty())
      for (const QueuePartition& one : letters.partitions) result_.ends.push_back(one.end);
    result_.remaining = 0;
    for (const QueuePartition& one : letters.partitions) result_.remaining += remaining_in(one);
    return {};
  }

  // The ends come first, so that a job that fails again at once is left for the next resend.
  void on_measured(const QueueDescription& letters) {
    if (const Status status = count_remaining(letters); !status.ok()) return finish(status);
    copied_ = letters.partitions;
    for (const QueuePartition& one : step_.queue.partitions) {
      const TopicPtr topic = service_.catalog().topic(one.id.topic);
      if (step_.ends.empty() && topic && one.jobs && one.jobs->dead > 0 &&
          std::ranges::count(targets_, one.id.topic) != 0)
        uncopied_.push_back({topic->id, one.id.partition});
    }
    std::ranges::sort(uncopied_);
    uncopied_.empty() ? choose_partition() : claim({});
  }

  // Letters that were not copied become jobs again where they are, which needs no disk space.
  void claim(DeadLetterClaim last) {
    const std::int32_t resent = last.resent;
    if (result_.resent + resent >= step_.letters_max) uncopied_.clear();
    service_.send(
        ClaimDeadLetters{{step_.queue.name, member_.member, claimant_}, uncopied_, std::move(last)},
        std::bind_front(&DeadLetterResender::on_claimed, shared_from_this(), resent));
  }

  void on_claimed(std::int32_t resent, DeadLetterClaim claimed) {
    if (!claimed.status.ok()) return finish(claimed.status);
    result_.resent += resent;
    if (claimed.letters.empty()) return choose_partition();
    claimed.resent = static_cast<std::int32_t>(
        std::min<std::int64_t>(std::ssize(claimed.letters), step_.letters_max - result_.resent));
    claim(std::move(claimed));
  }

  void choose_partition() {
    if (from_.topic == Uuid() && result_.resent == 0)
      return finish({Errc::unknown_topic_or_partition,
                     fmt::format("the dead-letter topic '{}' does not exist",
                                 step_.queue.dead_letter_topic)});
    for (const QueuePartition& one : copied_) {
      const std::int64_t available = remaining_in(one) - one.jobs.value_or(ShareJobs()).running;
      wanted_ = static_cast<std::int32_t>(std::min<std::int64_t>(
          {available, step_.letters_max - result_.resent, ResendStep::letters_limit}));
      if (wanted_ <= 0) continue;
      from_.partition = one.id.partition;
      return store_resends(service_.catalog(), step_.queue.name, targets_,
                           next(&DeadLetterResender::join));
    }
    finish({});
  }

  // Only the counts of other queues need that entry, so a full disk must not stop the resend.
  void join(const Status& /*stored*/) {
    service_.send(member_, next(&DeadLetterResender::on_joined));
  }

  void on_joined(const ShareHeartbeatResult& joined) {
    if (!joined.status.ok()) return finish(joined.status);
    // A letter must not be given up because resending it was interrupted.
    const GroupSettings defaults{.start = ListOffset::earliest, .deliveries_max = INT16_MAX};
    session_ =
        std::make_shared<ShareSession>(service_, service_, member_.group, member_.member, defaults);
    session_->fetch({{from_}, Millis(1000), wanted_, true}, next(&DeadLetterResender::on_fetched));
  }

  void on_fetched(ShareFetchResult fetched) {
    note({fetched.error});
    std::vector<ProduceRequest> jobs;
    for (ShareFetched& one : fetched.items) {
      note(one.status);
      AcquiredRecords letters({}, std::move(one));
      if (const Result<void> read = make_jobs(letters, jobs); !read) note(to_status(read.error()));
      letters.give_back(verdicts_);
    }
    const Gather<ProduceResult> all(jobs.size(), next(&DeadLetterResender::on_appended));
    for (std::size_t i = 0; i < jobs.size(); ++i) service_.produce(std::move(jobs[i]), all.slot(i));
  }

  // Each job is a batch, so that one that its topic refuses does not hold back the others.
  Result<void> make_jobs(AcquiredRecords& letters, std::vector<ProduceRequest>& jobs) {
    constexpr std::size_t step_bytes = 4u << 20;  // the fetch may have been compressed
    for (std::size_t size = 0; size < step_bytes;) {
      VARVE_TRY_ASSIGN(const auto letter, letters.next(verdicts_));
      if (!letter) break;
      const RecordView& record = letter->record;
      const auto offset = static_cast<std::int64_t>(record.offset.value);
      const DeadJob job(record);
      if (offset >= end_of(from_.partition)) {
        judge(offset, ShareVerdict::undo);
        break;
      }
      if (job.group != step_.queue.name || (!record.key && !record.value && job.headers.empty())) {
        passes_others_ = passes_others_ || job.group != step_.queue.name;
        skip(offset);
        continue;
      }
      const TopicPtr topic = std::ranges::count(targets_, job.topic) != 0
                                 ? service_.catalog().topic(job.topic)
                                 : nullptr;
      if (!topic) {
        refuse(offset,
               {Errc::invalid_request, "its job is not from a topic that the queue was given"});
        continue;
      }
      const Record copy{record.key, record.value, job.headers};
      auto batch = encode_resent_job(step_.queue.name, copy, service_.options().environment->now());
      if (!batch) {
        refuse(offset, to_status(batch.error()));
        continue;
      }
      size += batch->size();
      const auto partition = static_cast<std::int32_t>(job.partition % topic->partitions.size());
      jobs.push_back(make_produce_request({topic->name, partition}, *std::move(batch), Ack::disk));
      jobs.back().purpose = Purpose::resend;
      sent_.push_back(offset);
    }
    return {};
  }

  void judge(std::int64_t offset, ShareVerdict verdict) {
    verdicts_.push_back({from_, {{offset, offset + 1, verdict}}});
  }
  void skip(std::int64_t offset) {
    ++result_.skipped;
    judge(offset, ShareVerdict::accept);
  }
  void log_refused(std::int64_t offset) const {
    log_to(service_.options(), LogLevel::warn, "share_records_discarded",
           {{"group", member_.group},
            {"topic", step_.queue.dead_letter_topic},
            {"partition", std::int64_t{from_.partition}},
            {"offset", offset},
            {"end_offset", offset + 1}});
  }
  void refuse(std::int64_t offset, const Status& why) {
    constexpr Errc refusals[] = {Errc::message_too_large, Errc::invalid_record,
                                 Errc::invalid_timestamp, Errc::invalid_request};
    const bool is_final = std::ranges::count(refusals, why.code) != 0;
    if (is_final && step_.skips_refused) {
      log_refused(offset);
      return skip(offset);
    }
    judge(offset, ShareVerdict::undo);
    note({why.code,
          fmt::format("the dead letter at offset {} of partition {} is kept: {}; {}", offset,
                      from_.partition, why.message.empty() ? why.error().message() : why.message,
                      is_final ? "fix that, or skip refused letters"
                               : "try again, which may repeat its job")});
  }

  void on_appended(const std::vector<ProduceResult>& results) {
    for (std::size_t i = 0; i < results.size(); ++i) {
      if (!results[i].status.ok()) {
        refuse(sent_[i], results[i].status);
        continue;
      }
      ++result_.resent;
      judge(sent_[i], ShareVerdict::accept);
    }
    if (!passes_others_) return store_verdicts({});
    // Their own group may not name this topic now, and then holds nothing in it.
    keep_finished_jobs(service_.catalog(), {step_.queue.dead_letter_topic},
                       next(&DeadLetterResender::store_verdicts));
  }

  void store_verdicts(const Status& kept) {
    note(kept);
    if (!kept.ok()) verdicts_.clear();
    session_->close(std::move(verdicts_), next(&DeadLetterResender::on_finished));
  }

  void on_finished(const ItemErrors& stored) {
    for (const Errc error : stored.items)
      if (error != Errc::none)
        note({error, "the progress was not stored, so the next attempt may repeat jobs"});
    member_.epoch = ShareHeartbeat::leave;
    service_.send(member_, next(&DeadLetterResender::on_left));
  }

  void on_left(const ShareHeartbeatResult& /*left*/) { measure(&DeadLetterResender::conclude); }
  void conclude(const QueueDescription& letters) { finish(count_remaining(letters)); }

  Service& service_;
  const ResendStep step_;
  const std::vector<std::string> targets_;
  ShareHeartbeat member_;
  const Done<ResendResult> done_;
  ResendResult result_;
  const std::uint64_t claimant_ = service_.options().environment->random();
  std::vector<ShareId> uncopied_;  // the partitions that have such letters
  std::vector<QueuePartition> copied_;
  ShareId from_;
  std::int32_t wanted_ = 0;
  bool passes_others_ = false;  // it has skipped a record that is not a letter of this queue
  std::shared_ptr<ShareSession> session_;
  std::vector<ShareVerdicts> verdicts_;
  std::vector<std::int64_t> sent_;  // the letter of each job that is being appended
};

}  // namespace

void resend_dead_letters(Service& service, ResendStep step, Done<ResendResult> done) {
  std::make_shared<DeadLetterResender>(service, std::move(step), std::move(done))->begin();
}

}  // namespace varve::inline v0::stream
