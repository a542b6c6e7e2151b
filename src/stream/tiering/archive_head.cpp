#include "stream/tiering/archive_head.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "stream/format/wire.hpp"
#include "stream/tiering/archive_link.hpp"
#include "stream/tiering/tier_records.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// A change of leader, or of the log's start, is no failure. The next turn tries again.
template <class T>
Result<T> await_replica(const std::stop_token& stop, const auto& start) {
  const auto result = std::make_shared<Result<T>>(varve::Errc::closed);
  const Status ended = wait_or_stop(stop, [&](const Done<Status>& done) {
    start([result, done](Result<T> outcome) {
      *result = std::move(outcome);
      done({});
    });
  });
  if (!ended.ok()) return varve::Errc::closed;
  for (const auto passing :
       {varve::Errc::not_leader, varve::Errc::indeterminate, varve::Errc::offset_out_of_range})
    if (!*result && result->error() == passing) return varve::Errc::closed;
  return *result;
}

Result<std::optional<StoredHead>> head_in_log(Partition& partition, const std::stop_token& stop) {
  VARVE_TRY_ASSIGN(const LogNote note, await_replica<LogNote>(stop, [&](const auto& done) {
                     partition.find_note(done);
                   }));
  if (note.content.empty()) return std::optional<StoredHead>();
  if (const auto head = decode_head(note.content))
    return std::optional(StoredHead{*head, note.epoch});
  return Error(varve::Errc::unsupported_format,
               partition.folder() + " has an archive head in an unknown format; upgrade varve");
}

// A log without a head links to the first history, or names an origin.
Result<std::optional<StoredHead>> head_in_pins(const PartitionView& view) {
  VARVE_TRY_ASSIGN(const auto link, read_link(view.log->core()));
  const std::uint64_t history = link ? link->history.value_or(0) : 0;
  if (history == 0 || history == ArchiveLink::lost || link->origin != 0)
    return std::optional<StoredHead>();
  // A salvage may have cut off a transaction's marker.
  return std::optional(StoredHead{{history, {}, std::min(link->verified, as_offset(view.stable))}});
}

}  // namespace

std::string encode_head(const ArchiveHead& head) {
  return WireWriter::versioned()
      .i64(static_cast<std::int64_t>(head.history))
      .i64(as_number(head.start))
      .i64(as_number(head.end))
      .i64(as_number(head.announced))
      .flag(head.is_checked)
      .take();
}

std::optional<ArchiveHead> decode_head(std::string_view content) {
  WireReader in = WireReader::versioned(content);
  const auto history = static_cast<std::uint64_t>(in.i64());
  const std::int64_t start = in.i64();
  const std::int64_t end = in.i64();
  const std::int64_t announced = in.i64();
  const bool is_checked = in.flag();
  if (!in.done() || start < 0 || end < start || announced < 0) return std::nullopt;
  return ArchiveHead{history, as_offset(start), as_offset(end), as_offset(announced), is_checked};
}

Result<std::optional<StoredHead>> read_head(Partition& partition, const PartitionView& view,
                                            Offset deleted, const std::stop_token& stop) {
  if (!view.replicated) return head_in_pins(view);
  const Offset start = view.log->core().start_offset();
  VARVE_TRY_ASSIGN(auto stored, head_in_log(partition, stop));
  if (stored && std::max(stored->head.end, deleted) >= start) return stored;
  // The log was imported, or retention has deleted the entry. A reset leaves the pins behind.
  VARVE_TRY_ASSIGN(stored, head_in_pins(view));
  return stored && stored->head.end >= start ? stored : std::nullopt;
}

Result<void> append_head(Partition& partition, const PartitionView& view, const ArchiveHead& head,
                         const std::stop_token& stop) {
  return await_replica<void>(stop, [&](const auto& done) {
    partition.append_note({view.leader_epoch, encode_head(head)}, done);
  });
}

}  // namespace varve::inline v0::stream
