// What can go wrong, and how it is told.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <type_traits>
#include <utility>

#include "varve/export.hpp"
#include "varve/types.hpp"

namespace varve::inline v0 {

// Conditions of varve's own. Failures of the operating system keep their errno in
// std::generic_category() or std::system_category() (EIO, EMFILE, EACCES, ...), with one exception:
// a full disk, a full quota and a file-size limit are all `no_space`.
enum class Errc {
  offset_out_of_range = 1,  // the log does not hold that offset; see Error::available_offsets()
  corrupt,             // bytes that were durable are damaged or gone; see Error::damaged_offsets()
  batch_too_large,     // the record or batch exceeds Options::batch_bytes_max; nothing was written
  invalid_argument,    // an argument or an option makes no sense; nothing was done
  locked,              // another Log, here or in another process, has it open for writing
  unsupported_format,  // of a version, or compressed by a codec, that the log does not know
  not_a_log,           // the directory holds something else
  no_space,            // nowhere to put the record; appends resume once there is space again
  closed,              // the log was closed
  read_only,           // the log was opened for reading only
  failed,              // an earlier write or sync failed, so nothing more is accepted: reopen
  not_leader,          // another replica takes appends; see Error::leader()
  indeterminate,  // whether the replicas agreed on it is not known: it may yet turn out either way
  timed_out,      // the time was over before there was an answer
  conflict,       // a condition of AppendOptions does not hold; nothing was appended
  full,           // the log has reached Options::log_bytes_max; nothing was appended
};

// The category named "varve" of the codes above.
VARVE_EXPORT const std::error_category& error_category() noexcept;
VARVE_EXPORT std::error_code make_error_code(Errc code) noexcept;

}  // namespace varve::inline v0

template <>
struct std::is_error_code_enum<varve::Errc> : std::true_type {};

namespace varve::inline v0 {

namespace detail {
struct ErrorAccess;
struct ErrorBody;
}  // namespace detail

// A code and facts for programs, and a context for people: which file, where in it, what was being
// done. The wording of the context may change in any release, so do not parse it.
//
// Copies share the context and the facts, which are immutable. Copying never throws.
class Error {
 public:
  VARVE_EXPORT Error(std::error_code code, std::string context = {});
  Error(Errc code, std::string context = {}) : Error(make_error_code(code), std::move(context)) {}

  const std::error_code& code() const& noexcept { return code_; }
  VARVE_EXPORT const std::string& context() const& noexcept;

  // A temporary returns copies. They are const so that `auto&` binds to them.
  const std::error_code code() const&& noexcept { return code_; }
  const std::string context() const&& { return context(); }

  // "<meaning of the code>: <context>".
  VARVE_EXPORT std::string message() const;

  // The facts below are nullopt if they do not apply to this error or are unknown. They describe the
  // time of the failure.

  // With Errc::corrupt, or stream::Errc::storage_error from a Consumer: the offsets that cannot be
  // read. If there are several ranges, the first one.
  VARVE_EXPORT std::optional<OffsetRange> damaged_offsets() const noexcept;
  // With Errc::offset_out_of_range, or the stream::Errc of that name from a Consumer: the offsets
  // that the log, archive or partition had for this call. The range may be empty.
  VARVE_EXPORT std::optional<OffsetRange> available_offsets() const noexcept;
  // With Errc::conflict, or EAGAIN for an unexpected end: the offset that the append would have got.
  VARVE_EXPORT std::optional<Offset> actual_end() const noexcept;
  // With Errc::not_leader: the leader's address, as in Replication::leader.
  VARVE_EXPORT std::optional<std::string> leader() const;

  friend bool operator==(const Error& error, Errc code) noexcept {
    return error.code_ == make_error_code(code);
  }

 private:
  friend struct detail::ErrorAccess;

  std::error_code code_;
  std::shared_ptr<const detail::ErrorBody> body_;  // null without a context and facts
};

// What Result::value() throws when there is no value. varve throws nothing else of its own.
class VARVE_EXPORT Exception : public std::system_error {
 public:
  explicit Exception(const Error& error)
      : std::system_error(error.code(), error.context()), error_(error) {}

  // A copy of the error, with its facts.
  Error error() const noexcept { return error_; }

 private:
  Error error_;
};

}  // namespace varve::inline v0
