// Log::Impl: the parts of a plain log, and what it asks of the features that attach to it.
#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "append/appender.hpp"
#include "append/write_out.hpp"
#include "maintenance/maintenance.hpp"
#include "maintenance/value_file.hpp"
#include "read/follower.hpp"
#include "runtime/background_thread.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/process.hpp"
#include "varve/detail/base/runner.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/base/waiting_open.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/segment/segment_meta.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/log.hpp"

namespace varve::inline v0 {
namespace detail {

class OpenWait;

// The feature in Slot::async.
class AppendQueue : public Feature {
 public:
  // Appends the queued records, or passes them to the replicator.
  virtual void write() noexcept {}
  virtual bool handles_here() const noexcept { return false; }  // in one of their handlers
};

// The feature in Slot::replica: the calls that a replicated log leaves to its Replicator.
class AppendRoute : public Feature {
 public:
  // Once the parts of the log exist, and before its tasks start.
  virtual Result<ReplicaLog*> open() = 0;

  virtual Result<OffsetRange> append(const MeasuredBatch& batch, const AppendOptions& options) = 0;
  // These two do not wait. If they succeed, `done` is called exactly once.
  virtual Result<void> propose(std::span<const Record> records, const AppendOptions& options,
                               SubmitHandler done) = 0;
  virtual Result<void> submit(std::span<const FrameBody> frames, Offset expected_end,
                              SubmitHandler done) = 0;
  // Waits for earlier calls of those two, unless the records below `needed` are visible.
  virtual Result<void> await(Offset needed, Visible visible, const Deadline& deadline) = 0;

  virtual Result<void> truncate_prefix(Offset new_start) = 0;
  virtual Result<OpenedPosition> open_position(std::string_view name,
                                               const NamedReaderOptions& options) = 0;
  virtual PinList positions() const = 0;
};

}  // namespace detail

struct Log::Impl {
  std::shared_ptr<detail::LogCore> core{};
  RecoveryReport report{};
  std::unique_ptr<StorageLock> lock{};

  // Open for writing.
  std::optional<detail::VersionSet> versions{};
  std::optional<detail::BatchEncoder> encoder{};
  std::unique_ptr<detail::Appender> appender{};
  std::unique_ptr<detail::LogEditor> editor{};
  std::unique_ptr<detail::Maintenance> maintenance{};
  std::optional<detail::WriteOut> write_out{};
  std::atomic<std::size_t> queued{0};  // calls of append_async without a result
  detail::Features features{};
  detail::AppendRoute* replica = nullptr;  // among them; null: the log is on its own
  // Held by submit() and by changes of the policies, which start tasks. Closing takes it
  // once after it has set `closed`. Taken before the appender's lock.
  std::mutex control{};

  // Held during the file's I/O. Closing takes it once after it has set `closed`.
  std::mutex values_mutex{};
  std::optional<detail::ValueFile> values{};  // from its first use on
  std::optional<ValueMap> unpacked_values{};  // of that file, once they were needed

  // Where checkpoint_due() has last found the checkpoint's offset in a sealed segment.
  struct ReplayStart {
    std::mutex mutex;
    std::uint64_t segment_id = 0;
    Offset offset{};
    std::uint64_t position = 0;
  };
  ReplayStart replay_start;

  // Open for reading only.
  std::shared_ptr<detail::Follower> follower{};
  std::optional<Damage> journal_damage{};

  // The log's end when an append was refused for want of room last: the host hears of it once.
  std::atomic<std::uint64_t> full_at{~std::uint64_t{0}};

  std::uint32_t process = detail::process_generation();

  Impl() { detail::watch_forks(); }
  Impl(const Impl&) = delete;
  Impl& operator=(const Impl&) = delete;
  ~Impl() {  // in the process that opened it; see Log::~Log()
    write_out.reset();
    if (core) core->outlived.store(true);
    if (core) core->tasks.end();
    if (core) core->segments.close();
  }

