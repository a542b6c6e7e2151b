// Errors as somebody with many logs needs them: with the log's name.
#pragma once

#include <algorithm>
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

// Returns a description of damage without its closing advice. Restoring or salvaging one replica
// of several is not safe.
inline std::string without_advice(std::string context) {
  for (const char* advice : {"; restore ", "; run `varve salvage`", ". Nothing was changed"})
    context.resize(std::min(context.find(advice), context.size()));
  return context;
}

// An error of a log that has other replicas.
inline Error for_replica(const Error& error) {
  std::string context = without_advice(error.context());
  if (error != Errc::corrupt || context == error.context()) return error;
  return {error.code(), context +
                            "; once the other replicas have a leader, delete this one's "
                            "directory and join the group again"};
}

// Whether data could not be read because its key is missing or wrong.
inline bool is_key_error(const Error& error) {
  const auto says = [&](const char* words) {
    return error.context().find(words) != std::string::npos;
  };
  return error == Errc::unsupported_format &&
         (says("no key was given") || says("cannot be decrypted"));
}

// The error of a read if it is about a key. Damage is left to the readers of that data.
template <class T>
Result<void> key_error_of(const Result<T>& read) {
  if (!read.has_value() && is_key_error(read.error())) return read.error();
  return {};
}

}  // namespace varve::inline v0::detail
