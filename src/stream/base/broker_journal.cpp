#include "stream/base/broker_journal.hpp"

#include <utility>
#include <variant>

#include "stream/base/context.hpp"
#include "stream/base/disk_budget.hpp"
#include "stream/base/event_tap.hpp"
#include "stream/base/metered_storage.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::inline v0::stream {
namespace {

// The journal limits itself to a fraction of the available space.
class JournalMeter final : public SpaceMeter {
 public:
  explicit JournalMeter(std::shared_ptr<DiskBudget> budget) : budget_(std::move(budget)) {}

  Result<void> grow(std::int64_t growth, std::int64_t /*size*/) override {
    budget_->charge(growth);
    return {};
  }
  std::int64_t available() noexcept override { return budget_->available(); }

 private:
  const std::shared_ptr<DiskBudget> budget_;
};

Findings without_journal(const std::string& why, const char* remedy) {
  static constexpr Check check{"journal-damaged", Severity::warning};
  return {
      Finding(check, "writes to many partitions are slower, because the journal " + why, remedy)};
}

// A journal that has failed stays out of use, and tells that only to its logger.
void note_journal_event(FindingSlot& slot, const LogEvent& event) {
  if (event.name != "failed") return;
  std::string_view error;
  for (const LogField& field : event.fields) {
    const auto* const text = std::get_if<std::string_view>(&field.value);
    if (text != nullptr && field.name == "error") error = text->substr(0, text->find('\n'));
  }
  slot.set(without_journal("has failed: " + std::string(error),
                           "check the disk and the kernel's log, and restart the broker"));
}

}  // namespace

Result<std::shared_ptr<Journal>> BrokerJournal::get(const Context& context) {
  const std::lock_guard lock(mutex_);
  if (journal_ || is_damaged_) return journal_;
  // Outside a directory, a program that opens a partition's log could not find the journal.
  const bool is_on =
      context.options.journal_bytes != 0 && context.volume->describe().starts_with('/');
  // When it is turned off, the logs may still need it after a crash.
  const auto storage = context.volume->open("_journal", is_on);
  if (!storage && !is_on) return journal_;
  JournalOptions options;
  if (is_on) options.write_back_bytes = context.options.journal_bytes;
  options.enabled = [is_on] { return is_on; };
  options.direct_io = context.options.journal_direct_io;
  finding_ = std::make_shared<FindingSlot>(context.findings);
  options.logger = std::make_shared<EventTap>(
      context.options.logger, [weak = std::weak_ptr(finding_)](const LogEvent& event) {
        if (const auto slot = weak.lock()) note_journal_event(*slot, event);
      });
  const auto meter = std::make_shared<JournalMeter>(context.disk);
  auto opened = storage ? Journal::open(make_metered_storage(*storage, meter), std::move(options))
                        : storage.error();
  if (opened.has_value()) {
    journal_ = *opened;
    is_open_ = true;
  } else if (opened.error() == varve::Errc::corrupt) {
    static constexpr const char* remedy =
        "once all partitions are online, stop the broker and delete the folder _journal";
    is_damaged_ = true;
    finding_->set(without_journal("is damaged", remedy));
    context.log(LogLevel::error, "journal_damaged",
                {{"error", detail::without_advice(opened.error()).context() + "; " + remedy}});
  } else if (opened.error() != varve::Errc::no_space) {
    return opened;
  }
  return journal_;
}

void BrokerJournal::release(const Context& context, const std::string& folder) {
  const auto storage = context.volume->open(folder, false);
  if (!storage) return;
  if (const auto journal = get(context).value_or(nullptr)) (void)journal->release(**storage);
}

Result<void> BrokerJournal::remove_log(const Context& context, const std::string& folder) {
  release(context, folder);
  return context.volume->remove(folder);
}

}  // namespace varve::inline v0::stream