  std::mutex closing;                         // several threads may close it
  std::optional<Result<void>> closed_with{};  // once all that closing does was done
  // A callback closed it, and the work that called it is not over.
  bool closed_within = false;

  // Keeps this alive when a callback destroys the Log. Work that runs callbacks locks `in_use`.
  struct Remains {
    ~Remains() { detail::dispose(impl); }
    std::unique_ptr<Impl> impl{};
  };
  std::shared_ptr<Remains> remains = detail::new_shared<Remains>();
  const std::weak_ptr<Remains> in_use{remains};

  // Whether close() is under way and this is a callback that it waits for, which called exit().
  detail::Runner closer{};
  bool closes_here() const noexcept {
    return closer.runs_here() || (closer.runs() && detail::BackgroundThread::calls_this());
  }

  // Whether the calling thread is at work for the log, and called the host back.
  bool in_callback() const noexcept { return core->tasks.runs_here() || features.runs_here(); }

  // Whether this is the process that opened the log.
  bool here() const noexcept { return process == detail::process_generation(); }

  Result<void> check_open() const {
    if (!here()) return detail::inherited_error();
    if (core->closed.load(std::memory_order_relaxed)) return Errc::closed;
    return {};
  }
  Result<void> check_writable() const {
    VARVE_TRY(check_open());
    return appender ? Result<void>() : Errc::read_only;
  }

  // Null until the first asynchronous call.
  detail::AppendQueue* queue() const noexcept {
    return static_cast<detail::AppendQueue*>(features.find(detail::Slot::async));
  }

  static constexpr Offset all_records{~std::uint64_t{0}};

  // These three make a call act after the appends that the log has accepted. This one writes the
  // queued appends, or passes them to the replicator.
  void write_queued() noexcept {
    if (queued.load(std::memory_order_acquire) != 0 && here()) [[unlikely]]
      queue()->write();
  }
  // For calls that only look. A replica shows how far replication has got, and does not wait.
  void show_queued() noexcept {
    if (!replica) write_queued();
  }
  // Also waits for the replicator, unless the records below `needed` are visible already.
  Result<void> await_queued(Offset needed = all_records, Visible visible = Visible::appended,
                            const detail::Deadline& deadline = {}) {
    write_queued();
    return replica && here() ? replica->await(needed, visible, deadline) : Result<void>();
  }
  // The start of each call that changes the log.
  Result<void> begin_change(Offset needed = all_records, Visible visible = Visible::appended) {
    VARVE_TRY(check_writable());
    return await_queued(needed, visible);
  }

  // The greatest end that a caller has learnt while an append below it waited for its sync. A new
  // reader waits for it, or its scan would end below what the caller knows to exist.
  std::atomic<std::uint64_t> told_end{0};
  Offset tell(Offset end) noexcept {
    if (core->marks.held.load(std::memory_order_acquire) >= end.value) [[likely]]
      return end;
    for (std::uint64_t told = told_end.load(); told < end.value;)
      if (told_end.compare_exchange_weak(told, end.value)) break;
    return end;
  }

  // Waits for a few seconds at most until Visible::acknowledged shows the records below `end`.
  Result<void> await_acknowledged(std::uint64_t end) const;

  // Whether something may begin at that offset.
  Result<void> check_in_range(Offset from) const {
    const std::uint64_t start = core->marks.start.load(std::memory_order_acquire);
    const std::uint64_t end = core->marks.end.load(std::memory_order_acquire);
    if (from.value >= start && from.value <= end) return {};
    return detail::range_error("offset " + std::to_string(from.value) + " is not in [" +
                                   std::to_string(start) + ", " + std::to_string(end) + "]",
                               {{start}, {end}});
  }

  // Passes an answer on, once the observer has heard of the failure behind it.
  template <class Answer>
  Answer report_failure(Answer answer) const {
    if (!answer.has_value()) core->tell_failure();
    return answer;
  }

