#include "stream/share/dead_letter_copier.hpp"

#include <algorithm>
#include <functional>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "stream/format/records.hpp"
#include "stream/format/resent_job.hpp"
#include "stream/share/dead_letter_headers.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr Millis dead_letter_interval{1000};

}  // namespace

// Visits each dead letter once, in rounds of claim(), read() and append(). One step runs at a time.
class DeadLetterCopier::Pass : public std::enable_shared_from_this<Pass> {
 public:
  Pass(std::shared_ptr<DeadLetterCopier> owner, std::vector<ShareId> partitions,
       const SharePosition& from, const std::optional<std::string>& allowed_topic)
      : owner_(std::move(owner)),
        service_(owner_->service_),
        settings_(group_settings(service_.catalog(), owner_->session_.group)),
        partitions_(std::move(partitions)),
        is_allowed_(!allowed_topic || *allowed_topic == settings_.dead_letter_topic),
        claim_{.next = from} {}

  void claim() {
    // Steps that fail may complete at once, and so deepen the stack.
    constexpr int failures_max = 20;
    if (!claim_.status.ok() && ++failures_ == failures_max)
      owner_->leave_for_next_pass(std::exchange(partitions_, {}), claim_.next);
    service_.send(ClaimDeadLetters{owner_->session_, partitions_, claim_},
                  std::bind_front(&Pass::on_claimed, shared_from_this()));
  }

 private:
  struct Copy {
    std::size_t letter = 0;  // its index in the claim
    Buffer batch{};
  };

  void on_claimed(DeadLetterClaim claimed) {
    if (claimed.letters.empty()) return owner_->on_pass_end(failures_ > 0 || !claimed.status.ok());
    claim_ = std::move(claimed);
    next_ = 0;
    const std::string& name = settings_.dead_letter_topic;
    if (!is_allowed_)
      return skip_partition(
          {Errc::policy_violation, fmt::format("member '{}' needs Write on the topic '{}'",
                                               owner_->session_.member, name)});
    const TopicPtr target = service_.catalog().topic(name);
    if (!target)
      return skip_partition(
          {Errc::unknown_topic_or_partition, fmt::format("create the topic '{}'", name)});
    const ShareId& id = claim_.next.id;
    const TopicPtr source = service_.catalog().topic(id.topic);
    if (!source) return skip_partition({Errc::unknown_topic_id});
    from_ = {source->name, id.partition};
    to_ = {name, id.partition % static_cast<std::int32_t>(target->partitions.size())};
    read();
  }

  void skip_partition(Status why) {
    claim_.status = std::move(why);
    claim_.next.offset = std::numeric_limits<std::int64_t>::max();
    claim();
  }

  void read() {
    if (next_ == claim_.letters.size()) return claim();
    service_.fetch({.partitions = {{from_, claim_.letters[next_].offset}},
                    .wait = dead_letter_interval,
                    .queue = owner_->session_.group},
                   std::bind_front(&Pass::on_read, shared_from_this()));
  }

  void on_read(FetchResult result) {
    // It was read by name.
    if (!service_.catalog().topic(claim_.next.id.topic))
      return skip_partition({Errc::unknown_topic_id});
    const std::size_t before = next_;
    auto copies = make_copies(std::move(result.at(0)));
    if (!copies) return skip_partition(to_status(copies.error()));
    if (next_ == before)
      return skip_partition({Errc::offset_out_of_range, "the record is not readable yet"});
    append(*std::move(copies));
  }

  // Returns whether letters remain.
  bool pass_deleted_below(std::int64_t offset) {
    for (; next_ < claim_.letters.size() && claim_.letters[next_].offset < offset; ++next_)
      claim_.letters[next_].is_gone = true;
    return next_ < claim_.letters.size();
  }

  Result<std::vector<Copy>> make_copies(FetchedPartition fetched) {
    constexpr std::size_t step_bytes = 4u << 20;  // the fetch may have been compressed
    std::vector<Copy> copies;
    if (fetched.status.code == Errc::offset_out_of_range) {
      pass_deleted_below(fetched.log_start_offset);
      return copies;
    }
    VARVE_TRY(fetched.status.result());
    FetchedRecords records(std::move(fetched), claim_.letters[next_].offset);
    for (std::size_t size = 0; size < step_bytes && next_ < claim_.letters.size();) {
      VARVE_TRY_ASSIGN(const auto record, records.next());
      const auto offset =
          record ? static_cast<std::int64_t>(record->offset.value) : records.next_offset();
      if (!pass_deleted_below(offset) || !record) break;
      if (claim_.letters[next_].offset != offset) continue;
      VARVE_TRY_ASSIGN(Buffer batch, encode(claim_.letters[next_], *record));
      size += batch.size();
      copies.push_back({next_++, std::move(batch)});
    }
    return copies;
  }

