// The events of a log or a journal, queued for a Python thread.
#pragma once

#include <memory>

#include "interpreter.hpp"
#include "varve/logger.hpp"

namespace varve::inline v0::python {

// A logger that fills the queue from open_events, and ends it when it is destroyed. Null for None.
std::shared_ptr<Logger> to_logger(PyObject* events);

}  // namespace varve::inline v0::python
