// Opens logs and journals, with the settings and the keys of the C API.
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "arguments.hpp"
#include "binding.hpp"
#include "c/modules.hpp"
#include "c/settings.hpp"
#include "deadline.hpp"
#include "events.hpp"
#include "module.hpp"
#include "varve/detail/base/waiting_open.hpp"
#include "varve/journal.hpp"

namespace varve::inline v0::python {
namespace {

using JournalHandle = Closable<std::shared_ptr<Journal>>;

// `keys` is a tuple of ids and secrets, in pairs.
std::shared_ptr<const Cipher> to_cipher(PyObject* keys) {
  Loans loans;
  std::vector<varve_key> converted;
  for (Py_ssize_t i = 0, count = PyTuple_Size(keys); i < count; ++i) {
    PyObject* const pair = PyTuple_GetItem(keys, i);
    const Bytes secret = loans.bytes_of(loans.keep(call(PySequence_GetItem, pair, 1)));
    converted.push_back({to_uint32(call(PySequence_GetItem, pair, 0).get(), "a key id"),
                         {secret.data(), secret.size()}});
  }
  return c::cipher_of(converted).value();
}

Ref open_log(PyObject* directory, PyObject* settings, PyObject* journal, PyObject* keys,
             PyObject* timeout, PyObject* events) {
  Options options;
  options.logger = to_logger(events);
  options.open_timeout = Deadline(timeout).left();
  if (journal != Py_None) options.journal = *unbox<JournalHandle>(journal).get();
  if (keys != Py_None) options.cipher = to_cipher(keys);
  const std::string path = to_text(directory);
  const SettingLines lines(settings);
  const auto open = [&] {
    const ReleasedGil released;
    return detail::open_log_calling(path,
                                    c::parse_settings(lines.get(), std::move(options)).value(),
                                    [&] { released.handle_signals(); })
        .value();
  };
  return box<SharedLog>(make_shared_value(open()));
}

Ref open_journal(PyObject* directory, PyObject* settings, PyObject* events) {
  const std::string path = to_text(directory);
  JournalOptions options = c::parse_journal_settings(SettingLines(settings).get()).value();
  options.logger = to_logger(events);
  return box<JournalHandle>(without_gil([&] { return Journal::open(path, options); }).value(),
                            Closed{"the journal is closed"});
}

Result<void> close_journal(JournalHandle& handle) {
  const auto journal = handle.close();
  return journal ? without_gil([&] { return (*journal)->close(); }) : Result<void>();
}

bool uses_direct_io(JournalHandle& handle) {
  const auto journal = handle.get();
  return without_gil([&] { return (*journal)->uses_direct_io(); });
}

Result<void> write_back(JournalHandle& handle) {
  const auto journal = handle.get();
  return without_gil([&] { return (*journal)->write_back(); });
}

Result<void> release_missing(JournalHandle& handle, PyObject* directory) {
  const auto journal = handle.get();
  const std::string path = to_text(directory);
  return without_gil([&] { return (*journal)->release_missing(path); });
}

}  // namespace

void add_opening(PyObject* module) {
  add_box<SharedLog>(module, "varve._native.Log");
  add_box<JournalHandle>(module, "varve._native.Journal");
  add_function<open_log>(module, "open_log");
  add_function<open_journal>(module, "open_journal");
  add_function<close_journal>(module, "close_journal");
  add_function<uses_direct_io>(module, "uses_direct_io");
  add_function<write_back>(module, "write_back");
  add_function<release_missing>(module, "release_missing");
}

}  // namespace varve::inline v0::python