  // The timestamp is new, so that retention begins again.
  Result<Buffer> encode(const DeadLetter& letter, const RecordView& original) const {
    const std::pair<std::string_view, std::string> origin[] = {
        {dead_letter_header::topic, from_.topic},
        {dead_letter_header::partition, std::to_string(from_.partition)},
        {dead_letter_header::offset, std::to_string(letter.offset)},
        {dead_letter_header::group, owner_->session_.group},
        {dead_letter_header::deliveries, std::to_string(letter.deliveries)},
        {dead_letter_header::message, letter.was_rejected ? "rejected" : "delivery limit reached"}};
    const RecordView kept = settings_.copies_dead_letters ? original : RecordView();
    std::vector<Header> headers;
    for (const Header& header : kept.headers)
      if (!header.name.starts_with(dead_letter_header::prefix)) headers.push_back(header);
    for (const auto& [name, value] : origin) headers.push_back({name, bytes(value)});
    return encode_job({kept.key, kept.value, headers}, service_.options().environment->now());
  }

  // Each record is a batch, so that one that the topic refuses does not hold back the others.
  void append(std::vector<Copy> copies) {
    std::vector<std::size_t> sent(copies.size());
    std::ranges::transform(copies, sent.begin(), &Copy::letter);
    const Gather<ProduceResult> all(
        copies.size(), std::bind_front(&Pass::on_appended, shared_from_this(), std::move(sent)));
    // The last reply may come at once, and begin the next step.
    const std::int32_t leading = claim_.leading;
    for (std::size_t i = 0; i < copies.size(); ++i) {
      ProduceRequest request = make_produce_request(to_, std::move(copies[i].batch), Ack::disk);
      request.purpose = std::cmp_less(copies[i].letter, leading) ? Purpose::first_dead_letter
                                                                 : Purpose::dead_letter;
      service_.produce(std::move(request), all.slot(i));
    }
  }

  void on_appended(const std::vector<std::size_t>& sent,
                   const std::vector<ProduceResult>& results) {
    for (std::size_t i = 0; i < sent.size(); ++i) {
      DeadLetter& letter = claim_.letters[sent[i]];
      const Status& status = results[i].status;
      letter.is_copied = status.ok();
      if (!status.ok())
        claim_.status = {status.code, fmt::format("cannot copy offset {} to '{}': {}",
                                                  letter.offset, to_.topic, status.message)};
    }
    is_retriable(claim_.status.code) ? skip_partition(claim_.status) : read();
  }

  const std::shared_ptr<DeadLetterCopier> owner_;
  Service& service_;
  const GroupSettings settings_;
  std::vector<ShareId> partitions_;
  const bool is_allowed_;
  DeadLetterClaim claim_;
  std::size_t next_ = 0;  // the first of its letters that was not read
  TopicPartition from_;
  TopicPartition to_;
  int failures_ = 0;
};

void DeadLetterCopier::restrict_to(std::string topic) {
  const std::lock_guard lock(mutex_);
  allowed_topic_ = std::move(topic);
}

void DeadLetterCopier::poll(const std::vector<ShareId>& partitions) {
  {
    const std::lock_guard lock(mutex_);
    if (Clock::now() < std::max(poll_at_, retry_at_)) return;
    poll_at_ = Clock::now() + dead_letter_interval;
  }
  copy(partitions);
}

void DeadLetterCopier::copy(const std::vector<ShareId>& partitions) {
  std::unique_lock lock(mutex_);
  if (Clock::now() < retry_at_) return;
  wanted_.insert(partitions.begin(), partitions.end());
  if (!is_running_ && !wanted_.empty()) start(std::move(lock));
}

void DeadLetterCopier::when_idle(Task done) {
  std::unique_lock lock(mutex_);
  if (is_running_) return waiters_.push_back(std::move(done));
  lock.unlock();
  done();
}

void DeadLetterCopier::start(std::unique_lock<std::mutex> lock) {
  is_running_ = true;
  started_at_ = Clock::now();
  std::vector<ShareId> partitions(wanted_.begin(), wanted_.end());
  wanted_.clear();
  const std::optional<std::string> allowed = allowed_topic_;
  const SharePosition from = std::exchange(resume_at_, {});
  lock.unlock();
  std::make_shared<Pass>(shared_from_this(), std::move(partitions), from, allowed)->claim();
}

// Otherwise the same failures would end every pass before it reaches the later partitions.
void DeadLetterCopier::leave_for_next_pass(const std::vector<ShareId>& partitions,
                                           const SharePosition& from) {
  const std::lock_guard lock(mutex_);
  wanted_.insert(partitions.begin(), partitions.end());
  resume_at_ = from;
}

void DeadLetterCopier::on_pass_end(bool has_failed) {
  std::unique_lock lock(mutex_);
  if (has_failed) {
    // Records that keep failing must not keep the node busy.
    const auto now = Clock::now();
    retry_at_ = now + std::clamp<Clock::duration>(10 * (now - started_at_), dead_letter_interval,
                                                  ClaimDeadLetters::duration);
  } else if (!wanted_.empty()) {
    return start(std::move(lock));
  }
  is_running_ = false;
  std::vector<Task> waiters = std::exchange(waiters_, {});
  lock.unlock();
  for (Task& waiter : waiters) waiter();
}

}  // namespace varve::inline v0::stream
