// Appends.
#include <optional>
#include <utility>

#include "arguments.hpp"
#include "batch.hpp"
#include "binding.hpp"
#include "completions.hpp"
#include "module.hpp"
#include "room_wait.hpp"

namespace varve::inline v0::python {
namespace {

AppendOptions to_append_options(PyObject* ack, PyObject* end, PyObject* epoch) {
  AppendOptions options{.ack = to_ack(ack),
                        .expected_end = to_optional_offset(end, "expected_end")};
  if (epoch != Py_None) options.expected_epoch = Epoch{to_uint32(epoch, "expected_epoch")};
  return options;
}

Result<Offset> append(const SharedLog& log, PyObject* value, PyObject* key, PyObject* headers,
                      PyObject* timestamp_ms, PyObject* ack, PyObject* end, PyObject* epoch,
                      PyObject* timeout) {
  RecordParts parts;
  const Record record = parts.convert(value, key, headers, timestamp_ms);
  return append_within(timeout, to_append_options(ack, end, epoch),
                       [&](const AppendOptions& options) { return log->append(record, options); });
}

Result<OffsetRange> append_batch(const SharedLog& log, const RecordBatch& batch, PyObject* ack,
                                 PyObject* end, PyObject* epoch, PyObject* timeout) {
  return append_within(
      timeout, to_append_options(ack, end, epoch),
      [&](const AppendOptions& options) { return log->append(batch.records(), options); });
}

Result<void> start_append(const SharedLog& log, const RecordBatch& batch, PyObject* ack,
                          PyObject* end, PyObject* epoch, Completions& completions, PyObject* tag) {
  const AppendOptions options = to_append_options(ack, end, epoch);
  SubmitHandler done = completions.append_handler(to_tag(tag));
  return without_gil([&] { return log->append_async(batch.records(), options, std::move(done)); });
}

}  // namespace

void add_appends(PyObject* module) {
  add_function<append>(module, "append");
  add_function<append_batch>(module, "append_batch");
  add_function<start_append>(module, "start_append");
}

}  // namespace varve::inline v0::python
