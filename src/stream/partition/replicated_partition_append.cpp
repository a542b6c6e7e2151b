// The leader's write path.
#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/base/disk_budget.hpp"
#include "stream/partition/replicated_partition.hpp"
#include "stream/partition/transaction_checks.hpp"
#include "stream/partition/write_cache.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr Millis submit_retry{10};
constexpr Millis rewind_retry{500};
constexpr Millis orphan_interval_max{10'000};

// For an error after which nothing was appended.
Status submit_refusal(const Error& error) {
  if (error == varve::Errc::batch_too_large) return {Errc::message_too_large, error.context()};
  if (error == varve::Errc::not_leader || error == varve::Errc::closed)
    return {Errc::not_leader_or_follower, error.message()};
  return to_status(error);
}

Status quorum_missing(std::uint32_t quorum) {
  return {Errc::not_enough_replicas,
          fmt::format("fewer than {} replicas are storing records; wait until new ones have caught "
                      "up, restore or replace the others, or lower write.quorum and "
                      "min.insync.replicas",
                      quorum)};
}

}  // namespace

// A leader that is still taking over queues requests.
Status ReplicatedPartition::check_leadership(std::int32_t leader_epoch) const {
  if (!state().leads()) return state().status();
  const auto epoch = static_cast<std::int32_t>(state().replication().epoch.value);
  if (leader_epoch < 0 || leader_epoch == epoch) return {};
  return {Errc::not_leader_or_follower, "the leader has changed since the request was sent"};
}

void ReplicatedPartition::produce(ProduceRequest request, Done<ProduceResult> done) {
  post(shared(), [request = std::move(request), done = std::move(done)](Self& self) mutable {
    ProduceResult refused{self.check_leadership(request.leader_epoch)};
    std::optional<StoredBatch> batch;
    if (refused.status.ok() && !detail::guarded([&] { batch = self.accept(request, refused); }))
      refused = {{Errc::storage_error, "out of memory"}};
    request.owner.reset();
    if (batch)
      return self.enqueue({.batch = *std::move(batch),
                           .done = std::move(done),
                           .sent_after = request.sent_after,
                           .transactional_id = std::move(request.transactional_id),
                           .purpose = request.purpose});
    ++self.context().counters.batches_refused;
    done(std::move(refused));
  });
}

void ReplicatedPartition::write_marker(const MarkerRequest& request, Done<Status> done) {
  post(shared(), [request, done = std::move(done)](Self& self) {
    if (Status status = self.check_leadership(request.leader_epoch); !status.ok())
      return done(std::move(status));
    const Marker marker{request.commit, request.coordinator_epoch};
    // With a newer producer epoch in the log the transaction has ended, and no retry would help.
    const auto reply = [done](ProduceResult result) {
      done(result.status.code == Errc::invalid_producer_epoch ? Status()
                                                              : std::move(result.status));
    };
    QueuedAppend queued{make_stored_marker(request.producer, marker.commit, self.context().now_ms(),
                                           marker.coordinator_epoch),
                        reply, marker};
    self.enqueue(std::move(queued));
  });
}

void ReplicatedPartition::enqueue(QueuedAppend request) {
  if (writes_ == Writes::refused) return refuse(request, quorum_missing(settings().write_quorum));
  queue_.add(std::move(request));
  // Behind the requests that are already on the strand, so that they go along.
  if (round_running_ || std::exchange(submit_posted_, true)) return;
  post(shared(), [](Self& self) {
    self.submit_posted_ = false;
    self.submit_next();
  });
}

void ReplicatedPartition::refuse(QueuedAppend& request, Status status) {
  if (!request.marker) ++context().counters.batches_refused;
  request.done({std::move(status)});
}

void ReplicatedPartition::refuse_all(const Status& status) {
  for (QueuedAppend& request : queue_.take_all()) refuse(request, status);
}

