// Makes C++ values Python objects, and C++ functions those of the module.
#pragma once

#include <concepts>
#include <cstddef>
#include <functional>
#include <initializer_list>
#include <memory>
#include <optional>
#include <type_traits>
#include <utility>

#include "errors.hpp"
#include "interpreter.hpp"
#include "ownership.hpp"
#include "results.hpp"

namespace varve::inline v0::python {

// An object without attributes that holds a T. Python code passes it to the module's functions.
template <class T>
struct Box {
  struct Content {
    Owner owner{};
    std::optional<T> value{};
  };

  static Content& content_of(PyObject* object) { return reinterpret_cast<Box*>(object)->content; }

  static void destroy(PyObject* object) {
    PyTypeObject* const actual = Py_TYPE(object);
    if (Content& content = content_of(object); content.owner.is_here()) std::destroy_at(&content);
    reinterpret_cast<freefunc>(PyType_GetSlot(actual, Py_tp_free))(object);
    Py_DECREF(reinterpret_cast<PyObject*>(actual));
  }

  static inline PyTypeObject* type = nullptr;

  PyObject head;
  Content content;
};

// `type` is that of Box<T>, or a subclass of it.
template <class T, class... Arguments>
Ref box_as(PyTypeObject* type, Arguments&&... arguments) {
  Ref object = call(PyType_GenericAlloc, type, 0);
  std::construct_at(&Box<T>::content_of(object.get()))
      ->value.emplace(std::forward<Arguments>(arguments)...);
  return object;
}

template <class T, class... Arguments>
Ref box(Arguments&&... arguments) {
  return box_as<T>(Box<T>::type, std::forward<Arguments>(arguments)...);
}

template <class T>
T& unbox(PyObject* object) {
  if (PyObject_TypeCheck(object, Box<T>::type) == 0)
    refuse(PyExc_TypeError, "expected %R, not %R", Box<T>::type, Py_TYPE(object));
  return *Box<T>::content_of(object).value;
}

template <class Pointer>
PyType_Slot slot(int number, Pointer* pointer) noexcept {
  return {number, reinterpret_cast<void*>(pointer)};
}

// Returns a type that is never destroyed. `name` is a literal that starts with the module's.
PyTypeObject* add_type(PyObject* module, const char* name, std::size_t bytes, unsigned long flags,
                       std::initializer_list<PyType_Slot> slots);

template <class T, class... Slots>
void add_box(PyObject* module, const char* name, Slots... slots) {
  Box<T>::type = add_type(module, name, sizeof(Box<T>), Py_TPFLAGS_DISALLOW_INSTANTIATION,
                          {slot(Py_tp_dealloc, &Box<T>::destroy), slots...});
}

template <class Parameter>
Parameter argument(PyObject* object) {
  if constexpr (std::same_as<Parameter, PyObject*>)
    return object;
  else if constexpr (std::same_as<Parameter, bool>)
    return object != Py_False && check(PyObject_IsTrue, object) != 0;
  else
    return unbox<std::remove_cvref_t<Parameter>>(object);
}

template <class... Parameters>
struct Caller {
  template <auto Function>
  static PyObject* run(PyObject* /*module*/, PyObject* const* objects, Py_ssize_t count) {
    return shielded([&] {
      if (count != Py_ssize_t{sizeof...(Parameters)})
        refuse(PyExc_TypeError, "expected %zu arguments", sizeof...(Parameters));
      return run_with<Function>(objects, std::index_sequence_for<Parameters...>());
    });
  }

  template <auto Function, std::size_t... Index>
  static Ref run_with([[maybe_unused]] PyObject* const* objects, std::index_sequence<Index...>) {
    if constexpr (std::is_void_v<std::invoke_result_t<decltype(Function), Parameters...>>) {
      std::invoke(Function, argument<Parameters>(objects[Index])...);
      return none();
    } else {
      return to_python(std::invoke(Function, argument<Parameters>(objects[Index])...));
    }
  }
};

template <class R, class... Parameters>
Caller<Parameters...> caller_of(R (*)(Parameters...));
template <class R, class T, class... Parameters>
Caller<T&, Parameters...> caller_of(R (T::*)(Parameters...));
template <class R, class T, class... Parameters>
Caller<T&, Parameters...> caller_of(R (T::*)(Parameters...) const);

using FastFunction = PyObject* (*)(PyObject*, PyObject* const*, Py_ssize_t);
void add_definition(PyObject* module, PyMethodDef& definition, const char* name, FastFunction run);

// Adds a function with positional arguments; a member function takes its object first. A parameter
// is a PyObject*, a bool, or a reference to what a Box holds. to_python() converts the result.
template <auto Function>
void add_function(PyObject* module, const char* name) {
  static PyMethodDef definition;
  add_definition(module, definition, name, &decltype(caller_of(Function))::template run<Function>);
}

}  // namespace varve::inline v0::python
