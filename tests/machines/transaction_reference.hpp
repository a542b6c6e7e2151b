// The reference for one transactional id. It serves one request after the other, and is told
// beforehand how each write and each marker ends. So it needs no callbacks, locks or timers.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "machines/model_run.hpp"
#include "stream/api/transactions.hpp"

namespace varve::test::machines {

struct TransactionCall {
  enum class Kind : std::uint8_t { init, add, end, join, end_epoch, fence, expire, timer, start };

  Kind kind{};
  stream::ProducerId producer{};
  std::string target{};  // a partition or a group
  bool commit = false;
  std::int64_t sent_ms = 0;  // 0: it cannot be late
  std::size_t number = 0;    // in its step
};

struct TransactionReply {
  stream::Errc error = stream::Errc::none;
  stream::ProducerId producer{};
};

struct ExpectedTransaction {
  stream::ProducerId producer{};  // none: the id is unknown
  stream::ProducerId previous{};
  stream::TransactionState state = stream::TransactionState::empty;
  std::int64_t start_ms = -1;
  std::int64_t update_ms = 0;
  std::set<std::string> targets{};

  std::string text() const {
    std::string all;
    for (const std::string& target : targets) all += " " + target;
    return fmt::format("{}/{} after {}/{} {} since {} updated {}{}", producer.id, producer.epoch,
                       previous.id, previous.epoch, to_text(state), start_ms, update_ms, all);
  }
};

class TransactionReference {
  using Call = TransactionCall;
  using Reply = TransactionReply;
  using Errc = stream::Errc;
  using enum stream::TransactionState;

 public:
  static constexpr std::int64_t timeout_ms = 3000;
  static constexpr std::int64_t expiration_ms = 4000;
  static constexpr std::int16_t retired = 32767;

  // What has happened to the coordinator's work in a step. Where a list ends, it has stopped.
  struct Outcomes {
    std::deque<bool> writes{};
    std::deque<std::int64_t> new_ids{};  // in those writes; -1: a block could not be reserved
    std::map<std::string, std::deque<bool>> markers{};
  };

  explicit TransactionReference(ModelRun& run) : run_(&run) {}

  const ExpectedTransaction& stored() const { return stored_; }
  bool is_decided() const {
    return stored_.state == prepare_commit || stored_.state == prepare_abort;
  }
  bool is_open() const { return stored_.state == ongoing || is_decided(); }
  bool has_timer_due() const { return is_decided() || is_overdue() || awaits_fencing(); }
  bool has_stopped() const { return has_stopped_; }

  // Returns the replies by the numbers of their calls.
  std::map<std::size_t, Reply> serve(std::deque<Call> calls, Outcomes& outcomes) {
    calls_ = std::move(calls);
    outcomes_ = &outcomes;
    has_waited_ = false;
    while (!calls_.empty() && !has_stopped_) {
      const Call call = calls_.front();
      calls_.pop_front();
      serve(call);
    }
    return std::exchange(replies_, {});
  }

  // `found` must be the stored record, or one whose write has not succeeded since.
  void restart(const ExpectedTransaction& found, bool lost_writes) {
    const auto is_found = [&](const auto& one) { return one.text() == found.text(); };
    if (!std::ranges::any_of(doubtful_, is_found))
      run_->expect_same(found.text(), stored_.text(), "record after a restart");
    run_->reach("failed write returns", !is_found(stored_));
    *this = TransactionReference(*run_);
    load(found, lost_writes);
  }

  void load(const ExpectedTransaction& found, bool lost_writes) {
    stored_ = found;
    unmarked_ = found.targets;
    is_inherited_ = exists();
    is_revoked_ = exists() && lost_writes;
    if (found.state == ongoing) late_before_ms_ = run_->now_ms();
  }

