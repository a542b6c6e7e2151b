// A folder that the broker has created and that is gone is reported, not taken for empty.
#pragma once

#include <string>
#include <string_view>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/stream/volume.hpp"

namespace varve::inline v0::stream {

// For a folder that is known to have existed. Other errors are left to whoever opens it.
inline Result<void> require_folder(Volume& volume, std::string_view folder) {
  const auto storage = volume.open(folder, false);
  if (storage || !detail::is_missing(storage.error())) return {};
  return detail::advised({varve::Errc::corrupt, "the folder " + volume.describe() + "/" +
                                                    std::string(folder) + " is missing"},
                         "; restore it, or create it empty to continue without its data",
                         detail::Advice::restore);
}

}  // namespace varve::inline v0::stream
