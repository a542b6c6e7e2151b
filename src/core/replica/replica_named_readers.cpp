// Replica: the named readers. Its Replicator stores their positions.
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "maintenance/commit_run.hpp"
#include "maintenance/named_pins.hpp"
#include "replica/replica.hpp"

namespace varve::inline v0::detail {
namespace {

Result<void> check_committed(const LogCore& core, Offset offset) {
  const OffsetRange held{{core.marks.start.load()}, {core.visible_end(Visible::committed)}};
  if (offset >= held.begin && offset <= held.end) return {};
  return range_error("the position " + std::to_string(offset.value) + " is not in [" +
                         std::to_string(held.begin.value) + ", " + std::to_string(held.end.value) +
                         "]",
                     held);
}

// A busy replica's end_offset() is ahead of its high watermark.
Result<void> await_committed(LogCore& core, Offset offset) {
  if (offset.value == 0 || offset.value > core.marks.end.load())
    return check_committed(core, offset);
  VARVE_TRY_ASSIGN(const bool is_committed, wait_visible(core, offset.value - 1, Visible::committed,
                                                         deadline_after(std::chrono::seconds(10))));
  if (is_committed) return check_committed(core, offset);
  return Error(Errc::timed_out, "no majority has confirmed the records below the start " +
                                    std::to_string(offset.value) + "; try again");
}

// The commits after the last record can be deleted only after all records. Once they take a third
// of the disk's space, a commit must finish a segment. That leaves space to enlarge their segment.
Result<void> check_commit_space(const LogCore& core, Offset from, Offset to) {
  const auto list = core.current.list();
  const std::uint64_t bytes = bytes_without_records(core, *list);
  const auto segment = list->find(from.value);
  if (bytes == 0 || to == from || !segment || to.value >= segment->end_offset) return {};
  const auto available = core.storage->available_bytes();
  if (!available || *available / 2 >= bytes) return {};
  return Error(Errc::no_space, "the commits since the last record take " + std::to_string(bytes) +
                                   " bytes of a nearly full disk; read on to offset " +
                                   std::to_string(segment->end_offset) + " and commit again");
}

class ReplicatedPosition final : public ReaderPosition {
 public:
  ReplicatedPosition(std::shared_ptr<LogCore> core, std::string_view name)
      : core_(std::move(core)), name_(name) {}
  ReplicatedPosition(const ReplicatedPosition&) = delete;
  ReplicatedPosition& operator=(const ReplicatedPosition&) = delete;
  ~ReplicatedPosition() override {
    // After closing, the replicator may have another log.
    if (process_ == process_generation() && !core_->closed.load())
      core_->options.replicator->close_reader(name_);
  }

  // Makes this the name's user, and returns where it resumes.
  Result<Offset> open(std::optional<Offset> start) {
    Replicator& replicator = *core_->options.replicator;
    // The name may have been removed at another replica, so the start must be valid in any case.
    const Offset valid = std::min(start.value_or(Offset{core_->marks.start.load()}),
                                  Offset{core_->visible_end(Visible::committed)});
    VARVE_TRY_ASSIGN(const OpenedReader opened,
                     replicator.open_reader(name_, valid, /*is_exact=*/start.has_value()));
    stored_ = opened.offset;
    if (start || !opened.is_new) return stored_;
    // Retention may have moved the start before it knew of the name.
    core_->locks.await_deletion();
    if (const Offset first{core_->marks.start.load()}; first > stored_) VARVE_TRY(store(first, {}));
    return stored_;
  }

  // Committed records never change, so the epoch does not matter.
  Result<void> store(Offset offset, Epoch /*epoch*/) override {
    VARVE_TRY(check_committed(*core_, offset));
    VARVE_TRY(check_commit_space(*core_, stored_, offset));
    VARVE_TRY(core_->options.replicator->commit_reader(name_, offset));
    stored_ = offset;
    return {};
  }

 private:
  const std::shared_ptr<LogCore> core_;
  const std::string name_;
  const std::uint32_t process_ = process_generation();
  Offset stored_{};
};

}  // namespace

Result<OpenedPosition> Replica::open_position(std::string_view name,
                                              const NamedReaderOptions& options) {
  if (options.visible != Visible::acknowledged && options.visible != Visible::committed)
    return Error(Errc::invalid_argument,
                 "a named reader of a replicated log sees only committed records; leave "
                 "NamedReaderOptions::visible unset");
  if (options.expire_after.value_or(std::chrono::milliseconds(0)).count() != 0)
    return Error(Errc::invalid_argument,
                 "the positions of a replicated log do not expire; leave "
                 "NamedReaderOptions::expire_after unset, and call Log::remove_reader instead");
  const bool is_new = !find_named_pin(positions(), name);
  if (is_new && options.start) VARVE_TRY(await_committed(core_, *options.start));
  auto position = std::make_unique<ReplicatedPosition>(log_.core, name);
  VARVE_TRY_ASSIGN(const Offset offset, position->open(options.start));
  return OpenedPosition{std::move(position), offset};
}

}  // namespace varve::inline v0::detail
