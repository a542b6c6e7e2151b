#include "stored_record.hpp"

#include <structmember.h>

#include <cstddef>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "binding.hpp"
#include "module.hpp"

namespace varve::inline v0::python {
namespace {

// Numbers and headers become objects only when they are asked for, which makes a scan twice as fast.
struct StoredRecord {
  PyObject head;
  PyObject* key;
  PyObject* value;
  PyObject* headers;  // null until the first use
  unsigned long long offset;
  long long timestamp_ms;
  long long append_time_ms;
  unsigned epoch;
  std::vector<OwnedHeader> stored_headers;
};

PyTypeObject* stored_record_type = nullptr;

StoredRecord& fields_of(PyObject* record) { return *reinterpret_cast<StoredRecord*>(record); }

Ref allocate_record(PyTypeObject* type) {
  Ref record = call(PyType_GenericAlloc, type, 0);
  std::construct_at(&fields_of(record.get()).stored_headers);
  return record;
}

PyObject* create_record(PyTypeObject* type, PyObject* /*arguments*/, PyObject* /*keywords*/) {
  return shielded([&] { return allocate_record(type); });
}

int visit_record(PyObject* record, visitproc visit, void* context) {
  const StoredRecord& self = fields_of(record);
  auto* const type = reinterpret_cast<PyObject*>(Py_TYPE(record));
  for (PyObject* const held : {type, self.key, self.value, self.headers})
    if (const int result = held != nullptr ? visit(held, context) : 0) return result;
  return 0;
}

int clear_record(PyObject* record) {
  StoredRecord& self = fields_of(record);
  const Ref key(std::exchange(self.key, nullptr));
  const Ref value(std::exchange(self.value, nullptr));
  const Ref headers(std::exchange(self.headers, nullptr));
  return 0;
}

void destroy_record(PyObject* record) {
  const Ref type(reinterpret_cast<PyObject*>(Py_TYPE(record)));
  PyObject_GC_UnTrack(record);
  clear_record(record);
  std::destroy_at(&fields_of(record).stored_headers);
  PyObject_GC_Del(record);
}

PyObject* get_headers(PyObject* record, void* /*context*/) {
  return shielded([&] {
    StoredRecord& self = fields_of(record);
    const ObjectLock lock(record);
    if (self.headers == nullptr) {
      Ref list = list_of(self.stored_headers, [](const OwnedHeader& header) {
        return tuple_of(to_str(header.name), header.value);
      });
      if (self.headers == nullptr) self.headers = list.release();  // other threads may have run
    }
    return Ref::share(self.headers);
  });
}

int set_headers(PyObject* record, PyObject* headers, void* /*context*/) {
  if (headers == nullptr) {
    trapped(PyErr_SetString, PyExc_AttributeError, "a record's headers cannot be deleted");
    return -1;
  }
  const ObjectLock lock(record);
  const Ref replaced(std::exchange(fields_of(record).headers, Ref::share(headers).release()));
  return 0;
}

// Everything but the headers, from a RecordView or an OwnedRecord.
template <class From>
void fill_fields(StoredRecord& self, const From& from) {
  self.key = to_python(from.key).release();
  self.value = to_python(from.value).release();
  self.offset = from.offset.value;
  self.timestamp_ms = from.timestamp.time_since_epoch().count();
  self.append_time_ms = from.append_time.time_since_epoch().count();
  self.epoch = from.epoch.value;
}

}  // namespace

bool is_stored_record(PyObject* object) {
  return PyObject_TypeCheck(object, stored_record_type) != 0;
}

Ref new_stored_record() { return allocate_record(stored_record_type); }

void fill_stored_record(const Ref& record, const RecordView& from) {
  StoredRecord& self = fields_of(record.get());
  fill_fields(self, from);
  if (from.headers.empty()) return;
  self.stored_headers.reserve(from.headers.size());
  for (const Header& header : from.headers) {
    OwnedHeader& copy = self.stored_headers.emplace_back();
    copy.name = header.name;
    if (header.value) copy.value.emplace(text(*header.value));
  }
}

Ref to_stored_record(OwnedRecord from) {
  Ref record = new_stored_record();
  fill_fields(fields_of(record.get()), from);
  fields_of(record.get()).stored_headers = std::move(from.headers);
  return record;
}

void add_stored_records(PyObject* module) {
  static PyMemberDef members[] = {
      {"offset", T_ULONGLONG, offsetof(StoredRecord, offset), 0, nullptr},
      {"key", T_OBJECT_EX, offsetof(StoredRecord, key), 0, nullptr},
      {"value", T_OBJECT_EX, offsetof(StoredRecord, value), 0, nullptr},
      {"timestamp_ms", T_LONGLONG, offsetof(StoredRecord, timestamp_ms), 0, nullptr},
      {"append_time_ms", T_LONGLONG, offsetof(StoredRecord, append_time_ms), 0, nullptr},
      {"epoch", T_UINT, offsetof(StoredRecord, epoch), 0, nullptr},
      {}};
  static PyGetSetDef properties[] = {{"headers", get_headers, set_headers, nullptr, nullptr}, {}};
  stored_record_type =
      add_type(module, "varve._native.StoredRecord", sizeof(StoredRecord), Py_TPFLAGS_HAVE_GC,
               {slot(Py_tp_new, create_record), slot(Py_tp_dealloc, destroy_record),
                slot(Py_tp_traverse, visit_record), slot(Py_tp_clear, clear_record),
                slot(Py_tp_members, members), slot(Py_tp_getset, properties)});
}

}  // namespace varve::inline v0::python
