#include "c/status.hpp"

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstdio>
#include <exception>
#include <memory>
#include <new>
#include <optional>
#include <string>
#include <system_error>

#include "c/convert.hpp"
#include "varve/version.hpp"

namespace varve::inline v0::c {
namespace {

// Statuses are the values of Errc, which therefore must not change.
static_assert(VARVE_ERROR_OFFSET_OUT_OF_RANGE == static_cast<int>(Errc::offset_out_of_range));
static_assert(VARVE_ERROR_CORRUPT == static_cast<int>(Errc::corrupt));
static_assert(VARVE_ERROR_BATCH_TOO_LARGE == static_cast<int>(Errc::batch_too_large));
static_assert(VARVE_ERROR_INVALID_ARGUMENT == static_cast<int>(Errc::invalid_argument));
static_assert(VARVE_ERROR_LOCKED == static_cast<int>(Errc::locked));
static_assert(VARVE_ERROR_UNSUPPORTED_FORMAT == static_cast<int>(Errc::unsupported_format));
static_assert(VARVE_ERROR_NOT_A_LOG == static_cast<int>(Errc::not_a_log));
static_assert(VARVE_ERROR_NO_SPACE == static_cast<int>(Errc::no_space));
static_assert(VARVE_ERROR_CLOSED == static_cast<int>(Errc::closed));
static_assert(VARVE_ERROR_READ_ONLY == static_cast<int>(Errc::read_only));
static_assert(VARVE_ERROR_FAILED == static_cast<int>(Errc::failed));
static_assert(VARVE_ERROR_TIMED_OUT == static_cast<int>(Errc::timed_out));
static_assert(VARVE_ERROR_CONFLICT == static_cast<int>(Errc::conflict));
static_assert(VARVE_ERROR_FULL == static_cast<int>(Errc::full));

// An array needs no allocation, and still exists while atexit handlers run.
thread_local char last_error[1024];

struct LastFacts {
  int status = VARVE_OK;  // until varve_error_take has taken the error
  std::optional<OffsetRange> damaged{};
  std::optional<OffsetRange> available{};
  std::optional<Offset> actual_end{};
};
thread_local LastFacts last_facts;

// An error that owns what it points to.
class OwnedError : public varve_error {
 public:
  OwnedError(const char* description, const LastFacts& facts)
      : varve_error{}, message_(description) {
    message = message_.c_str();
    if (facts.damaged) damaged_offsets = &damaged_.emplace(from_range(*facts.damaged));
    if (facts.available) available_offsets = &available_.emplace(from_range(*facts.available));
    if (facts.actual_end) actual_end = &actual_end_.emplace(facts.actual_end->value);
  }
  OwnedError(const OwnedError&) = delete;
  OwnedError& operator=(const OwnedError&) = delete;

 private:
  const std::string message_;
  std::optional<varve_range> damaged_, available_;
  std::optional<uint64_t> actual_end_;
};

// varve_error_take hands these out when it has no copy, so that it never fails.
constexpr varve_error uncopied_error{"no memory is left to describe the error", nullptr, nullptr,
                                     nullptr};
constexpr varve_error unknown_error{
    "the error has no description on this thread; call varve_error_take once, directly after the "
    "call that failed",
    nullptr, nullptr, nullptr};

const varve_error* take_last_error(int status) noexcept {
  if (status == VARVE_OK || status == VARVE_END || status == VARVE_NOT_FOUND) return nullptr;
  if (status != last_facts.status) return &unknown_error;
  last_facts.status = VARVE_OK;
  const varve_error* taken = &uncopied_error;
  shielded([&]() -> int {
    taken = std::make_unique<OwnedError>(last_error, last_facts).release();
    return VARVE_OK;
  });
  return taken;
}

int copy_range(const std::optional<OffsetRange>& range, uint64_t* begin, uint64_t* end) noexcept {
  if (!range) return VARVE_NOT_FOUND;
  if (begin != nullptr) *begin = range->begin.value;
  if (end != nullptr) *end = range->end.value;
  return VARVE_OK;
}

int status_of_code(const std::error_code& code) noexcept {
  if (code.category() == error_category()) return code.value();
  const bool is_errno =
      code.category() == std::generic_category() || code.category() == std::system_category();
  return is_errno && code.value() > 0 ? -code.value() : VARVE_ERROR_INTERNAL;
}

}  // namespace

int fail(int status, std::string_view message) noexcept {
  std::size_t size = std::min(message.size(), sizeof last_error - 1);
  // Not inside a UTF-8 sequence.
  while (size > 0 && size < message.size() && (message[size] & 0xC0) == 0x80) --size;
  last_error[message.copy(last_error, size)] = '\0';
  last_facts = {status};
  return status;
}

int fail(const Error& error) noexcept {
  const int status = status_of_code(error.code());
  // Without memory for the whole message, the status and the context are still reported.
  if (shielded([&] { return fail(VARVE_OK, error.message()); }) != VARVE_OK)
    fail(status, error.context());
  last_facts = {status, error.damaged_offsets(), error.available_offsets(), error.actual_end()};
  return status;
}

Result<void> result_of(int status, std::string_view handler) {
  if (status == VARVE_OK) return {};
  const auto code = status < 0 && status != INT_MIN
                        ? std::error_code(-status, std::generic_category())
                        : std::error_code(status, error_category());
  return Error(code, "the " + std::string(handler) + " handler returned " + std::to_string(status));
}

int fail_null(const char* function, const char* arguments) noexcept {
  std::snprintf(last_error, sizeof last_error, "invalid argument: %s: %s must not be NULL",
                function, arguments);
  last_facts = {VARVE_ERROR_INVALID_ARGUMENT};
  return VARVE_ERROR_INVALID_ARGUMENT;
}

int fail_with_current_exception() noexcept {
#ifdef __cpp_exceptions
  try {
    throw;
  } catch (const std::bad_alloc&) {
    return fail(-ENOMEM, "out of memory");
  } catch (const std::system_error& error) {
    return fail(status_of_code(error.code()), error.what());
  } catch (const std::exception& error) {
    return fail(VARVE_ERROR_INTERNAL, error.what());
  } catch (...) {
  }
#endif
  return fail(VARVE_ERROR_INTERNAL, "an exception of an unknown type was thrown");
}

}  // namespace varve::inline v0::c

VARVE_C_EXPORT const char* varve_last_error() { return varve::c::last_error; }

VARVE_C_EXPORT int varve_last_error_damaged_offsets(uint64_t* begin, uint64_t* end) {
  return varve::c::copy_range(varve::c::last_facts.damaged, begin, end);
}

VARVE_C_EXPORT int varve_last_error_available_offsets(uint64_t* begin, uint64_t* end) {
  return varve::c::copy_range(varve::c::last_facts.available, begin, end);
}

VARVE_C_EXPORT int varve_last_error_actual_end(uint64_t* end) {
  const std::optional<varve::Offset>& actual = varve::c::last_facts.actual_end;
  if (actual && end != nullptr) *end = actual->value;
  return actual ? VARVE_OK : VARVE_NOT_FOUND;
}

VARVE_C_EXPORT int varve_error_take(int status, const varve_error** error) {
  if (error != nullptr) *error = varve::c::take_last_error(status);
  return status;
}

VARVE_C_EXPORT void varve_error_free(const varve_error* error) {
  if (error != &varve::c::uncopied_error && error != &varve::c::unknown_error)
    delete static_cast<const varve::c::OwnedError*>(error);
}

VARVE_C_EXPORT const char* varve_version() { return VARVE_VERSION_STRING; }
