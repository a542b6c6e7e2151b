// What local and replicated partitions share: settings, snapshots and replies.
#include "stream/partition/partition.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "stream/api/checks.hpp"
#include "stream/base/invariant.hpp"
#include "stream/partition/local_partition.hpp"
#include "stream/partition/partition_compaction.hpp"
#include "stream/partition/partition_space.hpp"
#include "stream/partition/producer_snapshots.hpp"
#include "stream/partition/replicated_partition.hpp"
#include "stream/partition/time_index_file.hpp"
#include "stream/partition/time_range_lookup.hpp"
#include "stream/partition/write_cache.hpp"
#include "stream/topic/topic_rules.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::string_view snapshot_task = "storing the producer snapshot";
constexpr const char* maintenance_remedy =
    "fix the cause before the disk fills or appends fail; the broker keeps trying";

class LogEvents final : public Observer {
 public:
  // `caching` may be null. No request waits for its syncs, so none would see them fail.
  LogEvents(std::function<void(const Offset&)> tell, std::weak_ptr<Partition> caching,
            std::shared_ptr<PartitionFindings> findings)
      : tell_(std::move(tell)), caching_(std::move(caching)), findings_(std::move(findings)) {}
  void on_failed(const Error& error) override {
    if (const auto partition = caching_.lock())
      partition->fail({varve::Errc::failed, error.message()});
  }
  void on_rolled(const SegmentInfo& sealed) override { tell_(sealed.offsets.end); }
  void on_maintenance_failed(std::string_view task, const Error& error) override {
    findings_->fail(task, checks::maintenance_failing, error, maintenance_remedy);
  }
  void on_maintenance_recovered(std::string_view task) override { findings_->recover(task); }

 private:
  const std::function<void(const Offset&)> tell_;
  const std::weak_ptr<Partition> caching_;
  const std::shared_ptr<PartitionFindings> findings_;
};

}  // namespace

std::shared_ptr<Partition> make_partition(Context& context, const PartitionPorts& ports,
                                          TopicPartition id, const Uuid& topic_id,
                                          std::shared_ptr<const TopicSettings> settings) {
  if (!ports.replicate) {
    auto local = std::make_shared<LocalPartition>(context, ports, std::move(id), topic_id,
                                                  std::move(settings));
    local->attach();
    return local;
  }
  auto replica = std::make_shared<ReplicatedPartition>(context, ports, std::move(id), topic_id,
                                                       std::move(settings));
  replica->attach();
  replica->start();
  return replica;
}

Result<void> erase_partition(Volume& volume, const TopicPartition& id, const Uuid& topic_id) {
  const std::string folder = Partition::folder_name(id, topic_id);
  VARVE_TRY(volume.remove(folder));
  VARVE_TRY(remove_cache_mark(volume, folder));
  return remove_producer_snapshot(volume, folder);
}

Partition::Partition(Context& context, const PartitionPorts& ports, TopicPartition id,
                     const Uuid& topic_id, std::shared_ptr<const TopicSettings> settings)
    : context_(context),
      ports_(ports),
      id_(std::move(id)),
      topic_id_(topic_id),
      strand_(context.executor),
      state_(context, id_, folder_name(id_, topic_id), ports.replicate != nullptr),
      space_(std::make_shared<PartitionSpace>(context.disk, *settings)),
      cache_(std::make_shared<WriteCache>(context, state_.folder())),
      findings_(std::make_shared<PartitionFindings>(context.findings, id_)),
      settings_(std::move(settings)) {}

std::string Partition::folder_name(const TopicPartition& id, const Uuid& topic_id) {
  // A file name has at most 255 bytes. The topic's id keeps a shortened name unique.
  return fmt::format("{:.200}-{}.{}", id.topic, id.partition, to_text(topic_id));
}

void Partition::attach() {
  damage().attach(shared_from_this());
  cache_->attach([weak = weak_from_this()] {
    const auto self = weak.lock();
    if (!self) return;
    self->post([&partition = *self] {
      if (!partition.cache_->needs_review()) return;
      partition.post_in_turn([&partition] {
        if (partition.state_.log()) partition.cache_->review(partition.state_.log()->core());
      });
    });
  });
}

void Partition::post_in_turn(Task work) {
  context_.slow_work.take([self = shared_from_this(), work = std::move(work)](Turns::Turn turn) {
    self->post([work, turn = std::move(turn)] { work(); });
  });
}

bool Partition::must_reopen() const {
  return state_.log() && (opened_with_->segment_bytes != settings_->segment_bytes ||
                          opened_with_->segment_age != settings_->segment_age ||
                          opened_with_->write_caching != settings_->write_caching);
}