 private:
  bool exists() const { return stored_.producer.id >= 0; }
  bool is_commit() const {
    return stored_.state == prepare_commit || stored_.state == complete_commit;
  }
  bool is_overdue() const {
    return stored_.state == ongoing && run_->now_ms() >= stored_.start_ms + timeout_ms;
  }
  bool awaits_fencing() const {
    return is_revoked_ && (stored_.producer.epoch != retired || stored_.previous.id >= 0);
  }
  bool is_current(stream::ProducerId caller) const {
    return caller == stored_.producer && caller.epoch != retired && !is_revoked_;
  }

  void reply(const Call& call, Errc error, stream::ProducerId producer = {}) {
    if (!has_stopped_) replies_[call.number] = {error, producer};
  }

  bool take(std::deque<bool>& outcomes) {
    has_waited_ = true;
    if (outcomes.empty()) has_stopped_ = true;
    if (has_stopped_) return false;
    const bool outcome = outcomes.front();
    outcomes.pop_front();
    return outcome;
  }

  bool write(ExpectedTransaction next) {
    if (next.producer.id >= 0) next.update_ms = run_->now_ms();
    if (!take(outcomes_->writes)) {
      doubtful_.push_back(std::move(next));
      return false;
    }
    if (next.producer.id != stored_.producer.id) is_inherited_ = is_revoked_ = false;
    if (next.state == empty) late_before_ms_ = 0;
    if (next.state != ongoing) has_joined_ = false;
    unmarked_ = next.targets;
    stored_ = std::move(next);
    doubtful_.clear();
    return true;
  }

  // Stores `next`. If that is a decision, `answer` follows the first attempt at its markers.
  void change(
      const ExpectedTransaction& next, const std::function<void(Errc)>& answer = [](Errc) {}) {
    if (!write(next)) return answer(Errc::coordinator_not_available);
    is_decided() ? complete(answer) : answer(Errc::none);
  }
  void change(const ExpectedTransaction& next, const Call& call) {
    change(next, [&](Errc error) { reply(call, error); });
  }

  void complete(const std::function<void(Errc)>& answer = [](Errc) {}) {
    std::erase_if(unmarked_, [&](const std::string& one) { return take(outcomes_->markers[one]); });
    answer(Errc::none);
    if (has_stopped_ || !unmarked_.empty()) return run_->reach("failed marker", !has_stopped_);
    ExpectedTransaction next = stored_;
    next.state = is_commit() ? complete_commit : complete_abort;
    next.targets.clear();
    write(is_revoked_ ? revoked(next) : next);
  }

  static ExpectedTransaction revoked(ExpectedTransaction next) {
    if (next.state == ongoing) next.state = prepare_abort;
    next.previous = {};
    next.producer.epoch = retired;
    return next;
  }

  // The transaction ends together with its epoch. `asker` may repeat its request.
  ExpectedTransaction ended(bool commit, stream::ProducerId asker, bool retires = false) const {
    ExpectedTransaction next = stored_;
    next.state = commit                     ? prepare_commit
                 : stored_.state == ongoing ? prepare_abort
                                            : complete_abort;
    next.previous = asker;
    next.producer.epoch = retires ? retired : static_cast<std::int16_t>(next.producer.epoch + 1);
    return next;
  }

  ExpectedTransaction begun() const {
    ExpectedTransaction next = stored_;
    if (std::exchange(next.state, ongoing) != ongoing) next.start_ms = run_->now_ms();
    next.previous = {};
    return next;
  }

  void serve(const Call& call) {
    switch (call.kind) {
      case Call::Kind::init:
        return init(call);
      case Call::Kind::add:
        return add(call);
      case Call::Kind::end:
        return end(call);
      case Call::Kind::join:
        return join(call);
      case Call::Kind::end_epoch:
        return end_epoch(call);
      case Call::Kind::fence:
        return fence(call);
      case Call::Kind::expire:
        return expire();
      case Call::Kind::timer:
      case Call::Kind::start:
        return continue_work(call.kind == Call::Kind::timer);
    }
  }

