// Errors as somebody with many logs needs them: with the log's name.
#pragma once

#include <string>
#include <system_error>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/error_names.hpp"
#include "varve/error.hpp"
#include "varve/storage.hpp"

namespace varve::inline v0::detail {

// What reads a log's files names them without their directory. This puts it in front, where errors
// leave varve; those that have it, as a storage's own do, stay as they are.
inline Error in_log(const StorageBackend& storage, const Error& error) {
  const bool of_file = error == Errc::corrupt || error == Errc::unsupported_format ||
                       error.code() == std::errc::io_error;
  return of_file ? located_at(error, storage.describe()) : error;
}

// An error of a log that has other replicas.
inline Error for_replica(const Error& error) {
  if (error != Errc::corrupt || facts_of(error).advice != Advice::restore) return error;
  return advised(without_advice(error),
                 "; once the other replicas have a leader, delete this one's directory and join "
                 "the group again");
}

// Whether data could not be read because its key is missing or wrong.
inline bool is_key_error(const Error& error) {
  return error == Errc::unsupported_format && cause_of(error) == Cause::key;
}

// The error of a read if it is about a key. Damage is left to the readers of that data.
template <class T>
Result<void> key_error_of(const Result<T>& read) {
  if (!read.has_value() && is_key_error(read.error())) return read.error();
  return {};
}

}  // namespace varve::inline v0::detail
