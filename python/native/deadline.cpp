#include "deadline.hpp"

#include <algorithm>
#include <cmath>
#include <limits>

#include "binding.hpp"
#include "module.hpp"

namespace varve::inline v0::python {
namespace {

double seconds_of(PyObject* timeout) {
  if (timeout == Py_None) return std::numeric_limits<double>::infinity();
  const double seconds =
      trapped(PyLong_CheckExact(timeout) ? PyLong_AsDouble : PyFloat_AsDouble, timeout);
  if (seconds >= 0) return seconds;
  if (PyErr_Occurred() != nullptr) throw Raised();
  refuse(PyExc_ValueError, "timeout must be at least 0 seconds, or None for no limit, not %S",
         timeout);
}

Ref make_deadline(PyObject* timeout) { return box<Deadline>(timeout); }

}  // namespace

Deadline::Deadline(PyObject* timeout) {
  if (const double seconds = seconds_of(timeout); seconds != 0) end_ = now() + Seconds(seconds);
}

std::optional<double> Deadline::seconds_left() const {
  if (std::isinf(end_.count())) return std::nullopt;
  return end_.count() == 0 ? 0 : std::max((end_ - now()).count(), 0.0);
}

std::chrono::milliseconds Deadline::left() const {
  constexpr double century = Seconds(std::chrono::years(100)).count();
  const double seconds = std::min(seconds_left().value_or(century), century);
  return std::chrono::ceil<std::chrono::milliseconds>(Seconds(seconds));
}

std::chrono::milliseconds Deadline::slice() const {
  return std::min(left(), std::chrono::milliseconds(50));
}

void add_deadlines(PyObject* module) {
  add_box<Deadline>(module, "varve._native.Deadline");
  add_function<make_deadline>(module, "deadline");
  add_function<&Deadline::seconds_left>(module, "seconds_left");
}

}  // namespace varve::inline v0::python