  void continue_work(bool may_time_out) {
    if (is_decided()) return complete();
    run_->reach("fencing is retried", awaits_fencing() && may_time_out);
    if (awaits_fencing()) return change(revoked(stored_));
    if (!may_time_out || !is_overdue()) return;
    run_->reach("timeout");
    change(has_joined_ ? ended(false, stored_.producer, is_inherited_) : ended(false, {}));
  }

  void expire() {
    if (!exists() || has_waited_ || is_open() || stored_.update_ms + expiration_ms > run_->now_ms())
      return;
    run_->reach("expiry", write({}));
  }

  // Stores `next` with a new producer id, and replies with that.
  void issue_id(ExpectedTransaction next, const Call& call) {
    has_stopped_ = outcomes_->new_ids.empty();
    if (has_stopped_) return;
    next.producer.id = outcomes_->new_ids.front();
    outcomes_->new_ids.pop_front();
    run_->reach("failed reservation of ids", next.producer.id < 0);
    if (next.producer.id < 0 || !write(next)) return reply(call, Errc::coordinator_not_available);
    reply(call, Errc::none, next.producer);
  }

  // For a request that takes two passes. The second waits behind those that have arrived meanwhile.
  void change_and_repeat(const ExpectedTransaction& next, const Call& call) {
    change(next,
           [&](Errc error) { error == Errc::none ? calls_.push_back(call) : reply(call, error); });
  }

  void init(const Call& call) {
    const bool names_epoch = exists() && call.producer.id >= 0;
    const bool repeats = names_epoch && call.producer == stored_.previous;
    if (names_epoch && !repeats && call.producer != stored_.producer)
      return reply(call, Errc::producer_fenced);
    if (is_decided()) return reply(call, Errc::concurrent_transactions);
    run_->reach("successor aborts", stored_.state == ongoing);
    if (stored_.state == ongoing) return change_and_repeat(ended(false, call.producer), call);
    if (repeats && stored_.producer.epoch != retired && (!is_inherited_ || stored_.state == empty))
      return reply(call, Errc::none, stored_.producer);
    ExpectedTransaction next{{-1, exists() ? std::int16_t{1} : std::int16_t{0}}, call.producer};
    if (!exists() || is_inherited_ || stored_.producer.epoch >= retired - 1)
      return issue_id(next, call);
    next.producer = {stored_.producer.id, static_cast<std::int16_t>(stored_.producer.epoch + 1)};
    if (!write(next)) return reply(call, Errc::coordinator_not_available);
    reply(call, Errc::none, next.producer);
  }

  // For version 1 of the protocol.
  Errc admit(const Call& call) {
    if (!exists()) return Errc::invalid_producer_id_mapping;
    if (!is_current(call.producer)) return Errc::producer_fenced;
    if (call.sent_ms == 0) return Errc::none;
    run_->reach("late request", call.sent_ms < late_before_ms_);
    if (call.sent_ms < late_before_ms_) return stream::late_request;
    late_before_ms_ = call.sent_ms;
    return Errc::none;
  }

  void add(const Call& call) {
    if (const Errc error = admit(call); error != Errc::none) return reply(call, error);
    if (is_decided()) return reply(call, Errc::concurrent_transactions);
    ExpectedTransaction next = begun();
    next.targets.insert(call.target).second ? change(next, call) : reply(call, Errc::none);
  }

  void end(const Call& call) {
    if (call.commit && !exists()) return reply(call, Errc::producer_fenced);
    if (call.commit && is_commit() && !is_revoked_ && call.producer == stored_.previous)
      return reply(call, Errc::none);
    if (const Errc error = admit(call); error != Errc::none) return reply(call, error);
    ExpectedTransaction next = stored_;
    next.state = call.commit ? prepare_commit : prepare_abort;
    if (stored_.state == ongoing) return change(next, call);
    const bool repeats = stored_.state != empty && call.commit == is_commit();
    run_->reach("repeated end", repeats);
    reply(call, repeats ? Errc::none : Errc::invalid_txn_state);
  }

