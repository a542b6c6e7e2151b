// A KeyIndex and its listings.
#include "varve/key_index.hpp"

#include <memory>
#include <optional>
#include <utility>

#include "arguments.hpp"
#include "batch.hpp"
#include "binding.hpp"
#include "module.hpp"
#include "room_wait.hpp"
#include "stored_record.hpp"

namespace varve::inline v0::python {
namespace {

using OpenKeyIndex = Closable<KeyIndex>;
using KeyListing = std::shared_ptr<KeyIndex::Listing>;  // only one generator has it

std::shared_ptr<KeyIndex> usable(OpenKeyIndex& index) {
  if (auto found = index.find()) return found;
  throw Closed{"the index is closed, or belongs to the parent process; open it again after fork()"};
}

Ref record_or_none(std::optional<OwnedRecord> record) {
  return record ? to_stored_record(*std::move(record)) : Ref();
}

Ref open_key_index(const SharedLog& log) {
  return box<OpenKeyIndex>(KeyIndex(*log), Closed{"the index is closed"});
}

void close_key_index(OpenKeyIndex& index) { index.close(); }

Ref find_latest(OpenKeyIndex& open, PyObject* key) {
  const auto index = usable(open);
  Loans loans;
  const Bytes wanted = loans.bytes_of(key);
  return record_or_none(without_gil([&] { return index->find(wanted); }).value());
}

Ref list_latest(OpenKeyIndex& open) {
  const auto index = usable(open);
  return box<KeyListing>(make_shared_value(without_gil([&] { return index->records(); }).value()));
}

Ref next_latest(OpenKeyIndex& open, const KeyListing& listing) {
  usable(open);
  return record_or_none(without_gil([&] { return listing->next(); }).value());
}

Result<OffsetRange> append_if_latest(OpenKeyIndex& open, PyObject* key, PyObject* offset,
                                     PyObject* epoch, const RecordBatch& batch, PyObject* ack,
                                     PyObject* timeout) {
  const auto index = usable(open);
  Loans loans;
  const Bytes wanted = loans.bytes_of(key);
  std::optional<OwnedRecord> latest;
  if (offset != Py_None)
    latest = {.offset = to_offset(offset, "offset"), .epoch = {to_uint32(epoch, "epoch")}};
  return append_within(timeout, {.ack = to_ack(ack)}, [&](const AppendOptions& options) {
    return index->append_if(wanted, latest, batch.records(), options);
  });
}

}  // namespace

void add_key_indexes(PyObject* module) {
  add_box<OpenKeyIndex>(module, "varve._native.KeyIndex");
  add_box<KeyListing>(module, "varve._native.KeyListing");
  add_function<open_key_index>(module, "open_key_index");
  add_function<close_key_index>(module, "close_key_index");
  add_function<find_latest>(module, "find_latest");
  add_function<list_latest>(module, "list_latest");
  add_function<next_latest>(module, "next_latest");
  add_function<append_if_latest>(module, "append_if_latest");
}

}  // namespace varve::inline v0::python