// A batch that too few replicas can store would block the markers behind it.
Status ReplicatedPartition::admit_on_quorum(const QueuedAppend& request, std::size_t ahead) const {
  const DiskBudget& disk = *context().disk;
  Status own = admit(request.batch.header.size, request.purpose, ahead);
  // A full follower still has its reserve for the batches that finish jobs.
  if (!own.ok() || !disk.has_full_nodes() || request.purpose != Purpose::records) return own;
  std::uint32_t usable = 0;
  int voter_margin = 0;
  std::string full;
  for (const Replication::Member& member : state().replication().members) {
    const bool is_full = disk.is_node_full(member.address);
    if (is_full) full = member.address;
    const bool stores = !is_full && member.in_sync;
    if (stores) ++usable;
    if (member.votes) voter_margin += stores ? 1 : -1;
  }
  if (full.empty() || (voter_margin > 0 && usable >= settings().write_quorum)) return {};
  ++context().counters.disk_refusals;
  return {
      Errc::storage_error,
      fmt::format("too few replicas have disk space; free some on {}, or raise its disk.bytes_max",
                  full)};
}

void ReplicatedPartition::submit_next() {
  if (!state().status().ok() || round_running_) return;
  if (writes_ != Writes::open) return await_whole_log();
  if (state().end() < state().deleted_below()) return check_start_offset();
  if (ports().rewind_offsets && rewound_in_ != opening_) return rewind_offsets();
  if (has_unreported_loss()) return rewind_offsets();
  if (queue_.empty()) return;
  std::vector<Confirmation> ask;
  const auto admit = [this](ProducerId producer) { return state().admit_producer(producer); };
  auto round = std::make_shared<AppendRound>(
      queue_.take(state().producers(), state().end(), state().leader_epoch(), ask, admit,
                  std::bind_front(&Self::admit_on_quorum, this)));
  for (const Confirmation& one : ask) {
    auto resume = while_open<Errc>([one](Self& self, const Errc& result) {
      self.queue_.confirm(one, result);
      self.submit_next();
    });
    if (one.transactional_id.empty())
      ports().confirm_transaction(one.producer, id(), std::move(resume));
    else
      ports().join_transaction({{one.transactional_id, one.producer}, id()}, std::move(resume));
  }
  if (!round->requests.empty()) start_round(round);
}

// New records below the start offset would be deleted at once. The barrier rules out that a later
// leader has set it.
void ReplicatedPartition::check_start_offset() {
  if (std::exchange(checking_start_, true)) return;
  settle([owner = shared(), start = state().deleted_below()](const Status& leads) {
    post(owner, [leads, start](Self& self) {
      self.checking_start_ = false;
      if (!leads.ok() || !self.state().status().ok() || self.state().end() >= start)
        return self.submit_next();
      self.go_offline(
          {varve::Errc::corrupt,
           fmt::format("the log is an old copy: it ends at offset {}, but the partition "
                       "starts at {}; run 'varve partition recover'",
                       self.state().end(), start)});
    });
  });
}

bool ReplicatedPartition::has_unreported_loss() const {
  const std::uint64_t epoch = state().replication().epoch.value;
  return cache()->recovery_epoch == epoch && cache()->reported_epoch != epoch;
}

// A member that does not vote could be left with the only copy, and could not be elected.
bool ReplicatedPartition::may_cache(const AppendRound& round) const {
  if (!cache()->is_enabled()) return false;
  std::int64_t end = state().end();
  std::uint64_t bytes = 0;
  for (const QueuedAppend& one : round.requests) {
    if (one.marker || one.batch.header.transactional()) return false;
    if (!one.is_appended()) continue;
    end += one.batch.header.count;
    bytes += one.batch.header.size;
  }
  return std::ranges::all_of(state().replication().members, &Replication::Member::votes) &&
         admits_to_cache(end, bytes);
}