void Partition::configure(std::shared_ptr<const TopicSettings> settings, Done<Status> done) {
  post([this, next = std::move(settings), done = std::move(done)] {
    settings_ = next;
    space_->configure(*next);
    if (!state_.log()) return done({});
    Status applied = reconfigure(/*reopens=*/false);
    if (!applied.ok() || !must_reopen()) return done(std::move(applied));
    post_in_turn([this, done] { done(must_reopen() ? reconfigure(/*reopens=*/true) : Status()); });
  });
}

void Partition::close(Status reason, Done<Status> done) {
  post([this, reason = std::move(reason), done = std::move(done)] {
    if (std::exchange(closed_, true)) return done({});
    if (reason.code == Errc::broker_not_available) store_snapshot(ports_.replicate != nullptr);
    if (reason.code == Errc::broker_not_available) save_times(/*closing=*/true);
    if (std::exchange(offline_, false)) --context_.counters.partitions_offline;
    if (state_.archive()) state_.archive()->detach();
    const auto closed = shut_down(reason);
    // After the results that closing has posted.
    strand_.post([done, closed] { done(closed ? Status() : to_status(closed.error())); });
  });
}

Options Partition::log_options(std::function<void(const Offset&)> on_rolled) {
  Options options;
  options.observer = std::make_shared<LogEvents>(
      std::move(on_rolled),
      settings_->write_caching ? weak_from_this() : std::weak_ptr<Partition>(), findings_);
  options.epoch = CopyEpoch::next;  // they become leader epochs if the broker joins a cluster
  options.segment_bytes = settings_->segment_bytes;
  options.batch_bytes_max = settings_->segment_bytes - TopicSettings::segment_overhead_bytes;
  options.segment_age = settings_->segment_age;
  options.reserve_bytes = 16u << 10;
  // Eviction measures the directory, and would delete more records while space is freed in steps.
  const bool evicts = context_.options.disk.when_full == WhenFull::delete_oldest;
  options.reuse_segments = evicts ? false : context_.options.reuse_segments;
  options.codecs = compress::all_codecs();
  options.codecs.push_back(batch_codec());
  options.cipher = context_.options.cipher;
  options.logger = context_.options.logger;
  options.environment = context_.options.environment;
  options.install_image = [this](const std::function<Result<void>()>& install) {
    auto installed = state_.install_image(install);
    post([this] {
      // The next replay reports an error.
      if (!state_.log() || !state_.rebuild_transactions()) return;
      store_snapshot();
      state_.wake_watchers();
    });
    return installed;
  };
  return options;
}

Result<std::shared_ptr<PartitionLog>> Partition::open_files(Options options) {
  opened_with_ = settings_;
  findings_->clear();
  const std::optional<FlushLimits>& limits = settings_->write_caching;
  VARVE_TRY(cache_->before_open(limits));
  // The other half is for what arrives during the sync.
  if (limits) options.sync = {limits->bytes - limits->bytes / 2, limits->delay - limits->delay / 2};
  auto log =
      PartitionLog::open(context_, folder(), std::move(options), space_, cache_->is_enabled());
  if (log.has_value() && *log) {
    if (auto marked = cache_->after_open((*log)->core()); !marked) log = marked.error();
  }
  if (!log.has_value()) cache_->after_failed_open(log.error());
  state_.set_caching(cache_->is_enabled());
  return log;
}

Result<void> Partition::close_files(PartitionLog& log) {
  auto closed = log.core().close();
  pin_.reset();  // not earlier, because retention runs until the log has closed
  cache_->after_close(closed);
  findings_->clear();
  return closed;
}

// New limits wait for the log to be reopened, and the old ones must not be used meanwhile.
bool Partition::admits_to_cache(std::int64_t end, std::uint64_t bytes) const {
  return settings_->write_caching == opened_with_->write_caching &&
         cache_->admit(state_.log()->core(), end, bytes);
}

// One synced copy is enough, because the most complete one leads after a power loss.
Result<void> Partition::sync_cached(const PartitionView& now, std::int64_t end) const {
  if (!cache_->has_cached() || !now.log || now.log->core().durable_offset() >= as_offset(end))
    return {};
  VARVE_TRY(now.log->core().sync());
  // Followers can commit an entry before their leader has written it.
  if (now.log->core().durable_offset() >= as_offset(end)) return {};
  return Error(Errc::leader_not_available,
               "the leader has not synced these records yet; try again");
}

bool Partition::has_lost_cache() const { return cache_->is_lost(); }

