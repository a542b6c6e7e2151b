// Log: named readers. Without replication, a position is a pin in a reader's file, also in the
// writer's process. So any process can resume or remove it, and commits take none of the log's locks.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "log/log_impl.hpp"
#include "maintenance/local_position.hpp"
#include "maintenance/named_pins.hpp"
#include "maintenance/reader_pins.hpp"
#include "read/reader_impl.hpp"
#include "varve/detail/base/log_error.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

Result<void> check_has_positions(const LogImpl& log) {
  VARVE_TRY(log.check_open());
  if (log.replica != nullptr || !log.core->replicated) return {};
  return Error(Errc::read_only,
               "the named readers of a replicated log need its replicator; use them in the process "
               "that runs the replica");
}

}  // namespace
}  // namespace detail

Result<detail::OpenedPosition> Log::Impl::open_local_position(std::string_view name,
                                                              const NamedReaderOptions& options) {
  VARVE_TRY(editor ? report_failure(editor->pins.allow_readers())
                   : detail::check_readers_may_pin(*core->storage));
  auto position = std::make_unique<detail::LocalPosition>(core, name, options);
  const Epoch epoch = core->known_epoch();
  VARVE_TRY_ASSIGN(const detail::PinList pins, list_pins(name));
  if (const auto pin = detail::find_named_pin(pins, name)) {
    VARVE_TRY(position->resume(*pin, epoch));
    return detail::OpenedPosition{std::move(position), pin->offset};
  }
  for (int attempt = 1;; ++attempt) {  // retention may move the start meanwhile
    const Offset start = options.start.value_or(Offset{core->marks.start.load()});
    const auto stored = position->store(start, epoch);
    if (stored) return detail::OpenedPosition{std::move(position), start};
    if (options.start || stored.error() != Errc::offset_out_of_range ||
        attempt == detail::attempts_beside_writer)
      return stored.error();
    if (follower) VARVE_TRY(follower->refresh_structure());
  }
}

Result<void> Log::Impl::remove_local_position(std::string_view name) {
  return editor ? report_failure(editor->pins.remove(name))
                : detail::remove_pin_as_reader(*core, name);
}

Result<Reader> Log::open_reader(std::string_view name, const NamedReaderOptions& options) {
  const auto open = [&](Impl& log) -> Result<Reader> {
    VARVE_TRY(log.check_open());
    VARVE_TRY(detail::check_pin_arguments(name, {options.expire_after}));
    auto named = std::make_unique<detail::ReaderName>();
    VARVE_TRY_ASSIGN(named->lock, log.core->storage->lock_reader(name));
    if (log.follower) VARVE_TRY(log.follower->refresh_structure());
    VARVE_TRY(detail::check_has_positions(log));
    // Before the position is read, so that the Reader notices every later truncation.
    Reader opened = log.reader({}, {.visible = options.visible});
    VARVE_TRY_ASSIGN(detail::OpenedPosition found, log.replica
                                                       ? log.replica->open_position(name, options)
                                                       : log.open_local_position(name, options));
    named->position = std::move(found.position);
    opened.impl_->name_ = std::move(named);
    opened.impl_->cursor_.move_to(found.offset.value);
    return opened;
  };
  auto opened = open(*impl_);
  if (!opened) return detail::in_log(*impl_->core->storage, opened.error());
  return opened;
}

Result<void> Log::remove_reader(std::string_view name) {
  const auto remove = [&](Impl& log) -> Result<void> {
    VARVE_TRY(log.check_open());
    VARVE_TRY(detail::check_pin_arguments(name, {}));
    VARVE_TRY_ASSIGN(const auto unused, log.core->storage->lock_reader(name));
    VARVE_TRY(detail::check_has_positions(log));
    return log.replica ? log.core->options.replicator->remove_reader(name)
                       : log.remove_local_position(name);
  };
  auto removed = remove(*impl_);
  return removed ? removed : detail::in_log(*impl_->core->storage, removed.error());
}

Result<std::vector<NamedPin>> Log::readers() const {
  VARVE_TRY(detail::check_has_positions(*impl_));
  return impl_->replica ? impl_->replica->positions() : impl_->list_pins({});
}

}  // namespace varve::inline v0