// Once new records reach a group's offset, nothing shows that it is from records that were lost. A
// sole voter cannot tell whether its log is whole, and the port knows of forced recoveries.
void ReplicatedPartition::rewind_offsets() {
  if (std::exchange(rewinding_, true)) return;
  using Loss = RewindOffsets::Loss;
  const bool alone =
      std::ranges::count(state().replication().members, true, &Replication::Member::votes) == 1;
  const Loss loss = has_unreported_loss() ? Loss::certain : alone ? Loss::possible : Loss::none;
  const auto resume = [opening = opening_, loss, end = state().end(),
                       epoch = state().replication().epoch](Self& self, const Status& status) {
    if (status.ok() && loss == Loss::certain) {
      self.log_cache_loss(end);
      self.cache()->reported_epoch = epoch.value;
    }
    if (status.ok()) {
      self.rewound_in_ = opening;
    } else {
      self.refuse_all(
          {Errc::not_enough_replicas,
           fmt::format("the offsets of groups could not be checked: {}", to_text(status.code))});
      self.queue_.expect_retries();
    }
    self.rewinding_ = false;
    status.ok() ? self.submit_next() : self.post_after(rewind_retry, &Self::submit_next);
  };
  ports().rewind_offsets({id(), topic_id(), state().end(), loss}, [weak = std::weak_ptr(shared()),
                                                                   resume](const Status& status) {
    post(weak.lock(), [resume, status](Self& self) { resume(self, status); });
  });
}

// Duplicates wait for the write quorum like their originals. Refusals wait too, because those of a
// deposed leader could be wrong, and clients do not retry them.
void ReplicatedPartition::start_round(const std::shared_ptr<AppendRound>& round) {
  std::vector<EncodedBatch> batches;
  bool has_duplicates = false;
  for (const QueuedAppend& request : round->requests) {
    if (request.is_appended()) batches.push_back(request.batch.encoded());
    has_duplicates = has_duplicates || request.verdict.duplicate_of;
  }
  // The other members lead partitions too, and send this node about as much.
  std::int64_t promised = 0;
  for (const EncodedBatch& batch : batches) promised += std::ssize(batch.bytes);
  promised *= std::ssize(state().replication().members);
  context().disk->promise(promised);
  const auto finish = [owner = shared(), round, promised](const auto& result) {
    owner->context().disk->promise(-promised);
    post(owner, [round, outcome = result ? Result<void>() : result.error()](Self& self) {
      self.round_running_ = false;
      outcome ? self.complete_round(*round) : self.fail_round(*round, outcome.error());
      self.submit_next();
    });
  };
  const Offset end = as_offset(state().end());
  round_running_ = true;
  Result<void> started = Error(std::make_error_code(std::errc::not_enough_memory));
  (void)detail::guarded([&] {
    if (!batches.empty()) {
      cache()->caches_round = may_cache(*round);
      started = state().log()->core().submit(batches, end, Ack::quorum, finish);
      return;
    }
    has_duplicates ? replicator_->await_write_quorum(end, finish)
                   : replicator_->submit_barrier(finish);
    started = {};
  });
  if (!started) finish(started);
}

Result<void> ReplicatedPartition::apply_round(const AppendRound& round) {
  for (const QueuedAppend& one : round.requests)
    if (one.is_appended()) VARVE_TRY(state().apply(one.batch, one.marker, one.sent_after));
  return {};
}

void ReplicatedPartition::complete_round(AppendRound& round) {
  if (!state().status().ok() || state().end() != round.base_offset) {
    catch_up();  // this replica was deposed meanwhile, and replays the batches from the log
  } else if (auto applied = apply_round(round); !applied) {
    go_offline(applied.error());  // the batches are committed all the same
  }
  ++context().counters.flushes;
  for (QueuedAppend& request : round.requests) {
    if (request.verdict.status.ok())
      request.done(produced(request.batch.header, request.verdict.duplicate_of));
    else
      refuse(request, request.verdict.status);
  }
  after_apply();
}

void ReplicatedPartition::fail_round(AppendRound& round, const Error& error) {
  const bool unknown = error == varve::Errc::indeterminate;
  const bool conflict = error.code() == std::errc::resource_unavailable_try_again;
  if (state().status().ok()) writes_ = unknown ? Writes::refused : Writes::held;
  queue_.expect_retries();
  if (conflict && state().leads()) return queue_.put_back(std::move(round));
  if (error == varve::Errc::no_space) ++context().counters.storage_errors;
  const Status refusal = unknown || conflict ? Status{Errc::not_leader_or_follower, error.message()}
                                             : submit_refusal(error);
  for (QueuedAppend& request : round.requests) {
    const bool may_be_stored = unknown && request.verdict.status.ok();
    refuse(request, may_be_stored ? Status{Errc::request_timed_out, error.message()} : refusal);
  }
  if (writes_ == Writes::refused) refuse_all(quorum_missing(settings().write_quorum));
  catch_up();
}

