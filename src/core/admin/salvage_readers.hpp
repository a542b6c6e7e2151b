// What salvage does about the positions of named readers and pins.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "maintenance/pin_file.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/observer.hpp"
#include "varve/result.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// The name of the reader whose file is damaged, if the file still has it. Nullopt for other files.
Result<std::optional<std::string>> name_of_damaged_reader(StorageBackend& storage,
                                                          const std::string& file);

// Overwrites the reader's file with the start of the log, where it skips nothing.
Result<void> restart_reader(StorageBackend& storage, const std::string& name,
                            const ManifestFacts& log, std::vector<Damage>& uncertain);

// The positions that the files have under that manifest. None of them may be damaged.
Result<PinList> positions_under(StorageBackend& storage, const ManifestFacts& log);

// Reports those of `before` that the salvaged log moves back, or no longer has the records of.
Result<void> report_moved_positions(StorageBackend& storage, const PinList& before,
                                    const ManifestFacts& salvaged, std::vector<Damage>& uncertain);

}  // namespace varve::inline v0::detail
