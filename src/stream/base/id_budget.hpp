// IdBudget: the limits on state that clients create by naming it.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "stream/base/context.hpp"

namespace varve::inline v0::stream {

// What generated names have in common: the text before the first decimal or hexadecimal number.
VARVE_EXPORT std::string_view name_family(std::string_view name);

// A leaking client fills the budget with one family of names. So a large family is refused before
// the others, and new names before the growth of existing ones. Any thread, under any lock.
class VARVE_EXPORT IdBudget {
 public:
  enum class Kind : std::uint8_t { groups, transactions, producers };

  struct Usage {
    std::uint64_t count = 0;
    std::uint64_t bytes = 0;

    bool is_zero() const { return count == 0 && bytes == 0; }
  };

 private:
  struct Family {
    Usage used{};
    std::size_t charges = 0;
  };
  using Families = std::map<std::string, Family, std::less<>>;

 public:
  // The memory of one name, which counts as an id unless it is zero. It may outlive the Context.
  // For one thread at a time.
  class VARVE_EXPORT Charge {
   public:
    Charge(std::shared_ptr<IdBudget> budget, std::string_view name);
    Charge(Charge&&) noexcept = default;
    Charge& operator=(Charge&&) = delete;
    ~Charge();

    void set(std::uint64_t size);  // it is never refused
    std::uint64_t bytes() const { return bytes_; }
    // The memory of its family if that is large, and otherwise 0.
    std::uint64_t large_family_bytes() const;

   private:
    std::shared_ptr<IdBudget> budget_;
    Families::iterator family_;
    std::uint64_t bytes_ = 0;
  };

  struct Demand {
    std::string_view name{};
    std::uint64_t bytes = 0;
    bool is_new = false;
    bool is_suspect = false;  // treat its family as large
  };

  IdBudget(Context& context, Kind kind) : context_(context), kind_(kind) {}

  bool fits(const Demand& demand) const;
  // The same with Errc::policy_violation, the metric, the warnings and the finding. It charges
  // nothing.
  Status admit(const Demand& demand, Deferred& after);
  // Whether to look for names to evict now. That visits them all, so it is paced by their number.
  bool take_sweep();
  void allow_sweep();

  Usage used() const;
  // What is used beyond 60% of the limit. Freeing it keeps the warnings at 70% away.
  Usage excess() const;
  Usage used_by_family(std::string_view name) const;
  Usage limit() const;

 private:
  // These require the lock. The texts are names of settings, or null.
  bool is_large(const Family& family) const;
  const char* exceeded(const Demand& demand) const;
  const char* nearly_exceeded() const;
  void warn(const char* event, const char* setting, Deferred& after) const;

  Context& context_;
  const Kind kind_;

  mutable std::mutex mutex_;
  Usage used_;
  Families families_;
  Clock::time_point next_warning_{};
  Clock::time_point next_refusal_warning_{};
  Clock::time_point next_sweep_{};
};

}  // namespace varve::inline v0::stream
