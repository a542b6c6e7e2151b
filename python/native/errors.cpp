#include "errors.hpp"

#include <cerrno>
#include <new>
#include <string_view>
#include <system_error>

#include "binding.hpp"
#include "module.hpp"
#include "results.hpp"
#include "varve/c/status.h"

namespace varve::inline v0::python {
namespace {

PyObject* error_factory = nullptr;

void set_error_factory(PyObject* factory) { error_factory = Ref::share(factory).release(); }

// A Code, or a negated errno.
int status_of(const std::error_code& code) {
  if (code.category() == error_category()) return code.value();
  const bool is_errno =
      code.category() == std::generic_category() || code.category() == std::system_category();
  return is_errno && code.value() > 0 ? -code.value() : VARVE_ERROR_INTERNAL;
}

Ref make_exception(int status, std::string_view message) {
  return call(PyObject_CallObject, error_factory, tuple_of(status, message).get());
}

Ref to_exception(const std::exception& thrown) {
  if (const auto* ours = dynamic_cast<const Exception*>(&thrown))
    return python::to_exception(ours->error());
  if (const auto* system = dynamic_cast<const std::system_error*>(&thrown))
    return make_exception(status_of(system->code()), thrown.what());
  if (dynamic_cast<const std::bad_alloc*>(&thrown) != nullptr)
    return make_exception(-ENOMEM, "out of memory");
  return make_exception(VARVE_ERROR_INTERNAL, thrown.what());
}

template <class Make>
void set_made(const Make& make) {
  try {
    const Ref exception = make();
    trapped(PyErr_SetObject, reinterpret_cast<PyObject*>(Py_TYPE(exception.get())),
            exception.get());
  } catch (const Raised&) {
    return;  // that exception takes its place
  } catch (const std::bad_alloc&) {
    trapped(PyErr_NoMemory);
  }
}

}  // namespace

Ref to_exception(const Error& error) {
  const Ref arguments =
      tuple_of(status_of(error.code()), std::string_view(error.message()), error.damaged_offsets(),
               error.available_offsets(), error.actual_end());
  return call(PyObject_CallObject, error_factory, arguments.get());
}

void set_exception(const Closed& closed) {
  set_made([&] { return make_exception(VARVE_ERROR_CLOSED, closed.message); });
}

void set_exception(const std::exception& exception) {
  set_made([&] { return to_exception(exception); });
}

void add_errors(PyObject* module) { add_function<set_error_factory>(module, "set_error_factory"); }

}  // namespace varve::inline v0::python
