// Journals of the C API.
#include "varve/journal.hpp"

#include <memory>
#include <utility>

#include "c/handle.hpp"
#include "c/settings.hpp"
#include "c/status.hpp"

struct varve_journal {  // NOLINT(readability-identifier-naming): c.h names it
  std::shared_ptr<varve::Journal> journal;
};

namespace c = varve::c;

VARVE_C_EXPORT int varve_journal_open(const char* directory, const char* const* settings,
                                      const varve_options* options, varve_journal** journal) {
  if (journal != nullptr) *journal = nullptr;
  if (directory == nullptr || journal == nullptr)
    return c::fail_null(__func__, "directory and journal");
  return c::shielded([&]() -> int {
    auto parsed = c::parse_journal_settings(settings);
    if (!parsed) return c::fail(parsed.error());
    if (options != nullptr) parsed->logger = options->options.logger;
    auto opened = varve::Journal::open(directory, std::move(*parsed));
    if (!opened.has_value()) return c::fail(opened.error());
    *journal = new varve_journal{std::move(*opened)};
    return VARVE_OK;
  });
}

VARVE_C_EXPORT int varve_journal_close(varve_journal* journal) {
  if (journal == nullptr) return VARVE_OK;
  const std::unique_ptr<varve_journal> owned(journal);
  return c::shielded([&] { return c::status_of(journal->journal->close()); });
}

VARVE_C_EXPORT int varve_journal_write_back(varve_journal* journal) {
  if (journal == nullptr) return c::fail_null(__func__, "journal");
  return c::shielded([&] { return c::status_of(journal->journal->write_back()); });
}

VARVE_C_EXPORT int varve_journal_uses_direct_io(const varve_journal* journal) {
  return journal != nullptr && journal->journal->uses_direct_io() ? 1 : 0;
}

VARVE_C_EXPORT int varve_journal_release_missing(varve_journal* journal,
                                                 const char* log_directory) {
  if (journal == nullptr || log_directory == nullptr)
    return c::fail_null(__func__, "journal and log_directory");
  return c::shielded(
      [&] { return c::status_of(journal->journal->release_missing(log_directory)); });
}

VARVE_C_EXPORT int varve_options_set_journal(varve_options* options, const varve_journal* journal) {
  if (options == nullptr || journal == nullptr)
    return c::fail_null(__func__, "options and journal");
  options->options.journal = journal->journal;
  return VARVE_OK;
}
