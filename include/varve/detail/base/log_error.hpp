// Errors as somebody with many logs needs them: with the log's name.
#pragma once

#include <string>
#include <system_error>

#include "varve/error.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// What reads a log's files names them without their directory. This puts it in front, where errors
// leave varve; those that have it, as a storage's own do, stay as they are.
inline Error in_log(const StorageBackend& storage, const Error& error) {
  const bool of_file = error == Errc::corrupt || error == Errc::unsupported_format ||
                       error.code() == std::errc::io_error;
  const std::string log = storage.describe();
  if (!of_file || error.context().starts_with(log)) return error;
  return {error.code(), log + ": " + error.context()};
}

}  // namespace varve::inline v0::detail