void Partition::log_cache_loss(std::int64_t end) const {
  ++context_.counters.write_cache_losses;
  context_.log(
      LogLevel::error, "write_cache_lost",
      {{"topic", id_.topic}, {"partition", std::int64_t{id_.partition}}, {"end_offset", end}});
}

Result<void> Partition::apply_policies() {
  if (!state_.log()) return {};
  Log& log = state_.log()->core();
  state_.log()->times().fit_segments(settings_->segment_bytes);
  // A stored topic of a cluster may be tiered by a default, without the setting.
  const bool was_tiered = ports_.replicate && ports_.tiering && !settings_->compaction &&
                          ports_.tiering->was_tiered(log);
  const bool tiered = settings_->tiered || was_tiered;
  if (tiered) VARVE_TRY(configure_archive());
  std::optional<Compaction> compaction = tiered ? std::nullopt : settings_->compaction;
  // The log is closed before the partition is destroyed.
  if (compaction)
    compaction = partition_compaction(*compaction, settings_->rules.levels, context_, state_);
  VARVE_TRY(apply_retention());
  space_->fit_segments(log);
  return log.set_compaction(compaction);
}

// Readers must know the archive before local retention deletes anything.
Result<void> Partition::configure_archive() {
  Log& log = state_.log()->core();
  if (state_.archive()) return state_.archive()->configure(log);
  VARVE_TRY_ASSIGN(auto archive, ports_.tiering->attach(weak_from_this(), state_.folder()));
  VARVE_TRY(archive->configure(log));
  state_.set_archive(std::move(archive));
  return {};
}

std::optional<StoredBatch> Partition::accept(const ProduceRequest& request,
                                             ProduceResult& result) const {
  if (result.status = check_not_internal(id_.topic); !result.status.ok()) return std::nullopt;
  if (settings_->write_quorum > settings_->replicas) {
    result.status = {
        Errc::not_enough_replicas,
        fmt::format("the write quorum of {} exceeds the topic's number of replicas; {}",
                    settings_->write_quorum, quorum_remedy(settings_->replicas))};
    return std::nullopt;
  }
  BatchRules rules = settings_->rules;
  rules.allow_zstd = request.allow_zstd;
  rules.is_resent = request.purpose == Purpose::resend;
  if (request.purpose != Purpose::records) {
    // A dead-letter topic keeps a limit that was lowered for it.
    const bool is_lowered =
        std::cmp_less(rules.bytes_max, number_setting("max.message.bytes", {}, context_.options));
    if (rules.is_resent || !is_lowered) rules.bytes_max = settings_->batch_bytes_limit();
    rules.uncompressed_bytes_max = rules.record_bytes_max = records_bytes_limit;
  }
  auto batch = accept_batch(request.batch, rules, context_.now_ms(), result.record_errors);
  if (batch) return *std::move(batch);
  result.status = to_status(batch.error());
  return std::nullopt;
}

Status Partition::admit(std::size_t size, Purpose purpose, std::size_t ahead) const {
  const DiskBudget& disk = *context_.disk;
  const auto own = static_cast<std::int64_t>(size);
  const auto others = static_cast<std::int64_t>(ahead);
  const bool is_new = purpose == Purpose::records;
  const bool fits =
      is_new ? disk.admits(others + own) : disk.admits_to_reserve(own, purpose, others);
  std::string held = is_new ? space_->hold_refusal(others) : std::string();
  if (ports_.review_holds && (!held.empty() || (fits && space_->count_admitted(own))))
    ports_.review_holds();
  if (fits && held.empty()) return {};
  ++context_.counters.disk_refusals;
  if (fits) return {Errc::storage_error, std::move(held)};
  ++context_.counters.storage_errors;
  if (is_new) return {Errc::storage_error, disk.shortage()};
  return {
      Errc::storage_error,
      "the disk is full, and jobs have used their part of disk.reserve_bytes; run "
      "'varve queue resend' and the queue's workers in turns; if its topics keep finished jobs, "
      "set delete.finished.jobs=true for them, or free other disk space"};
}

ProduceResult Partition::produced(const BatchHeader& header,
                                  std::optional<std::int64_t> duplicate_of) {
  if (duplicate_of) {
    ++context_.counters.batches_duplicate;
  } else if (!header.control()) {
    const auto count = static_cast<std::uint64_t>(header.count);
    records_in_ += count;
    bytes_in_ += header.size;
    context_.counters.records_in += count;
    context_.counters.bytes_in += header.size;
    ++context_.counters.batches_in;
  }
  ProduceResult result{{}, duplicate_of.value_or(header.base_offset)};
  std::int64_t start = state_.log() ? state_.log()->start_offset() : 0;
  if (state_.archive()) start = std::min(start, state_.archive()->start_offset());
  result.log_start_offset = std::max(start, state_.deleted_below());
  if (header.log_append_time()) result.log_append_time = header.max_timestamp;
  return result;
}

