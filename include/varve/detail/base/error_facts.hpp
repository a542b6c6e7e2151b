// What an Error carries beside its code and its text. Code that must tell two errors apart reads
// these facts, never the text.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "varve/error.hpp"
#include "varve/export.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::detail {

// Distinguishes errors that share a public code.
enum class Cause : std::uint8_t {
  unspecified,
  key,                 // the encryption key is missing or wrong
  unreadable_range,    // only ErrorFacts::damaged is affected; reads can continue after it
  unrecognized,        // the input has none of the expected forms
  rejected,            // a peer or service rejects this side's identity or configuration
  other_site,          // a peer rejects this node because their address maps differ
  access_denied,       // a service accepts the identity, but not this request
  unknown_host,        // the name could not be resolved
  connection_refused,  // nothing listens at the address
  connection_closed,   // the peer accepted the connection and then closed it
  no_response,
  diverged,  // a replica holds committed records that its leader lacks
  old_copy,  // a replica is a copy from the time when it was its group's only voter
};

enum class Advice : std::uint8_t {
  none,
  general,
  restore,  // restore or salvage the files, which is not safe for one replica of several
};

struct ErrorFacts {
  Cause cause = Cause::unspecified;
  std::optional<OffsetRange> damaged{};
  std::optional<OffsetRange> available{};
  std::optional<Offset> actual_end{};
  std::string leader{};
  std::string field{};  // of the input, at fault

  // The context is a description, its consequence and advice, in that order. Counting from the end
  // lets callers add a prefix.
  std::size_t consequence_bytes = 0;
  std::size_t advice_bytes = 0;
  Advice advice = Advice::none;
};

struct ErrorAccess {
  VARVE_EXPORT static Error make(std::error_code code, std::string context, ErrorFacts facts);
  VARVE_EXPORT static const ErrorFacts& facts(const Error& error) noexcept;
};

// Valid as long as `error` is.
inline const ErrorFacts& facts_of(const Error& error) noexcept { return ErrorAccess::facts(error); }
inline Cause cause_of(const Error& error) noexcept { return facts_of(error).cause; }

inline Error make_error(std::error_code code, std::string context, ErrorFacts facts) {
  return ErrorAccess::make(code, std::move(context), std::move(facts));
}

inline Error with_cause(const Error& error, Cause cause) {
  ErrorFacts facts = facts_of(error);
  facts.cause = cause;
  return make_error(error.code(), error.context(), std::move(facts));
}

inline Error with_damage(const Error& error, OffsetRange offsets) {
  ErrorFacts facts = facts_of(error);
  if (offsets.begin < offsets.end) facts.damaged = offsets;
  return make_error(error.code(), error.context(), std::move(facts));
}

inline Error range_error(std::string context, OffsetRange available) {
  return make_error(Errc::offset_out_of_range, std::move(context), {.available = available});
}

// Says where the error happened, and keeps its facts.
inline Error prefixed(const std::string& prefix, const Error& error) {
  return make_error(error.code(), prefix + error.context(), facts_of(error));
}

// Appends `advice`, which begins with its separator, so that a caller can replace it.
inline Error advised(const Error& error, std::string_view advice, Advice kind = Advice::general) {
  if (advice.empty()) return error;
  ErrorFacts facts = facts_of(error);
  facts.advice_bytes += advice.size();
  if (facts.advice != Advice::restore) facts.advice = kind;
  return make_error(error.code(), error.context() + std::string(advice), std::move(facts));
}

inline bool has_advice(const Error& error) noexcept { return facts_of(error).advice_bytes != 0; }

inline Error without_advice(const Error& error) {
  if (!has_advice(error)) return error;
  ErrorFacts facts = facts_of(error);
  std::string context = error.context();
  context.resize(context.size() - std::exchange(facts.advice_bytes, 0));
  facts.advice = Advice::none;
  return make_error(error.code(), std::move(context), std::move(facts));
}

// The context without its consequence and advice.
inline std::string description_of(const Error& error) {
  const ErrorFacts& facts = facts_of(error);
  return {error.context(), 0,
          error.context().size() - facts.advice_bytes - facts.consequence_bytes};
}

}  // namespace varve::inline v0::detail
