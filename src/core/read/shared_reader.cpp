#include "varve/shared_reader.hpp"

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "read/reader_impl.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0 {

// `mutex` guards the Reader. One thread at a time commits and one waits for records, both without it.
struct SharedReader::Impl {
  using Lock = std::unique_lock<std::mutex>;

  // Releases the lock while one thread commits, or waits for records.
  class Role {
   public:
    Role(Lock& lock, bool& is_taken) : lock_(lock), is_taken_(is_taken) {
      is_taken_ = true;
      lock_.unlock();
    }
    Role(const Role&) = delete;
    Role& operator=(const Role&) = delete;
    ~Role() {
      lock_.lock();
      is_taken_ = false;
    }

   private:
    Lock& lock_;
    bool& is_taken_;
  };

  // Counts a call, and wakes the next one when it ends in any way.
  class Call {
   public:
    Call(int& count, std::condition_variable& next) : count_(count), next_(next) { ++count_; }
    Call(const Call&) = delete;
    Call& operator=(const Call&) = delete;
    ~Call() {
      if (--count_ != 0) next_.notify_one();
    }

   private:
    int& count_;
    std::condition_variable& next_;
  };

  explicit Impl(Reader from) : reader(std::move(from)), committed(reader.next_offset()) {}

  bool is_here() const noexcept { return reader.impl_->core_->here(); }
  Result<void> check_usable() const {
    VARVE_TRY(reader.impl_->core_->check_here());
    if (reader.impl_->name_) return {};
    return Error(Errc::invalid_argument,
                 "a SharedReader needs a named reader; open it with Log::open_reader");
  }
  Offset position() const {
    if (!unfinished.empty()) return *unfinished.begin();
    return reader.next_offset();
  }

  // Before take() returns an error that may last, so that its callers do not spin.
  void pause(Lock& lock, detail::Deadline until) {
    detail::be_called_in(until, std::chrono::milliseconds(100));
    may_take.wait_until(lock, until.value_or(detail::Deadline::value_type()),
                        [this] { return stopped.load(); });
  }

  Result<std::optional<OwnedRecord>> read() {
    // If the copy cannot be made, the record must be read again.
    struct Undo {
      Reader& of;
      std::optional<Offset> to;
      ~Undo() {
        if (to) of.seek(*to);
      }
    };
    VARVE_TRY_ASSIGN(const auto record, reader.next());
    if (!record) return std::optional<OwnedRecord>();
    Undo undo{reader, record->offset};
    std::optional<OwnedRecord> job = to_owned(*record);
    VARVE_TRY(Reader::Impl::check_copy(reader));
    unfinished.insert(unfinished.end(), job->offset);
    undo.to.reset();
    return job;
  }

  Result<void> commit(Lock& lock) {
    const Offset offset = position();
    VARVE_TRY_ASSIGN(const Reader::Impl::Commit next, reader.impl_->prepare_commit(offset));
    {
      const Role role(lock, is_committing);
      VARVE_TRY(reader.impl_->store(next));
    }
    committed = offset;
    may_commit.notify_all();
    return {};
  }

  // Returns false at the deadline.
  Result<bool> wait(Lock& lock, const detail::Deadline& deadline) {
    if (!is_waiting) {
      const std::uint64_t offset = reader.impl_->next();
      const std::uint64_t seen = reader.impl_->truncations_seen();
      const Role role(lock, is_waiting);
      return reader.impl_->await(offset, seen, deadline, &stopped);
    }
    if (deadline) return may_take.wait_until(lock, *deadline) == std::cv_status::no_timeout;
    may_take.wait(lock);
    return true;
  }

  std::atomic<bool> stopped{false};
  std::mutex mutex;
  std::condition_variable may_take;
  std::condition_variable may_commit;
  Reader reader;
  std::set<Offset> unfinished;
  Offset committed;
  int takers = 0;
  int committers = 0;
  bool is_waiting = false;
  bool is_committing = false;
};

