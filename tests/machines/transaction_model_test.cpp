// TransactionCoordinator against a sequential reference. Each step sends a few overlapping requests,
// and ends their writes and markers in a random order, or crashes in between. Apart from the
// reference, each transaction must have one outcome, which is the one that its producer was told.
#include <array>
#include <memory>

#include "machines/coordinator_rig.hpp"
#include "machines/transaction_reference.hpp"
#include "stream/transaction/transaction_coordinator.hpp"
#include "support/catch.hpp"

namespace varve::test::machines::transaction_model {
namespace {

using stream::Errc;
using stream::Millis;
using stream::ProducerId;
using stream::TransactionRecord;
using Call = TransactionCall;
using Kind = Call::Kind;
using Reference = TransactionReference;

const std::array<std::string, 3> targets{"group", "t0", "t1"};

std::string text_of(const TransactionReply& reply) {
  return fmt::format("{} {}/{}", to_text(reply.error), reply.producer.id, reply.producer.epoch);
}

// The records that a producer has written between two decisions.
struct Work {
  ProducerId producer{};
  std::set<std::string> unmarked{};
  std::optional<bool> is_committed{};
};

struct Client {
  Client(ModelRun& run, std::string name) : id(std::move(name)), reference(run) {}

  std::string id;
  Reference reference;
  std::vector<ProducerId> issued{};  // the last one is in use
  std::shared_ptr<Work> work{};
  std::deque<Call> calls{};
  Reference::Outcomes outcomes{};
  std::map<std::size_t, TransactionReply> replies{};
};

class Model {
 public:
  explicit Model(ModelRun& run) : run_(run), rig_(run), table_(run), id_table_(run) {
    rig_.context.options.transactions.id_expiration = Millis(Reference::expiration_ms);
  }

  void run() {
    if (run_.one_in(3)) begin_near_last_epoch(clients_[0]);
    rig_.run_steps([this] { return begin_step(); }, [this] { finish_step(); });
    for (const Client& client : clients_)
      run_.expect(!client.reference.is_open(), "every transaction ends once the faults do");
    run_.expect(works_.empty(), "all records get a marker");
    run_.expect(is_fenced_, "the fencing after a restore is stored once the faults end");
  }

 private:
  static constexpr int steps = 120;
  struct Marker {
    std::string target;
    ProducerId producer;
    bool commit;
    stream::Done<stream::Status> done;
  };

  void begin_near_last_epoch(Client& client) {
    client.issued.push_back({7, static_cast<std::int16_t>(Reference::retired - 1 - run_.pick(2))});
    const TransactionRecord record{.producer = client.issued.back(),
                                   .timeout = Millis(Reference::timeout_ms),
                                   .update_ms = run_.now_ms()};
    table_.apply({{client.id, record.encode()}});
    client.reference.load(in_table(client), false);
  }

  ExpectedTransaction in_table(const Client& client) const {
    const auto record = TransactionRecord::decode(table_.get(client.id).value_or(""));
    if (!record) return {};
    ExpectedTransaction found{record->producer, record->previous,  record->state,
                              record->start_ms, record->update_ms, record->groups};
    for (const auto& partition : record->partitions) found.targets.insert(partition.topic);
    return found;
  }

