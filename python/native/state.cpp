// The application's state in a log: its checkpoint and its values.
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "arguments.hpp"
#include "binding.hpp"
#include "module.hpp"
#include "varve/values.hpp"
#include "varve/write_ahead.hpp"

namespace varve::inline v0::python {
namespace {

void store_checkpoint(const SharedLog& log, PyObject* offset, PyObject* state,
                      PyObject* keep_from) {
  Loans loans;
  const Bytes whole = loans.bytes_of(state);
  const Offset at = to_offset(offset, "offset");
  const CheckpointOptions options{.keep_from = to_optional_offset(keep_from, "keep_from")};
  without_gil([&] { log->checkpoint(at, whole, options).value(); });
}

// Reads straight into the bytes that it returns.
Ref last_checkpoint(const SharedLog& log) {
  auto reader = without_gil([&] { return log->last_checkpoint(); }).value();
  if (!reader) return {};
  const CheckpointInfo info = reader->info();
  Ref state = call(PyBytes_FromStringAndSize, nullptr, static_cast<Py_ssize_t>(info.bytes));
  const std::span out(reinterpret_cast<std::byte*>(PyBytes_AsString(state.get())), info.bytes);
  without_gil([&] {
    // The read after the last byte verifies the file's end.
    if (reader->read(out).value() != out.size() || !reader->next().value().empty())
      throw Exception({Errc::corrupt, "the checkpoint's state does not have its recorded size"});
    reader.reset();
  });
  return tuple_of(info.offset, std::move(state));
}

bool is_checkpoint_due(const SharedLog& log, PyObject* bytes_min) {
  const std::uint64_t least = to_offset(bytes_min, "bytes_min").value;
  return without_gil([&] { return checkpoint_due(*log, least); });
}

Result<void> set_value(const SharedLog& log, PyObject* name, PyObject* value) {
  Loans loans;
  const std::string_view key = text(loans.bytes_of(name));
  const std::optional<Bytes> stored = loans.optional_bytes_of(value);
  return without_gil([&] { return store_value(*log, key, stored); });
}

Result<std::optional<std::string>> get_value(const SharedLog& log, PyObject* name) {
  Loans loans;
  const std::string_view key = text(loans.bytes_of(name));
  return without_gil([&] { return load_value(*log, key); });
}

}  // namespace

void add_state(PyObject* module) {
  add_function<store_checkpoint>(module, "checkpoint");
  add_function<last_checkpoint>(module, "last_checkpoint");
  add_function<is_checkpoint_due>(module, "checkpoint_due");
  add_function<set_value>(module, "store_value");
  add_function<get_value>(module, "load_value");
}

}  // namespace varve::inline v0::python
