// The parts of varve._native. Each adds its types and functions, which _native.pyi declares.
#pragma once

#include <memory>

#include "interpreter.hpp"
#include "varve/log.hpp"

namespace varve::inline v0::python {

// A log stays open while it is read, unless the application closes it.
using SharedLog = std::shared_ptr<Log>;

void add_appends(PyObject* module);
void add_arguments(PyObject* module);
void add_backups(PyObject* module);
void add_batches(PyObject* module);
void add_checkpoint_files(PyObject* module);
void add_completions(PyObject* module);
void add_deadlines(PyObject* module);
void add_errors(PyObject* module);
void add_events(PyObject* module);
void add_key_indexes(PyObject* module);
void add_logs(PyObject* module);
void add_metrics(PyObject* module);
void add_opening(PyObject* module);
void add_pins(PyObject* module);
void add_readers(PyObject* module);
void add_shared_readers(PyObject* module);
void add_state(PyObject* module);
void add_stored_records(PyObject* module);

}  // namespace varve::inline v0::python
