#include "varve/error.hpp"

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/never_destroyed.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"

namespace varve::inline v0 {

struct detail::ErrorBody {
  std::string context{};
  detail::ErrorFacts facts{};
};

namespace detail {
namespace {

const detail::ErrorBody& body_or_empty(const detail::ErrorBody* body) noexcept {
  static detail::NeverDestroyed<detail::ErrorBody> empty;
  return body != nullptr ? *body : *empty;
}

class Category final : public std::error_category {
 public:
  const char* name() const noexcept override { return "varve"; }

  std::string message(int code) const override {
    switch (static_cast<Errc>(code)) {
      case Errc::offset_out_of_range:
        return "offset out of range";
      case Errc::corrupt:
        return "durable data is damaged";
      case Errc::batch_too_large:
        return "record or batch too large";
      case Errc::invalid_argument:
        return "invalid argument";
      case Errc::locked:
        return "open for writing elsewhere";
      case Errc::unsupported_format:
        return "unsupported format";
      case Errc::not_a_log:
        return "not a varve log";
      case Errc::no_space:
        return "no space left";
      case Errc::closed:
        return "the log is closed";
      case Errc::read_only:
        return "the log is open for reading only";
      case Errc::failed:
        return "the log failed earlier and must be reopened";
      case Errc::not_leader:
        return "this replica is not the leader";
      case Errc::indeterminate:
        return "the entry may or may not have been committed";
      case Errc::timed_out:
        return "timed out";
      case Errc::conflict:
        return "the append's condition does not hold";
      case Errc::full:
        return "the log is at its size limit";
    }
    return "unknown error " + std::to_string(code);
  }

  std::error_condition default_error_condition(int code) const noexcept override {
    switch (static_cast<Errc>(code)) {
      case Errc::invalid_argument:
        return std::errc::invalid_argument;
      case Errc::no_space:
        return std::errc::no_space_on_device;
      case Errc::offset_out_of_range:
        return std::errc::result_out_of_range;
      case Errc::timed_out:
        return std::errc::timed_out;
      default:
        return {code, *this};
    }
  }
};

}  // namespace
}  // namespace detail

const std::error_category& error_category() noexcept {
  static detail::NeverDestroyed<detail::Category> category;
  return *category;
}

std::error_code make_error_code(Errc code) noexcept {
  return {static_cast<int>(code), error_category()};
}

Error::Error(std::error_code code, std::string context) : code_(code) {
  if (context.empty()) return;
  const auto store = [&] {
    body_ = detail::new_shared<detail::ErrorBody>(detail::ErrorBody{std::move(context)});
  };
  // Code that handles a failed allocation passes a text that needs none, and must get an Error.
  if (context.size() > std::string().capacity())
    store();
  else
    (void)detail::guarded(store);
}

const std::string& Error::context() const& noexcept {
  return detail::body_or_empty(body_.get()).context;
}

std::string Error::message() const {
  return context().empty() ? code_.message() : code_.message() + ": " + context();
}

std::optional<OffsetRange> Error::damaged_offsets() const noexcept {
  return detail::facts_of(*this).damaged;
}

std::optional<OffsetRange> Error::available_offsets() const noexcept {
  return detail::facts_of(*this).available;
}

std::optional<Offset> Error::actual_end() const noexcept {
  return detail::facts_of(*this).actual_end;
}

std::optional<std::string> Error::leader() const {
  const std::string& address = detail::facts_of(*this).leader;
  return address.empty() ? std::nullopt : std::optional(address);
}

Error detail::ErrorAccess::make(std::error_code code, std::string context, ErrorFacts facts) {
  Error error(code);
  error.body_ = detail::new_shared<ErrorBody>(ErrorBody{std::move(context), std::move(facts)});
  return error;
}

const detail::ErrorFacts& detail::ErrorAccess::facts(const Error& error) noexcept {
  return body_or_empty(error.body_.get()).facts;
}

}  // namespace varve::inline v0