  // See Appender::append for `held`.
  Result<OffsetRange> append(std::span<const Record> records, const AppendOptions& options,
                             bool held = false);
  Result<OffsetRange> try_append(std::span<const Record> records, const AppendOptions& options,
                                 bool held);
  Result<OffsetRange> settle_failed(Result<OffsetRange> failed, std::span<const Record> records,
                                    const AppendOptions& options, bool held = false);

  // Applies retention until the limit admits the records. Returns Errc::full at the deadline.
  Result<void> await_room(std::span<const Record> records, const detail::Deadline& deadline) const;
  // Waits until an append that is queued now is likely to succeed.
  Result<void> await_room_to_queue(std::span<const Record> records,
                                   const detail::Deadline& deadline) const;
  bool refuses(std::span<const Record> records) const noexcept {
    return core->room.refuses(records, core->policies.compacts());
  }
  bool free_disk() const {
    return maintenance->free_disk(/*is_first=*/full_at.load() != core->marks.end.load());
  }
  // Has maintenance look for space if the disk has refused the last append.
  void watch_disk() const {
    if (core->room.await_disk(core->marks.end.load())) core->tasks.wake(detail::Work::maintain);
  }

  // Who records what rolls may lag, or there is nobody. What was appended is: nothing may throw.
  void help_record() const noexcept {
    if (editor->sealer.is_behind()) [[unlikely]]
      (void)detail::guarded([&] { (void)report_failure(editor->sealer.catch_up()); });
  }

  void note_refused(const Error& error, std::uint64_t bytes = 0);
  void note_full();

  // The first reports the outcome of the second.
  static Result<Log> open_log(const std::shared_ptr<StorageBackend>& storage, Options options,
                              detail::OpenWait& wait, const detail::AdjustOptions& adjust = {});
  static Result<std::unique_ptr<Impl>> open(std::shared_ptr<StorageBackend> storage,
                                            Options options, detail::OpenWait& wait,
                                            const detail::AdjustOptions& adjust);
  Result<void> store_own_settings(bool clean);
  void warn_of_removed_settings() const;
  Result<void> open_writer(std::shared_ptr<StorageBackend> storage, Options options,
                           const std::shared_ptr<detail::OpenJournal>& journal);
  Result<void> open_reader(std::shared_ptr<StorageBackend> storage, Options options,
                           const detail::OpenJournal* journal);
  Result<void> start_tasks();
  void add_close_idle();
  Reader reader(Offset from, const ReadOptions& options, bool ignores_close = false) const;
  Result<std::optional<Pin>> pin_for_subscriber(Offset from, const SubscribeOptions& options,
                                                bool restores) const;
  // Of a writer; see log_values.cpp.
  Result<void> renew_values();
  Result<void> import_values(detail::PackedValues packed);
  Result<CheckpointInfo> checkpoint(Offset offset, const SaveHandler& save,
                                    const CheckpointOptions& options, bool spares_reserve) const;
  Result<detail::CheckpointMeta> write_checkpoint(const detail::CheckpointMeta& like,
                                                  const Cipher* cipher, const SaveHandler& save,
                                                  const detail::PrefixTrimmer::Check& check,
                                                  bool uses_reserve = true) const;
  Result<void> close();
  void end() noexcept;
  static void destroy(std::unique_ptr<Impl>& impl) noexcept;
  Result<void> close_writer();
  Result<void> prepare_snapshot() const;
  Result<detail::PinList> list_pins(std::string_view name) const;

  // Named readers. The log is open and the name valid, and the caller holds the name's lock.
  Result<detail::OpenedPosition> open_local_position(std::string_view name,
                                                     const NamedReaderOptions& options);
  Result<void> remove_local_position(std::string_view name);
};

namespace detail {
// For the features, and for the free functions that act on a Log.
struct LogAccess {
  using Impl = Log::Impl;
  static Impl& impl(const Log& log) noexcept { return *log.impl_; }

  // Attaches the feature that a Cipher or a Replicator selects.
  Result<void> attach(const auto& selector) const { return selector.attach_(*this); }

  Impl& log;
};
using LogImpl = LogAccess::Impl;
}  // namespace detail

}  // namespace varve::inline v0