// After an error the log may end in batches that are not applied. Until the write quorum has them,
// more batches would only add copies of what clients retry.
void ReplicatedPartition::await_whole_log() {
  if (std::exchange(awaiting_log_, true)) return;
  const auto resume = [leadership = leadership_](Self& self, const Result<Offset>& result) {
    self.awaiting_log_ = false;
    if (self.leadership_ != leadership) return self.submit_next();
    self.catch_up();
    if (self.leadership_ != leadership) return;
    if (result) {
      if (self.state().end() >= as_number(*result)) self.writes_ = Writes::open;
    } else {
      self.writes_ = Writes::refused;
      self.refuse_all(quorum_missing(self.settings().write_quorum));
    }
    self.queue_.expect_retries();
    self.submit_next();
  };
  replicator_->await_write_quorum(
      state().log()->core().end_offset(), [owner = shared(), resume](const Result<Offset>& result) {
        owner->post_after(submit_retry, [resume, result](Self& self) { resume(self, result); });
      });
}

void ReplicatedPartition::watch_transactions() {
  if (!state().status().ok() || state().producers().stable_offset(state().end()) == state().end() ||
      std::exchange(watching_transactions_, true))
    return;
  orphans_below_ = state().end();
  post_after(std::min(context().options.expiration_interval, orphan_interval_max), [](Self& self) {
    self.watching_transactions_ = false;
    if (self.state().status().ok()) self.check_orphans();
    self.watch_transactions();
  });
}

// A transaction that no coordinator knows would block read-committed consumers forever. That takes
// a confirmation by a deposed coordinator, or a forced recovery of the coordinator's log.
void ReplicatedPartition::check_orphans() {
  for (const ProducerDescription& open : state().producers().open_transactions()) {
    if (open.transaction_first_offset >= orphans_below_) break;
    const auto abort = [open](Self& self, const Result<bool>& owed) {
      if (owed.has_value() && !*owed) self.abort_orphan(open, [](Errc) {});
    };
    ports().confirm_marker_owed(open.producer.id, id(), while_open<Result<bool>>(abort));
  }
}

// `done` runs on the strand.
void ReplicatedPartition::abort_orphan(const ProducerDescription& open, Done<Errc> done) {
  if (!state().status().ok()) return done(state().status().code);
  const auto finish = [this, open, done = std::move(done)](const ProduceResult& result) {
    if (result.status.ok()) log_orphan(open.transaction_first_offset);
    done(result.status.code);
  };
  enqueue({make_stored_marker(open.producer, false, context().now_ms(), open.coordinator_epoch),
           finish, Marker{false, open.coordinator_epoch}, open});
}

void ReplicatedPartition::handle(const AbortTransaction& request, Done<Status> done) {
  settle([owner = shared(), request, done = std::move(done)](const Status& settled) {
    if (!settled.ok()) return done(settled);
    post(owner, [request, done](Self& self) { self.abort_open(request, done); });
  });
}

void ReplicatedPartition::abort_open(const AbortTransaction& request, const Done<Status>& done) {
  if (!state().status().ok()) return done(state().status());
  const auto found = find_abortable(state().producers(), request);
  if (!found.has_value()) return done(to_status(found.error()));
  if (!*found) return done({});
  const ProducerDescription open = **found;
  const auto reply = [this, open, done](Errc error) {
    done(abort_status(state().producers(), open, error));
  };
  ports().fence_transaction({open.producer, id()}, [owner = shared(), open, reply](Errc fenced) {
    post(owner, [open, reply, fenced](Self& self) {
      fenced == Errc::invalid_txn_state ? self.abort_orphan(open, reply) : reply(fenced);
    });
  });
}

}  // namespace varve::inline v0::stream