  void restart() {
    const bool lost_writes = !is_fenced_ || (!is_calm() && run_.one_in(6));
    run_.note("restart, lost writes: {}", lost_writes);
    run_.reach("restore", lost_writes);
    table_.crash();
    id_table_.crash();
    markers_.clear();
    ids_.emplace(id_table_);
    ids_left_ = false;
    const auto send = [this](const std::string& target, ProducerId producer, bool commit,
                             stream::Done<stream::Status> done) {
      markers_.push_back({target, producer, commit, std::move(done)});
    };
    coordinator_.emplace(
        rig_.context, table_, *ids_,
        stream::TransactionCoordinator::Ports{
            [](const stream::TopicPartition&) { return true; },
            [send](const stream::MarkerRequest& marker, stream::Done<stream::Status> done) {
              send(marker.to.topic, marker.producer, marker.commit, std::move(done));
            },
            send});
    run_.expect(ids_->load(run_.bits()) && coordinator_->load(), "the coordinator loads");
    for (Client& client : clients_) {
      client.reference.restart(in_table(client), lost_writes);
      client.calls.push_back({Kind::start});
      run_.reach("restart with a decision", client.reference.is_decided());
    }
    compare();
    is_fenced_ = !lost_writes;
    coordinator_->start(lost_writes, [this] { is_fenced_ = true; });
  }

  bool is_calm() const { return step_ > steps; }

  bool begin_step() {
    if (++step_ > steps + 3) return false;
    const bool restarts = std::exchange(has_crashed_, false);
    const bool waits = is_calm() || run_.one_in(5);
    if (waits) run_.pass(Millis(is_calm() ? Reference::timeout_ms : 500 << run_.pick(4)));
    run_.note("step {} at {}", step_, run_.now_ms());
    if (restarts) restart();
    if (!is_calm() && run_.one_in(6)) {
      coordinator_->expire();
      for (Client& client : clients_) client.calls.push_back({Kind::expire});
    }
    Client& client = run_.one_of(clients_);
    const int count = is_calm() ? 0 : run_.one_in(2) ? 1 : 2 + run_.pick(3);
    // A request that waits for a block of ids lets others pass, which the reference does not model.
    if (!ids_left_ && (count > 1 || (waits && !restarts))) reserve_ids();
    for (int i = 0; i < count; ++i) send(client, draw_call(client));
    for (Client& one : clients_)
      if (waits && !restarts && one.reference.has_timer_due()) one.calls.push_back({Kind::timer});
    return true;
  }

  void reserve_ids() {
    coordinator_->handle(stream::InitProducer{}, [this](const stream::InitProducerResult& result) {
      run_.expect(result.status.ok() && used_ids_.insert(result.producer.id).second,
                  "no producer id is issued twice");
    });
    id_table_.end_next(ModelStore::Outcome::stored);
    ids_left_ = true;
  }

  // Mostly what a producer would send, with its own epoch or an earlier one.
  Call draw_call(const Client& client) {
    const std::size_t known = client.issued.size();
    if (known == 0) return {Kind::init};
    const std::size_t age = run_.one_in(5) ? run_.pick(std::min<std::size_t>(known, 3)) : 0;
    Call call{Kind::init, client.issued[known - 1 - age], run_.one_of(targets), !run_.one_in(3)};
    if (run_.one_in(2)) call.sent_ms = run_.now_ms() - (run_.one_in(4) ? 1000 : 0);
    const bool is_version_2 = (&client == clients_.data()) != run_.one_in(8);
    const bool is_lost = call.producer != client.reference.stored().producer && age == 0;
    const std::uint64_t choice = run_.below(100);
    if (choice < (is_lost ? 40u : 6u)) {
      if (run_.one_in(2)) call.producer = {};
    } else if (choice < 70) {
      call.kind = is_version_2 ? Kind::join : Kind::add;
    } else if (choice < 96) {
      call.kind = is_version_2 ? Kind::end_epoch : Kind::end;
    } else {
      call = {Kind::fence, call.producer, "t0"};
    }
    return call;
  }

