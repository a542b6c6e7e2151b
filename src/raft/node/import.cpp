#include "varve/raft/import.hpp"

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "raft/consensus/members.hpp"
#include "raft/consensus/state_keeper.hpp"
#include "raft/node/idle.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/log_import.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/file_storage.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::raft {
namespace {

namespace fs = std::filesystem;

// No node has this address, so the first that opens the replica replaces it.
constexpr const char* imported_address = "imported";

// An archive's push sets its pin as a reader does, but moves it with Log::pin.
constexpr std::string_view own_pin_prefix = "varve.";

// A position below the log's start stays there, so that its reader learns of the deleted records.
Result<void> add_imported_readers(PersistentState& state, const std::vector<NamedPin>& readers) {
  for (const NamedPin& reader : readers) {
    const ChangeReader open{.kind = ChangeReader::Kind::open,
                            .name = reader.name,
                            .owner = state.id,
                            .offset = std::min(reader.offset.value, state.offset),
                            .generation = state.readers.table.generation};
    auto table = changed_table(state.readers.table, open, state.id);
    if (!table)
      return Error(Errc::invalid_argument,
                   "the log has " + std::to_string(readers.size()) +
                       " named readers, whose positions exceed the 8 KiB of a replicated log; "
                       "remove some with Log::remove_reader");
    state.readers.table = *std::move(table);
  }
  return {};
}

// Ends the log with a committed entry of a new term, and makes the replica its only member.
Result<void> found_imported_group(ReplicaLog& log, Epoch last_epoch,
                                  const std::vector<NamedPin>& readers, Environment* environment) {
  if (last_epoch.value >= term_max - 2)
    return Error(Errc::invalid_argument, "the log has reached the maximum epoch");
  std::array<std::byte, own_head_bytes + 8> barrier{};
  barrier[0] = std::byte{entry_barrier};
  const ReplicaEntry entry{{last_epoch.value + 1}, 0, 0, barrier};
  VARVE_TRY(log.append({&entry, 1}));
  VARVE_TRY(log.sync());
  PersistentState state;
  state.id = (detail::random_bits(environment) >> 1) | 1;
  state.group = state.id;
  state.term = state.index_term = entry.epoch.value;
  state.index = state.configuration_index = log.end().index;
  state.offset = log.end().offset.value;
  state.members = {{state.id, imported_address, MemberRole::voter}};
  state.arrived = true;
  VARVE_TRY(add_imported_readers(state, readers));
  return log.save(encode(state));
}

Result<void> build_replica(ReplicaImage& image, const Log& source, const fs::path& directory,
                           const Options& given) {
  constexpr std::size_t part_bytes = 1u << 20;
  const auto idle = std::make_shared<Idle>();
  Options options;
  options.segment_bytes = given.segment_bytes;
  options.index_interval_bytes = given.index_interval_bytes;
  options.file_mode = given.file_mode;
  options.environment = given.environment;
  options.logger = given.logger;
  options.cipher = given.cipher;
  options.background = Background::manual;
  options.replicator = idle;
  VARVE_TRY_ASSIGN(Log log, Log::open(directory, options));
  while (!image.done()) {
    VARVE_TRY_ASSIGN(const auto part, image.next(part_bytes));
    VARVE_TRY(idle->log().receive_image(part));
  }
  VARVE_TRY(idle->log().install_image());
  VARVE_TRY(detail::import_values(source, log));
  VARVE_TRY_ASSIGN(const auto named, source.pins());
  std::vector<NamedPin> readers;
  std::vector<NamedPin> pins;
  for (const NamedPin& pin : named) {
    VARVE_TRY_ASSIGN(const bool is_reader, detail::is_reader_position(source, pin.name));
    (is_reader && !pin.name.starts_with(own_pin_prefix) ? readers : pins).push_back(pin);
  }
  Environment* const environment = given.environment.get();
  const Epoch last_epoch = std::max(detail::epoch_to_continue(source, given), log.epoch());
  VARVE_TRY(found_imported_group(idle->log(), last_epoch, readers, environment));
  for (const NamedPin& pin : pins)
    VARVE_TRY(log.pin(pin.name, std::clamp(pin.offset, log.start_offset(), log.end_offset()),
                      {.expire_after = pin.expire_after, .this_replica_only = true}));
  return log.close();
}

// Deletes what an interrupted import left, unless it is in use.
Result<void> clear_scratch(const fs::path& scratch) {
  std::error_code error;
  if (!fs::exists(fs::symlink_status(scratch, error))) return {};
  VARVE_TRY_ASSIGN(const auto storage, open_file_storage(scratch, false));
  VARVE_TRY_ASSIGN(const auto lock, storage->lock());
  fs::remove_all(scratch, error);
  return error ? Error(error, "cannot delete " + scratch.string()) : Result<void>();
}

}  // namespace

Result<void> import_log(const fs::path& source, const fs::path& destination,
                        const Options& options) {
  std::error_code error;
  fs::path target = fs::absolute(destination, error).lexically_normal();
  if (error) return Error(error, destination.string());
  if (!target.has_filename()) target = target.parent_path();
  if (fs::exists(fs::symlink_status(target, error)))
    return Error(std::make_error_code(std::errc::file_exists),
                 destination.string() + ": import into a directory that does not exist yet");
  VARVE_TRY_ASSIGN(const auto from, open_file_storage(source, false));
  VARVE_TRY_ASSIGN(const auto image, image_of_plain_log(from));
  Options reading;
  reading.access = Access::read_only;
  reading.background = Background::manual;
  VARVE_TRY_ASSIGN(const Log plain, Log::open(from, reading));

  const fs::path scratch = target.string() + ".importing";
  VARVE_TRY(clear_scratch(scratch));  // if it is the source, the lock refuses
  VARVE_TRY(open_restore_target(scratch, options.file_mode));
  if (auto built = build_replica(*image, plain, scratch, options); !built) {
    (void)clear_scratch(scratch);
    return built;
  }
  fs::rename(scratch, target, error);
  if (error) return Error(error, "cannot rename " + scratch.string());
  VARVE_TRY_ASSIGN(const auto parent, open_file_storage(target.parent_path(), false));
  return parent->sync_names();
}

}  // namespace varve::inline v0::raft
