// Log: the named readers of a replica. Its Replicator stores their positions.
#include <algorithm>
#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "log/log_impl.hpp"
#include "maintenance/named_pins.hpp"

namespace varve::inline v0 {
namespace {

Error positions_need_replicator() {
  return {Errc::read_only,
          "the named readers of a replicated log need its replicator; use them in the process "
          "that runs the replica"};
}

Result<void> check_committed(const detail::LogCore& core, Offset offset) {
  const OffsetRange held{{core.marks.start.load()}, {core.visible_end(Visible::committed)}};
  if (offset >= held.begin && offset <= held.end) return {};
  return detail::range_error("the position " + std::to_string(offset.value) + " is not in [" +
                                 std::to_string(held.begin.value) + ", " +
                                 std::to_string(held.end.value) + "]",
                             held);
}

class ReplicatedPosition final : public detail::ReaderPosition {
 public:
  ReplicatedPosition(std::shared_ptr<detail::LogCore> core, std::string_view name)
      : core_(std::move(core)), name_(name) {}
  ReplicatedPosition(const ReplicatedPosition&) = delete;
  ReplicatedPosition& operator=(const ReplicatedPosition&) = delete;
  ~ReplicatedPosition() override {
    // After closing, the replicator may have another log.
    if (process_ == detail::process_generation() && !core_->closed.load())
      core_->options.replicator->close_reader(name_);
  }

  // Committed records never change, so the epoch does not matter.
  Result<void> store(Offset offset, Epoch /*epoch*/) override {
    VARVE_TRY(check_committed(*core_, offset));
    return core_->options.replicator->commit_reader(name_, offset);
  }

 private:
  const std::shared_ptr<detail::LogCore> core_;
  const std::string name_;
  const std::uint32_t process_ = detail::process_generation();
};

}  // namespace

Result<void> Log::Impl::start_replica_positions() {
  core->replica_positions = replica->positions();
  return {};
}

Result<detail::OpenedPosition> Log::Impl::open_replica_position(std::string_view name,
                                                                const NamedReaderOptions& options) {
  if (!replica) return positions_need_replicator();
  if (options.visible != Visible::committed)
    return Error(Errc::invalid_argument,
                 "a named reader of a replicated log sees only committed records; leave "
                 "NamedReaderOptions::visible unset");
  if (options.expire_after.value_or(std::chrono::milliseconds(0)).count() != 0)
    return Error(Errc::invalid_argument,
                 "the positions of a replicated log do not expire; leave "
                 "NamedReaderOptions::expire_after unset, and call Log::remove_reader instead");
  const bool is_new = !detail::find_named_pin(replica->positions()->list(), name);
  if (is_new && options.start) VARVE_TRY(check_committed(*core, *options.start));
  // The name may have been removed at another replica, so the start must be valid in any case.
  const Offset start = std::min(options.start.value_or(Offset{core->marks.start.load()}),
                                Offset{core->visible_end(Visible::committed)});
  auto position = std::make_unique<ReplicatedPosition>(core, name);
  VARVE_TRY_ASSIGN(Offset offset, core->options.replicator->open_reader(name, start));
  if (is_new && !options.start && offset == start) {
    // Retention may have moved the start before it knew of the name.
    core->locks.await_deletion();
    offset = std::max(offset, Offset{core->marks.start.load()});
  }
  if (is_new && !options.start && offset != start) VARVE_TRY(position->store(offset, {}));
  return detail::OpenedPosition{std::move(position), offset};
}

Result<void> Log::Impl::remove_replica_position(std::string_view name) {
  if (!replica) return positions_need_replicator();
  return core->options.replicator->remove_reader(name);
}

Result<detail::PinList> Log::Impl::list_replica_positions() const {
  if (!replica) return positions_need_replicator();
  return replica->positions()->list();
}

}  // namespace varve::inline v0
