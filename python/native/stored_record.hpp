// The type of varve.StoredRecord. _records.py adds the methods of a dataclass to it.
#pragma once

#include "interpreter.hpp"
#include "varve/batch.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::python {

bool is_stored_record(PyObject* object);

// Returns one without a key and a value. It may run the garbage collector, and so any Python code.
Ref new_stored_record();

// Copies `from` into a new record. It runs no Python code, so the caller may hold a lock.
void fill_stored_record(const Ref& record, const RecordView& from);

Ref to_stored_record(OwnedRecord from);

}  // namespace varve::inline v0::python