  void send(Client& client, Call call) {
    constexpr std::array names{"init", "add", "end", "join", "end_epoch", "fence"};
    call.number = client.calls.size();
    caller_ = &client;
    // A fence that finds no such transaction when it arrives does not wait for its turn.
    const ExpectedTransaction& stored = client.reference.stored();
    const bool is_found =
        stored.producer.id == call.producer.id && stored.targets.contains(call.target);
    client.calls.insert(
        call.kind == Kind::fence && !is_found ? client.calls.begin() : client.calls.end(), call);
    run_.note("{} call {}: {} by {}/{} {}, commit {}", client.id, call.number,
              names.at(static_cast<std::size_t>(call.kind)), call.producer.id, call.producer.epoch,
              call.target, call.commit);
    const auto on_result = [this, &client, call, work = unended_work(client, call)](
                               const stream::InitProducerResult& result) {
      receive(client, call, {result.status.code, result.producer}, work.get());
    };
    const auto on_error = [on_result](Errc error) { on_result({{error}}); };
    stream::TransactionRef ref{client.id, call.producer};
    if (call.sent_ms != 0)
      ref.sent_after = stream::Clock::now() - Millis(run_.now_ms() - call.sent_ms);
    const stream::TopicPartition partition{call.target, 0};
    const bool is_group = call.target == targets[0];
    if (call.kind == Kind::init)
      coordinator_->handle(
          stream::InitProducer{client.id, Millis(Reference::timeout_ms), call.producer}, on_result);
    else if (call.kind == Kind::add && is_group)
      coordinator_->handle(stream::AddOffsetsToTransaction{ref, call.target}, on_error);
    else if (call.kind == Kind::add)
      coordinator_->handle(
          stream::AddPartitionsToTransaction{ref, {partition}},
          [on_error](const stream::ItemErrors& result) { on_error(result.error); });
    else if (call.kind == Kind::join && is_group)
      coordinator_->handle(stream::JoinTransaction{ref, {}, call.target}, on_error);
    else if (call.kind == Kind::join)
      coordinator_->handle(stream::JoinTransaction{ref, partition}, on_error);
    else if (call.kind == Kind::end)
      coordinator_->handle(stream::EndTransaction{ref, call.commit}, on_error);
    else if (call.kind == Kind::end_epoch)
      coordinator_->handle(stream::EndTransactionEpoch{ref, call.commit}, on_result);
    else
      coordinator_->handle(stream::FenceTransaction{call.producer, partition}, on_error);
  }

  // Version 1 keeps the epoch, so an end after another request may be for the next transaction.
  static std::shared_ptr<Work> unended_work(const Client& client, const Call& call) {
    const bool has_ended_in_epoch =
        client.reference.is_decided() && client.reference.stored().producer == call.producer;
    if (has_ended_in_epoch && call.kind == Kind::end_epoch) return nullptr;
    const bool is_first = client.calls.size() == 1 || client.calls.rbegin()[1].kind > Kind::fence;
    return is_first && client.work && !client.work->unmarked.empty() ? client.work : nullptr;
  }

  void receive(Client& client, const Call& call, TransactionReply reply, Work* work) {
    run_.note("{} reply {}: {}", client.id, call.number, text_of(reply));
    run_.expect(client.replies.emplace(call.number, reply).second, "a request has one reply");
    if (reply.error != Errc::none) return;
    if (reply.producer.id >= 0) client.issued.push_back(reply.producer);
    const bool ends = call.kind == Kind::end || call.kind == Kind::end_epoch;
    if (!ends || work == nullptr || work->producer != call.producer) return;
    run_.expect(work->is_committed.value_or(call.commit) == call.commit,
                "a producer is told the outcome of its transaction");
    work->is_committed = call.commit;
  }

  void finish_step() {
    const bool has_faults = !is_calm() && run_.one_in(4);
    const bool may_crash = !is_calm() && run_.one_in(8);
    while (run_.ok() && !(table_.is_idle() && id_table_.is_idle() && markers_.empty())) {
      if (has_crashed_ = may_crash && run_.one_in(3); has_crashed_) break;
      if (!id_table_.is_idle())
        end_reservation(has_faults);
      else if (!markers_.empty() && (table_.is_idle() || run_.one_in(2)))
        end_marker(has_faults && run_.one_in(2));
      else
        end_write(has_faults);
    }
    has_crashed_ = has_crashed_ || (!is_calm() && run_.one_in(30));
    if (has_crashed_) crash();
    for (Client& client : clients_) compare_replies(client);
    if (!has_crashed_) compare();
    if (!has_crashed_) write_records(run_.one_of(clients_));
  }