void Partition::handle(const DeleteRecords& request, Done<OffsetResult> done) {
  settle([this, self = shared_from_this(), offset = request.offset,
          done = std::move(done)](const Status& settled) {
    if (!settled.ok()) return done({settled});
    post([this, offset, done] {
      const PartitionView now = view();
      if (!now.status.ok()) return done({now.status});
      if (!settings_->deletes)
        return done({{Errc::policy_violation, "the topic's cleanup.policy lacks 'delete'"}});
      const std::int64_t wanted = offset == -1 ? now.high_watermark : offset;
      if (wanted >= 0 && wanted <= now.high_watermark) {
        if (auto synced = sync_cached(now, wanted); !synced)
          return done({to_status(synced.error())});
        requested_start_ = std::max(requested_start_.load(), wanted);
        return delete_below(wanted, now.start, done);
      }
      done({{Errc::offset_out_of_range,
             fmt::format("offset {} is outside [0, {}]", offset, now.high_watermark)}});
    });
  });
}

bool Partition::is_evictable() const { return space_->is_evictable(); }

Result<void> Partition::delete_through(const SegmentInfo& last) {
  if (state_.snapshot_offset() < as_number(last.offsets.end)) store_snapshot();
  if (!state_.log()) return varve::Errc::closed;
  Log& log = state_.log()->core();
  if (!last.sealed) VARVE_TRY(log.roll());
  VARVE_TRY(log.truncate_prefix(last.offsets.end));
  state_.wake_watchers();
  return {};
}

void Partition::evict(const SegmentInfo& last, std::uint64_t size, Done<Status> done) {
  const auto run = [this, size, last, end = as_number(last.offsets.end)]() -> Status {
    const PartitionView now = replica_view();
    if (!now.log || !is_evictable() || permitted(Deletion::eviction, holds(), end) < end)
      return {Errc::policy_violation, "the partition has changed"};
    if (const auto cut = delete_through(last); !cut) return to_status(cut.error());
    const std::int64_t begin = std::max(now.start, evicted_below_.exchange(end));
    context_.counters.disk_deleted_bytes += size;
    context_.log(LogLevel::warn, "disk_records_deleted",
                 {{"topic", id_.topic},
                  {"partition", std::int64_t{id_.partition}},
                  {"begin_offset", std::min(begin, end)},
                  {"end_offset", end},
                  {"bytes", static_cast<std::int64_t>(size)}});
    return {};
  };
  post([run, done = std::move(done)] {
    Status status{Errc::storage_error};
    (void)detail::guarded([&] { status = run(); });
    done(std::move(status));
  });
}

void Partition::store_snapshot(bool warn) {
  if (!state_.log() || state_.snapshot_offset() == state_.end())
    return findings_->recover(snapshot_task);
  if (auto checked = state_.check(); !checked) {
    if (!ports_.replicate) return go_offline(checked.error());
    // A replica is in the middle of a turn, which still uses the log.
    return post([this, error = checked.error()] { go_offline(error); });
  }
  const auto stored = state_.store_snapshot();
  // A full disk has a finding of its own.
  if (stored || stored.error() == varve::Errc::no_space)
    findings_->recover(snapshot_task);
  else
    findings_->fail(snapshot_task, checks::maintenance_failing, stored.error(), maintenance_remedy);
  if (!stored && warn) {
    context_.log(LogLevel::warn, "producer_snapshot_failed",
                 {{"folder", state_.folder()}, {"error", stored.error().message()}});
  }
  save_times(/*closing=*/false);
}

// After a failure, a later time range reads the records again.
void Partition::save_times(bool closing) {
  if (!state_.log()) return;
  const PartitionLog& log = *state_.log();
  log.times().drop_below(log.start_offset());
  if (log.times().needs_saving(closing)) (void)save_time_index(*context_.volume, folder(), log);
}

std::int32_t Partition::coordinator_epoch(std::int64_t producer_id) const {
  const auto producer =
      state_.read_producers([&](const ProducerState& all) { return all.describe(producer_id); });
  return producer ? producer->coordinator_epoch : 0;
}

void Partition::mark_offline(const Status& status) {
  if (std::exchange(offline_, true)) return;
  ++context_.counters.partitions_offline;
  context_.log(LogLevel::error, "partition_offline",
               {{"topic", id_.topic},
                {"partition", std::int64_t{id_.partition}},
                {"error", status.message}});
}

