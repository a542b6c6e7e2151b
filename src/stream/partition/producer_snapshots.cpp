#include "stream/partition/producer_snapshots.hpp"

#include "stream/format/stored_batch.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

constexpr std::string_view snapshots_folder = "_producers";

Result<std::string> read_snapshot(Volume& volume, const std::string& name) {
  VARVE_TRY_ASSIGN(const auto folder, volume.open(snapshots_folder, false));
  VARVE_TRY_ASSIGN(const auto file, folder->open(name, OpenMode::read));
  VARVE_TRY_ASSIGN(const std::uint64_t size, file->size());
  std::string snapshot(size, '\0');
  VARVE_TRY(file->read_at({0}, std::as_writable_bytes(std::span(snapshot))));
  return snapshot;
}

Result<void> replay_producers(const PartitionLog& log, std::int64_t from, ProducerState& state) {
  const auto visit = [&](const BatchView& view) -> Result<bool> {
    replay_batch(state, view, from, ProducerState::local_window);
    from = static_cast<std::int64_t>(view.offsets.end.value);
    return true;
  };
  while (from < log.end_offset()) {
    std::int64_t resume = from;
    auto read = log.read(from, log.end_offset(), visit, &resume);
    // Fetches report the damage. The rest of the partition stays usable.
    if (read || read.error() != varve::Errc::corrupt || resume <= from) return read;
    state.reset_sequences();
    from = resume;
  }
  return {};
}

}  // namespace

bool replay_batch(ProducerState& state, const BatchView& view, std::int64_t end,
                  std::size_t window) {
  const auto stored = view_stored(view);
  const bool whole = stored && stored->header.base_offset <= end;
  if (!whole) state.reset_sequences();
  if (!stored) return false;
  const std::int64_t time = view.append_time.time_since_epoch().count();
  if (const auto marker = parse_marker(stored->batch, stored->header))
    state.add_marker(stored->header, *marker, time);
  else
    state.add_batch(stored->header, time, window);
  return whole;
}

Result<RecoveredProducers> load_producer_snapshot(Volume& volume, const std::string& name,
                                                  const PartitionLog& log) {
  RecoveredProducers recovered{{}, log.start_offset()};
  if (recovered.snapshot_offset > 0) recovered.state.reset_sequences();
  const auto snapshot = read_snapshot(volume, name);
  std::int64_t offset = 0;
  auto state = snapshot ? ProducerState::decode(*snapshot, offset) : std::nullopt;
  if (state) recovered.known_end = offset;
  if (state && offset >= log.start_offset() && offset <= log.end_offset()) {
    recovered = {*std::move(state), offset, offset};
  } else if (snapshot || !detail::is_missing(snapshot.error())) {
    // It would look valid once the log has grown to its offset.
    VARVE_TRY(remove_producer_snapshot(volume, name));
  }
  return recovered;
}

Result<RecoveredProducers> recover_producers(Volume& volume, const std::string& name,
                                             const PartitionLog& log) {
  VARVE_TRY_ASSIGN(RecoveredProducers recovered, load_producer_snapshot(volume, name, log));
  VARVE_TRY(replay_producers(log, recovered.snapshot_offset, recovered.state));
  return recovered;
}

Result<void> store_producer_snapshot(Volume& volume, const std::string& name,
                                     std::string_view snapshot) {
  VARVE_TRY_ASSIGN(const auto folder, volume.open(snapshots_folder, true));
  VARVE_TRY_ASSIGN(const auto file, folder->open(name + ".new", OpenMode::create));
  VARVE_TRY(file->write_at({0}, bytes(snapshot)));
  VARVE_TRY(file->sync());
  VARVE_TRY(folder->rename(name + ".new", name));
  return folder->sync_names();
}

Result<bool> has_producer_snapshot(Volume& volume, const std::string& name) {
  const auto snapshot = read_snapshot(volume, name);
  if (!snapshot && !detail::is_missing(snapshot.error())) return snapshot.error();
  return snapshot.has_value();
}

Result<void> remove_producer_snapshot(Volume& volume, const std::string& name) {
  const auto folder = volume.open(snapshots_folder, false);
  if (!folder) return detail::is_missing(folder.error()) ? Result<void>() : folder.error();
  bool removed = false;
  for (const std::string& file : {name, name + ".new"}) {
    auto result = (*folder)->remove(file);
    if (!result && !detail::is_missing(result.error())) return result;
    removed = removed || result.has_value();
  }
  return removed ? (*folder)->sync_names() : Result<void>();
}

}  // namespace varve::inline v0::stream