  void crash() {
    run_.note("crash");
    for (const auto& changes : table_.queued()) note_new_id(changes.at(0));
    // A node of a cluster hears that its writes have failed.
    if (table_.has_doubtful_writes() || run_.one_in(2)) return;
    run_.reach("leadership ends during a write", !table_.is_idle());
    table_.depose();
  }

  Client& client_with(const std::string& id) { return clients_[id == clients_[0].id ? 0 : 1]; }

  void note_new_id(const stream::KeyValue& change) {
    Client& client = client_with(change.key);
    const auto record = TransactionRecord::decode(change.value.value_or(""));
    if (!record || record->producer.id == in_table(client).producer.id) return;
    run_.expect(used_ids_.insert(record->producer.id).second, "no producer id is issued twice");
    client.outcomes.new_ids.push_back(record->producer.id);
  }

  void end_write(bool may_fail) {
    const stream::KeyValue& change = table_.next().at(0);
    Client& client = client_with(change.key);
    const auto outcome = table_.draw_outcome(may_fail);
    note_new_id(change);
    client.outcomes.writes.push_back(outcome == ModelStore::Outcome::stored);
    run_.note("{} write: {}", client.id, static_cast<int>(outcome));
    table_.end_next(outcome);
  }

  void end_reservation(bool may_fail) {
    const auto outcome = id_table_.draw_outcome(may_fail || run_.one_in(2));
    ids_left_ = outcome == ModelStore::Outcome::stored;
    if (!ids_left_) caller_->outcomes.new_ids.push_back(-1);
    id_table_.end_next(outcome);
  }

  // A marker that fails may have been written.
  void end_marker(bool fails) {
    std::swap(run_.one_of(markers_), markers_.back());
    const Marker marker = std::move(markers_.back());
    markers_.pop_back();
    Client& client = clients_[in_table(clients_[0]).producer.id == marker.producer.id ? 0 : 1];
    const ExpectedTransaction stored = in_table(client);
    using enum stream::TransactionState;
    run_.expect(stored.producer == marker.producer && stored.targets.contains(marker.target) &&
                    stored.state == (marker.commit ? prepare_commit : prepare_abort),
                "a marker follows the stored decision");
    run_.note("{} marker for {} fails: {}", client.id, marker.target, fails);
    client.outcomes.markers[marker.target].push_back(!fails);
    if (!fails || run_.one_in(2)) apply_marker(marker);
    marker.done({fails ? Errc::request_timed_out : Errc::none});
  }

  void apply_marker(const Marker& marker) {
    for (const auto& work : works_) {
      if (work->producer.id != marker.producer.id || work->unmarked.erase(marker.target) == 0)
        continue;
      run_.expect(work->is_committed.value_or(marker.commit) == marker.commit,
                  "a transaction has one outcome, which its producer was told");
      work->is_committed = marker.commit;
    }
    std::erase_if(works_, [](const auto& work) { return work->unmarked.empty(); });
  }

  bool may_write(const Client& client, ProducerId producer, const std::string& target) {
    return Errc::none == (target == targets[0]
                              ? coordinator_->check_offsets({client.id, producer}, target)
                              : coordinator_->check_write(producer, {target, 0}));
  }

  void write_records(Client& client) {
    for (const std::string& target : targets) {
      if (client.issued.empty() || !may_write(client, client.issued.back(), target)) continue;
      if (!client.work || client.work->is_committed)
        works_.push_back(client.work = std::make_shared<Work>(Work{client.issued.back()}));
      client.work->unmarked.insert(target);
    }
  }

