// Turns errors and C++ exceptions into Python's exceptions.
#pragma once

#include <exception>

#include "interpreter.hpp"
#include "varve/error.hpp"

namespace varve::inline v0::python {

// Thrown for a reader or a journal that was closed. It is raised with Code.CLOSED.
struct Closed {
  const char* message;
};

// Returns a varve.Error or an OSError.
Ref to_exception(const Error& error);

void set_exception(const Closed& closed);
void set_exception(const std::exception& exception);

// For each function that the interpreter calls. Returns the Ref of `work`, or sets an exception.
template <class Work>
PyObject* shielded(const Work& work) {
  try {
    return work().release();
  } catch (const Raised&) {
    return nullptr;
  } catch (const Closed& closed) {
    set_exception(closed);
  } catch (const std::exception& exception) {
    set_exception(exception);
  }
  return nullptr;
}

// Raises a built-in exception. The format is that of PyUnicode_FromFormat.
template <class... Arguments>
[[noreturn]] void refuse(PyObject* type, const char* format, Arguments... arguments) {
  trapped(PyErr_SetObject, type, call(PyUnicode_FromFormat, format, arguments...).get());
  throw Raised();
}

}  // namespace varve::inline v0::python