  Errc admit_join(const Call& call) const {
    if (!exists()) return Errc::invalid_producer_id_mapping;
    if (!is_current(call.producer)) return Errc::invalid_producer_epoch;
    if (is_decided()) return Errc::concurrent_transactions;
    const bool has_ended_in_epoch = !is_open() && stored_.state != empty && stored_.previous.id < 0;
    return has_ended_in_epoch ? Errc::invalid_txn_state : Errc::none;
  }

  // The joins that have waited share one write.
  void join(const Call& first) {
    std::vector<Call> all{first};
    std::erase_if(calls_, [&](const Call& call) {
      const bool shares = has_waited_ && call.kind == Call::Kind::join;
      if (shares) all.push_back(call);
      return shares;
    });
    ExpectedTransaction next = begun();
    std::erase_if(all, [&](const Call& call) {
      const Errc error = admit_join(call);
      if (error != Errc::none) reply(call, error);
      return error != Errc::none;
    });
    for (const Call& call : all) next.targets.insert(call.target);
    has_joined_ = has_joined_ || !all.empty();
    run_->reach("joins share a write", next.targets.size() > stored_.targets.size() + 1);
    const bool is_stored = next.targets == stored_.targets || write(next);
    for (const Call& call : all)
      reply(call, is_stored ? Errc::none : Errc::coordinator_not_available);
  }

  void end_epoch(const Call& call) {
    if (!exists())
      return reply(call, call.commit ? Errc::producer_fenced : Errc::invalid_producer_id_mapping);
    if (!is_revoked_ && call.producer == stored_.previous && stored_.state != empty)
      return repeat_end_epoch(call);
    if (!is_current(call.producer)) return reply(call, Errc::producer_fenced);
    if (is_decided()) return reply(call, Errc::concurrent_transactions);
    if (call.commit && !is_open()) return reply(call, Errc::invalid_txn_state);
    const ExpectedTransaction next = ended(call.commit, call.producer, is_inherited_);
    if (next.producer.epoch == retired) return change_and_repeat(next, call);
    change(next, [&](Errc error) {
      reply(call, error, error == Errc::none ? next.producer : stream::ProducerId());
    });
  }

  void repeat_end_epoch(const Call& call) {
    if (call.commit != is_commit())
      return reply(call, call.commit ? Errc::producer_fenced : Errc::invalid_txn_state);
    if (stored_.producer.epoch != retired) return reply(call, Errc::none, stored_.producer);
    if (is_decided()) return reply(call, Errc::concurrent_transactions);
    run_->reach("retired id is replaced");
    ExpectedTransaction next = stored_;
    next.producer.epoch = 0;
    issue_id(next, call);
  }

  void fence(const Call& call) {
    if (call.producer.id != stored_.producer.id || !stored_.targets.contains(call.target))
      return reply(call, Errc::invalid_txn_state);
    if (is_decided()) return reply(call, is_commit() ? Errc::operation_not_attempted : Errc::none);
    if (call.producer != stored_.producer) return reply(call, Errc::invalid_producer_epoch);
    run_->reach("partition aborts");
    change(ended(false, {}), call);
  }

  ModelRun* run_;
  ExpectedTransaction stored_;
  std::vector<ExpectedTransaction> doubtful_;
  std::set<std::string> unmarked_;
  bool is_inherited_ = false;
  bool is_revoked_ = false;
  bool has_joined_ = false;
  std::int64_t late_before_ms_ = 0;

  // For one step.
  std::deque<Call> calls_;
  Outcomes* outcomes_ = nullptr;
  std::map<std::size_t, Reply> replies_;
  bool has_waited_ = false;
  bool has_stopped_ = false;
};

}  // namespace varve::test::machines