void Partition::mark_online() {
  if (!std::exchange(offline_, false)) return;
  --context_.counters.partitions_offline;
  context_.log(LogLevel::info, "partition_online",
               {{"topic", id_.topic}, {"partition", std::int64_t{id_.partition}}});
}

void Partition::log_orphan(std::int64_t first_offset) const {
  context_.log(LogLevel::warn, "orphan_transaction_aborted",
               {{"topic", id_.topic},
                {"partition", std::int64_t{id_.partition}},
                {"first_offset", first_offset}});
}

void Partition::expire_producers() {
  post([this] {
    if (!state_.log()) return;
    const std::int64_t idle_since =
        context_.expiry_ms() - context_.deletion.producer_expiration().count();
    if (state_.aborts_await_snapshot() || findings_->is_failing(snapshot_task))
      store_snapshot(/*warn=*/false);
    state_.expire_producers(idle_since);
    if (!settings_->compaction || state_.snapshot_offset() == state_.end()) return;
    // Compaction waits for a snapshot. After an image or a failure, an idle log would store none.
    const auto waits = [&](const SegmentInfo& one) {
      return one.sealed && as_number(one.offsets.end) > state_.snapshot_offset();
    };
    if (std::ranges::any_of(state_.log()->core().segments(), waits)) store_snapshot(/*warn=*/false);
  });
}

bool Partition::ensure(bool holds, std::string_view rule) {
  if (const auto checked = check_invariant(context_, state_.folder(), holds, rule); !checked)
    fail(checked.error());
  return holds;
}

void Partition::fail(Error error) {
  post([this, cause = std::move(error)] { go_offline(cause); });
}

void Partition::with_view(std::function<void(const PartitionView&)> use) {
  settle([self = shared_from_this(), use = std::move(use)](const Status& status) {
    self->context_.executor.post(
        [self, use, status] { use(status.ok() ? self->view() : PartitionView{status}); });
  });
}

void Partition::handle(ListOffset request, Done<OffsetResult> done) {
  with_view([this, request = std::move(request), done = std::move(done)](const PartitionView& now) {
    if (request.leader_epoch == ListOffset::any_epoch_synced) {
      if (auto synced = sync_cached(now, now.high_watermark); !synced)
        return done({to_status(synced.error())});
    }
    if (!searches_archive(now, request)) return done(find_offset(now, request));
    if (auto found = now.archive->find_locally(now, request)) return done(*std::move(found));
    now.archive->post([now, request, done] { done(find_offset(now, request)); });
  });
}

void Partition::handle(FindTimeRange request, Done<TimeRangePart> done) {
  with_view([this, request = std::move(request), done = std::move(done)](const PartitionView& now) {
    if (now.log) load_time_index(*context_.volume, folder(), *now.log);
    auto part = find_time_range(now, request, /*may_wait=*/false);
    if (now.log && now.log->times().needs_saving(/*closing=*/false)) {
      post([this] {
        if (!closed_) save_times(/*closing=*/false);
      });
    }
    if (part) return done(*std::move(part));
    now.archive->post(
        [now, request, done] { done(*find_time_range(now, request, /*may_wait=*/true)); });
  });
}

void Partition::handle(EndOfEpoch request, Done<OffsetResult> done) {
  with_view([request = std::move(request), done = std::move(done)](const PartitionView& now) {
    Status status = now.check(request.current_epoch);
    done(status.ok() ? find_epoch_end(now, request.epoch) : OffsetResult{std::move(status)});
  });
}

std::vector<AbortedTransaction> Partition::aborted(std::int64_t begin, std::int64_t end) const {
  return state_.read_producers([&](const ProducerState& all) { return all.aborted(begin, end); });
}

PartitionDescription Partition::describe(bool with_producers) const {
  const PartitionView now = replica_view();
  PartitionDescription description{id_, now.status};
  description.folder = state_.folder();
  description.records_in = records_in_;
  description.bytes_in = bytes_in_;
  description.bytes_out = bytes_out_;
  description.size_bytes = now.log ? now.log->core().metrics().bytes : 0;
  description.archived_bytes = now.archive ? now.archive->size_bytes() : 0;
  description.damage = damage().ranges();
  description.is_follower = now.log && now.status.code == Errc::not_leader_or_follower;
  if (with_producers && (now.status.ok() || description.is_follower))
    description.producers = state_.read_producers([](const auto& all) { return all.describe(); });
  if (!now.status.ok()) return description;
  description.status.message = describe_damage(description.damage);
  description.log_start_offset = now.start;
  description.high_watermark = now.high_watermark;
  description.last_stable_offset = now.stable;
  return description;
}

}  // namespace varve::inline v0::stream