  void compare_replies(Client& client) {
    auto outcomes = std::exchange(client.outcomes, {});
    auto expected = client.reference.serve(std::exchange(client.calls, {}), outcomes);
    for (const auto& [number, reply] : std::exchange(client.replies, {})) {
      if (const auto one = expected.extract(number))
        run_.expect_same(text_of(reply), text_of(one.mapped()), fmt::format("reply {}", number));
      else
        run_.expect(has_crashed_ && reply.error != Errc::none, "a success waits for its write");
    }
    run_.expect(expected.empty(), "each request gets its reply");
    run_.expect(has_crashed_ || !client.reference.has_stopped(), "no write or marker is left out");
    run_.expect(outcomes.writes.empty(), "there is no needless write");
  }

  // The table, and all that the coordinator says to administrators, partitions and groups.
  void compare() {
    std::size_t known = 0;
    std::size_t open = 0;
    for (const Client& client : clients_) {
      const ExpectedTransaction& expected = client.reference.stored();
      const ProducerId producer = expected.producer;
      run_.expect_same(in_table(client).text(), expected.text(), "record of " + client.id);
      const auto found = coordinator_->handle(stream::DescribeTransaction{client.id});
      ExpectedTransaction seen{found.producer, expected.previous, found.state, found.start_time,
                               expected.update_ms};
      for (const auto& partition : found.partitions) seen.targets.insert(partition.topic);
      if (coordinator_->owes_offsets(producer.id, targets[0])) seen.targets.insert(targets[0]);
      run_.expect_same(seen.text(), expected.text(), "description of " + client.id);
      for (const std::string& target : targets) {
        const bool is_included = expected.targets.contains(target);
        const bool is_ongoing = expected.state == stream::TransactionState::ongoing;
        run_.expect(may_write(client, producer, target) == (is_included && is_ongoing),
                    "a producer may write to the targets of its ongoing transaction");
        const Errc owed = coordinator_->handle(stream::OwesMarker{producer.id, {target, 0}});
        run_.expect((owed == Errc::none) == (is_included && target != targets[0]),
                    "the partitions of an open transaction are owed a marker");
      }
      if (const std::size_t count = client.issued.size(); count > 1) {
        const ProducerId earlier = client.issued[run_.pick(count - 1)];
        run_.expect(earlier == producer || !may_write(client, earlier, run_.one_of(targets)),
                    "an earlier epoch may not write");
      }
      if (producer.id >= 0) ++known;
      if (client.reference.is_open()) ++open;
    }
    run_.expect(coordinator_->size() == known && coordinator_->budget().used().count == known &&
                    coordinator_->open_count() == open,
                "the counts of ids and of open transactions are right");
  }

  ModelRun& run_;
  CoordinatorRig rig_;
  ModelStore table_;
  ModelStore id_table_;
  std::optional<stream::ProducerIds> ids_;
  std::optional<stream::TransactionCoordinator> coordinator_;
  std::array<Client, 2> clients_{Client(run_, "x"), Client(run_, "y")};
  Client* caller_ = nullptr;  // of the last request
  std::vector<Marker> markers_;
  std::vector<std::shared_ptr<Work>> works_;  // that lack a marker
  std::set<std::int64_t> used_ids_;
  int step_ = 0;
  bool has_crashed_ = true;
  bool ids_left_ = false;  // in a reserved block
  bool is_fenced_ = true;  // after the last restore
};

TEST_CASE("machines: the transaction coordinator follows its reference", "[machines]") {
  check_model(660,
              {"timeout", "expiry", "failed marker", "failed write returns", "successor aborts",
               "partition aborts", "repeated end", "late request", "joins share a write",
               "retired id is replaced", "failed reservation of ids", "restart with a decision",
               "leadership ends during a write", "restore", "fencing is retried"},
              [](ModelRun& run) { Model(run).run(); });
}

}  // namespace
}  // namespace varve::test::machines::transaction_model