SharedReader::SharedReader(Reader reader) : impl_(std::make_unique<Impl>(std::move(reader))) {}
SharedReader::SharedReader(SharedReader&&) noexcept = default;
SharedReader& SharedReader::operator=(SharedReader&& other) noexcept {
  SharedReader replaced(std::move(other));
  impl_.swap(replaced.impl_);
  return *this;
}

SharedReader::~SharedReader() {
  // In a forked child, a condition variable would wait for the parent's threads.
  if (impl_ && !impl_->is_here()) [[maybe_unused]]
    const Impl* const leaked = impl_.release();
}

Result<std::optional<OwnedRecord>> SharedReader::take(std::chrono::milliseconds timeout) {
  Impl& self = *impl_;
  VARVE_TRY(self.check_usable());
  const detail::Deadline deadline = detail::deadline_after(timeout);
  Impl::Lock lock(self.mutex);
  const Impl::Call call(self.takers, self.may_take);
  while (!self.stopped.load()) {
    auto job = self.read();
    if (!job.has_value() && job.error() == Errc::corrupt) self.pause(lock, deadline);
    if (!job.has_value() || *job) return job;
    if (self.committers == 0 && self.committed < self.position()) {
      const auto stored = [&] {
        const Impl::Call committing(self.committers, self.may_commit);
        return self.commit(lock);
      }();
      if (stored) continue;
      self.pause(lock, deadline);
      return stored.error();
    }
    VARVE_TRY_ASSIGN(const bool is_worth_reading, self.wait(lock, deadline));
    if (!is_worth_reading && !self.stopped.load()) return job;
  }
  return Error(Errc::closed, "the SharedReader was stopped");
}

Result<void> SharedReader::done(Offset offset) {
  Impl& self = *impl_;
  VARVE_TRY(self.check_usable());
  Impl::Lock lock(self.mutex);
  if (self.unfinished.erase(offset) == 0)
    return Error(Errc::invalid_argument, "the job at offset " + std::to_string(offset.value) +
                                             " was not taken, or is done already");
  const Offset wanted = self.position();
  // An earlier job holds the position, and its call commits this one. A failed commit is repeated.
  if (wanted < offset && self.committers != 0) return {};
  const Impl::Call call(self.committers, self.may_commit);
  while (self.committed < wanted) {
    if (self.is_committing)
      self.may_commit.wait(lock);
    else
      VARVE_TRY(self.commit(lock));
  }
  return {};
}

Result<void> SharedReader::skip_to(Offset offset) {
  Impl& self = *impl_;
  VARVE_TRY(self.check_usable());
  const std::lock_guard lock(self.mutex);
  Reader::Impl& reader = *self.reader.impl_;
  VARVE_TRY(reader.check_truncations());  // a seek would forget it, and skip the new records
  if (offset.value <= reader.next()) return {};
  const OffsetRange held{{reader.core_->marks.start.load()}, {reader.core_->marks.end.load()}};
  if (offset > held.end)
    return detail::range_error("cannot skip to offset " + std::to_string(offset.value) +
                                   ": the log ends at " + std::to_string(held.end.value),
                               held);
  self.reader.seek(offset);
  return {};
}

void SharedReader::stop() noexcept {
  Impl& self = *impl_;
  if (!self.is_here()) return;
  const std::lock_guard lock(self.mutex);
  self.stopped.store(true);
  self.may_take.notify_all();
  self.reader.impl_->core_->marks.appended.notify_all();
  self.reader.impl_->core_->marks.synced.notify_all();
}

Result<Watch> SharedReader::watch(WatchHandler ready) const {
  VARVE_TRY(impl_->reader.impl_->core_->check_here());
  const std::lock_guard lock(impl_->mutex);
  return impl_->reader.watch(std::move(ready));
}

std::uint64_t SharedReader::dropped() const {
  if (!impl_->is_here()) return 0;
  const std::lock_guard lock(impl_->mutex);
  return impl_->reader.dropped();
}

}  // namespace varve::inline v0
