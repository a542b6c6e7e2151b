#include "batch.hpp"

#include <cstddef>
#include <utility>

#include "binding.hpp"
#include "module.hpp"
#include "stored_record.hpp"

namespace varve::inline v0::python {
namespace {

// What the conversion needs from _records.py. The objects are never freed.
struct RecordClass {
  PyTypeObject* type = nullptr;
  PyObject* header_pairs = nullptr;  // turns any headers into an iterable of their pairs
  PyObject* header_pair = nullptr;   // turns one header into a tuple
  PyObject* value = nullptr;         // the names of the fields
  PyObject* key = nullptr;
  PyObject* headers = nullptr;
  PyObject* timestamp_ms = nullptr;
} record_class;

void set_record_class(PyObject* type, PyObject* header_pairs, PyObject* header_pair) {
  const auto name = [](const char* field) {
    return call(PyUnicode_InternFromString, field).release();
  };
  record_class = {reinterpret_cast<PyTypeObject*>(Ref::share(type).release()),
                  Ref::share(header_pairs).release(),
                  Ref::share(header_pair).release(),
                  name("value"),
                  name("key"),
                  name("headers"),
                  name("timestamp_ms")};
}

bool is_record(PyObject* item) {
  return !PyBytes_CheckExact(item) &&
         (PyObject_TypeCheck(item, record_class.type) != 0 || is_stored_record(item));
}

// Finishes with each item before it asks for the next, because a generator may reuse a buffer.
template <class Each>
void for_each_item(PyObject* iterable, const Each& each) {
  const Ref iterator = call(PyObject_GetIter, iterable);
  for (;;) {
    PyObject* const item = trapped(PyIter_Next, iterator.get());
    if (item == nullptr) break;
    each(Ref(item));
  }
  if (PyErr_Occurred() != nullptr) throw Raised();
}

Ref make_batch(PyObject* items) { return box<RecordBatch>(items); }

std::size_t size_of_batch(const RecordBatch& batch) { return batch.records().size(); }

}  // namespace

Record RecordParts::convert(PyObject* value, PyObject* key, PyObject* headers,
                            PyObject* timestamp_ms) {
  Record record{.key = loans_.optional_bytes_of(key), .value = loans_.optional_bytes_of(value)};
  if (timestamp_ms != Py_None) record.timestamp = to_timestamp(timestamp_ms);
  const std::size_t earlier = headers_.size();
  add_headers(headers);
  record.headers = std::span(headers_).subspan(earlier);
  return record;
}

Record RecordParts::convert(Ref owned) {
  PyObject* const item = loans_.keep(std::move(owned));
  if (!is_record(item)) return {.value = loans_.optional_bytes_of(item)};
  const auto field = [&](PyObject* name) { return call(PyObject_GetAttr, item, name); };
  // Another thread may assign to the fields.
  PyObject* const value = loans_.keep(field(record_class.value));
  PyObject* const key = loans_.keep(field(record_class.key));
  return convert(value, key, field(record_class.headers).get(),
                 field(record_class.timestamp_ms).get());
}

void RecordParts::add_headers(PyObject* headers) {
  if (PyTuple_CheckExact(headers) && PyTuple_Size(headers) == 0) return;
  if (PyDict_CheckExact(headers)) {
    const ObjectLock lock(headers);
    PyObject* name = nullptr;
    PyObject* value = nullptr;
    for (Py_ssize_t place = 0; PyDict_Next(headers, &place, &name, &value) != 0;)
      add_header(Ref::share(name), Ref::share(value));
    return;
  }
  const Ref pairs =
      PyList_CheckExact(headers) || PyTuple_CheckExact(headers)
          ? Ref::share(headers)
          : call(PyObject_CallFunctionObjArgs, record_class.header_pairs, headers, nullptr);
  for_each_item(pairs.get(), [this](const Ref& item) {
    const Ref pair =
        PyTuple_CheckExact(item.get()) || PyList_CheckExact(item.get())
            ? call(PySequence_Tuple, item.get())
            : call(PyObject_CallFunctionObjArgs, record_class.header_pair, item.get(), nullptr);
    if (PyTuple_Size(pair.get()) != 2)
      refuse(PyExc_ValueError, "a header must be a name and a value, not %R", pair.get());
    add_header(Ref::share(PyTuple_GetItem(pair.get(), 0)),
               Ref::share(PyTuple_GetItem(pair.get(), 1)));
  });
}

void RecordParts::add_header(Ref name, Ref value) {
  const auto name_bytes = loans_.optional_bytes_of(loans_.keep(std::move(name)));
  const auto value_bytes = loans_.optional_bytes_of(loans_.keep(std::move(value)));
  headers_.push_back({text(name_bytes.value_or(Bytes())), value_bytes});
}

RecordBatch::RecordBatch(PyObject* items) {
  if (PyList_CheckExact(items)) records_.reserve(static_cast<std::size_t>(PyList_Size(items)));
  for_each_item(items, [this](Ref item) { records_.push_back(parts_.convert(std::move(item))); });
  std::span<const Header> rest = parts_.headers();
  if (rest.empty()) return;
  for (Record& record : records_) {
    record.headers = rest.first(record.headers.size());
    rest = rest.subspan(record.headers.size());
  }
}

void add_batches(PyObject* module) {
  add_box<RecordBatch>(module, "varve._native.Batch");
  add_function<set_record_class>(module, "set_record_class");
  add_function<make_batch>(module, "batch");
  add_function<size_of_batch>(module, "batch_size");
}

}  // namespace varve::inline v0::python
