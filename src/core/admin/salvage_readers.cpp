#include "admin/salvage_readers.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <string_view>
#include <utility>

#include "maintenance/named_pins.hpp"
#include "maintenance/reader_pins.hpp"
#include "varve/detail/base/clock.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/recovery/log_id_search.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {

// A name follows its length, and the hash in the file's name confirms it.
Result<std::optional<std::string>> name_of_damaged_reader(StorageBackend& storage,
                                                          const std::string& file) {
  if (!parse_offset_name(file, reader_pin_suffix)) return std::optional<std::string>();
  VARVE_TRY_ASSIGN(const auto content, read_if_present(storage, file, 8192));
  for (std::size_t at = 0; at < content.size(); ++at) {
    const std::string_view name = text(content).substr(at + 1, std::size_t(content[at]));
    if (!name.empty() && reader_pin_file(name) == file) return std::optional(std::string(name));
  }
  return std::optional<std::string>();
}

Result<void> restart_reader(StorageBackend& storage, const std::string& name,
                            const ManifestFacts& log, std::vector<Damage>& uncertain) {
  const Timestamp now{std::chrono::milliseconds(now_ms(nullptr, Precision::exact))};
  VARVE_TRY(store_reader_pin(storage, {{name, {log.start_offset}, now}, log.epoch()}, log.log));
  uncertain.push_back(file_damage(
      reader_pin_file(name), "the position of '" + name + "' is lost; it restarts at offset " +
                                 std::to_string(log.start_offset) + ", and no longer expires"));
  return {};
}

Result<PinList> positions_under(StorageBackend& storage, const ManifestFacts& log) {
  VARVE_TRY_ASSIGN(PinList pins, read_pins(storage, log.log));
  return with_reader_pins(std::move(pins), storage, log);
}

Result<void> report_moved_positions(StorageBackend& storage, const PinList& before,
                                    const ManifestFacts& salvaged, std::vector<Damage>& uncertain) {
  VARVE_TRY_ASSIGN(PinList after, positions_under(storage, salvaged));
  lower_pins(after, {salvaged.next_offset});  // as the next writer does
  for (const NamedPin& pin : after) {
    const Offset old = find_named_pin(before, pin.name).value_or(pin).offset;
    const std::string own_file = reader_pin_file(pin.name);
    const std::string file = storage.stat(own_file) ? own_file : std::string(pins_name);
    const std::string offset = std::to_string(pin.offset.value);
    if (pin.offset < old) {
      uncertain.push_back(file_damage(file, "'" + pin.name + "' moves back from offset " +
                                                std::to_string(old.value) + " to " + offset +
                                                ", so that it skips no new record"));
    } else if (pin.offset.value < salvaged.start_offset) {
      uncertain.push_back(file_damage(
          file, "'" + pin.name + "' is at offset " + offset + ", before the log's start; move it"));
    }
  }
  return {};
}

}  // namespace varve::inline v0::detail
