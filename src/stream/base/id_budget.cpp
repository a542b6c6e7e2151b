#include "stream/base/id_budget.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "stream/base/outcomes.hpp"

namespace varve::inline v0::stream {
namespace {

struct IdBudgetTerms {
  const char* requests;
  const char* count_setting;
  const char* bytes_setting;
  const char* remedy;
  Counters::Counter Counters::*refusals;
};

const IdBudgetTerms& terms_of(IdBudget::Kind kind) {
  static constexpr IdBudgetTerms all[] = {
      {"requests of groups", "groups.groups_max", "groups.memory_bytes",
       "delete unused groups with 'varve group delete --regex PATTERN --idle DURATION'",
       &Counters::group_refusals},
      {"requests of transactions", "transactions.ids_max", "transactions.memory_bytes",
       "reuse transactional ids", &Counters::transaction_refusals},
      {"producers", nullptr, "transactions.producer_memory_bytes",
       "reuse producers, lower transactions.producer_expiration", &Counters::producer_refusals}};
  return all[static_cast<std::size_t>(kind)];
}

// Rounds up, so that a tiny limit has no reserve.
std::uint64_t percent_of_limit(std::uint64_t limit, std::uint64_t percent) {
  return limit / 100 * percent + (limit % 100 * percent + 99) / 100;
}

}  // namespace

std::string_view name_family(std::string_view name) {
  constexpr std::size_t family_bytes_max = 64;
  if (const auto digit = name.find_first_of("0123456789"); digit != std::string_view::npos) {
    const auto last = name.substr(0, digit).find_last_not_of("abcdefABCDEF");
    name = name.substr(0, last == std::string_view::npos ? 0 : last + 1);
  }
  return name.substr(0, family_bytes_max);
}

std::shared_ptr<IdBudget> make_producer_budget(Context& context) {
  return std::make_shared<IdBudget>(context, IdBudget::Kind::producers);
}

IdBudget::Charge::Charge(std::shared_ptr<IdBudget> budget, std::string_view name)
    : budget_(std::move(budget)) {
  const std::lock_guard lock(budget_->mutex_);
  family_ = budget_->families_.try_emplace(std::string(name_family(name))).first;
  ++family_->second.charges;
}

IdBudget::Charge::~Charge() {
  if (!budget_) return;
  set(0);
  const std::lock_guard lock(budget_->mutex_);
  if (--family_->second.charges == 0) budget_->families_.erase(family_);
}

void IdBudget::Charge::set(std::uint64_t size) {
  if (size == bytes_) return;
  const std::lock_guard lock(budget_->mutex_);
  for (Usage* usage : {&budget_->used_, &family_->second.used}) {
    if (bytes_ == 0) ++usage->count;
    if (size == 0) --usage->count;
    usage->bytes = usage->bytes - bytes_ + size;
  }
  bytes_ = size;
}

std::uint64_t IdBudget::Charge::large_family_bytes() const {
  const std::lock_guard lock(budget_->mutex_);
  return budget_->is_large(family_->second) ? family_->second.used.bytes : 0;
}

IdBudget::Usage IdBudget::limit() const {
  const GroupLimits& groups = context_.options.groups;
  const TransactionLimits& transactions = context_.options.transactions;
  Usage most{std::numeric_limits<std::uint64_t>::max(), transactions.producer_memory_bytes};
  if (kind_ == Kind::groups) most = {groups.groups_max, groups.memory_bytes};
  if (kind_ == Kind::transactions) most = {transactions.ids_max, transactions.memory_bytes};
  if (most.bytes == 0) most.bytes = 256u << 20;
  return most;
}

IdBudget::Usage IdBudget::used() const {
  const std::lock_guard lock(mutex_);
  return used_;
}

IdBudget::Usage IdBudget::excess() const {
  const auto beyond = [](std::uint64_t now, std::uint64_t most) {
    return now - std::min(now, percent_of_limit(most, 60));
  };
  const Usage now = used();
  const Usage most = limit();
  return {beyond(now.count, most.count), beyond(now.bytes, most.bytes)};
}

IdBudget::Usage IdBudget::used_by_family(std::string_view name) const {
  const std::lock_guard lock(mutex_);
  const auto family = families_.find(name_family(name));
  return family == families_.end() ? Usage() : family->second.used;
}

bool IdBudget::is_large(const Family& family) const {
  const Usage most = limit();
  return family.used.count > most.count / 10 || family.used.bytes > most.bytes / 10;
}

const char* IdBudget::exceeded(const Demand& demand) const {
  const Usage most = limit();
  const auto family = families_.find(name_family(demand.name));
  const bool large = demand.is_suspect || (family != families_.end() && is_large(family->second));
  if (demand.is_new && used_.count >= percent_of_limit(most.count, large ? 90 : 100))
    return terms_of(kind_).count_setting;
  const std::uint64_t for_new = large ? 80 : 95;
  const std::uint64_t for_growth = large ? 90 : 100;
  const std::uint64_t allowed = percent_of_limit(most.bytes, demand.is_new ? for_new : for_growth);
  return used_.bytes + demand.bytes > allowed ? terms_of(kind_).bytes_setting : nullptr;
}

const char* IdBudget::nearly_exceeded() const {
  constexpr std::uint64_t percent = 70;
  const Usage most = limit();
  if (used_.count >= percent_of_limit(most.count, percent)) return terms_of(kind_).count_setting;
  return used_.bytes >= percent_of_limit(most.bytes, percent) ? terms_of(kind_).bytes_setting
                                                              : nullptr;
}

bool IdBudget::fits(const Demand& demand) const {
  const std::lock_guard lock(mutex_);
  return exceeded(demand) == nullptr;
}

Status IdBudget::admit(const Demand& demand, Deferred& after) {
  const auto is_due = [](Clock::time_point& next, std::chrono::minutes interval) {
    if (Clock::now() < next) return false;
    next = Clock::now() + interval;
    return true;
  };
  const std::lock_guard lock(mutex_);
  if (const char* setting = exceeded(demand)) {
    ++(context_.counters.*terms_of(kind_).refusals);
    if (is_due(next_refusal_warning_, std::chrono::minutes(1)))
      warn("id_limit_reached", setting, after);
    Status refusal{Errc::policy_violation, fmt::format("the broker is at a limit; {}, or raise {}",
                                                       terms_of(kind_).remedy, setting)};
    // Only a refusal shows a full budget, because idle names are evicted when room is needed.
    context_.outcomes->note({.name = terms_of(kind_).requests,
                             .failing = checks::limit_reached,
                             .remedy = "find the client with id_limit_reached in the log"},
                            FindingScope(), refusal);
    return refusal;
  }
  const char* setting = nearly_exceeded();
  if (setting != nullptr && is_due(next_warning_, std::chrono::minutes(10)))
    warn("id_limit_near", setting, after);
  return {};
}

void IdBudget::warn(const char* event, const char* setting, Deferred& after) const {
  const auto measure = setting == terms_of(kind_).count_setting ? &Usage::count : &Usage::bytes;
  const auto largest = std::ranges::max_element(
      families_, {}, [&](const auto& family) { return family.second.used.*measure; });
  after.add([&context = context_, event, setting, now = used_.*measure, most = limit().*measure,
             family = largest == families_.end() ? std::string() : largest->first + "*",
             advice = fmt::format("{}, or raise the setting", terms_of(kind_).remedy)] {
    context.log(LogLevel::warn, event,
                {{"setting", std::string_view(setting)},
                 {"used", static_cast<std::int64_t>(now)},
                 {"limit", static_cast<std::int64_t>(most)},
                 {"largest_family", family},
                 {"advice", advice}});
  });
}

bool IdBudget::take_sweep() {
  const std::lock_guard lock(mutex_);
  if (nearly_exceeded() == nullptr || Clock::now() < next_sweep_) return false;
  next_sweep_ = Clock::now() + Millis(static_cast<std::int64_t>(used_.count / 100));
  return true;
}

void IdBudget::allow_sweep() {
  const std::lock_guard lock(mutex_);
  next_sweep_ = {};
}

}  // namespace varve::inline v0::stream
