// Converts C++ values to Python objects.
#pragma once

#include <chrono>
#include <concepts>
#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>

#include "interpreter.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::python {

inline Ref none() noexcept { return Ref::share(Py_None); }

inline Ref to_python(Ref object) noexcept { return object ? std::move(object) : none(); }

template <class Number>
requires std::is_arithmetic_v<Number> Ref to_python(Number number) {
  if constexpr (std::same_as<Number, bool>)
    return Ref::share(number ? Py_True : Py_False);
  else if constexpr (std::floating_point<Number>)
    return call(PyFloat_FromDouble, number);
  else if constexpr (std::signed_integral<Number>)
    return call(PyLong_FromLongLong, number);
  else
    return call(PyLong_FromUnsignedLongLong, number);
}

inline Ref to_python(Offset offset) { return to_python(offset.value); }

inline Ref to_python(OffsetRange range) {
  return call(PyObject_CallFunctionObjArgs, reinterpret_cast<PyObject*>(&PyRange_Type),
              to_python(range.begin).get(), to_python(range.end).get(), nullptr);
}

// Gives bytes.
inline Ref to_python(std::string_view data) {
  return call(PyBytes_FromStringAndSize, data.data(), static_cast<Py_ssize_t>(data.size()));
}
inline Ref to_python(Bytes data) { return to_python(text(data)); }

template <class T>
Ref to_python(const std::optional<T>& value) {
  return value ? to_python(*value) : none();
}

// Throws the error.
template <class T>
Ref to_python(const Result<T>& result) {
  if constexpr (std::is_void_v<T>) {
    result.value();
    return none();
  } else {
    return to_python(result.value());
  }
}

// Gives a str. Bytes that are not UTF-8 become surrogates, which an append turns back.
inline Ref to_str(std::string_view name) {
  return call(PyUnicode_DecodeUTF8, name.data(), static_cast<Py_ssize_t>(name.size()),
              "surrogateescape");
}

template <class... Items>
Ref tuple_of(Items&&... items) {
  return call(PyTuple_Pack, Py_ssize_t{sizeof...(items)},
              to_python(std::forward<Items>(items)).get()...);
}

// A list with the Ref that `convert` returns for each item.
template <class Items, class Convert>
Ref list_of(const Items& items, const Convert& convert) {
  Ref list = call(PyList_New, 0);
  for (const auto& item : items) check(PyList_Append, list.get(), convert(item).get());
  return list;
}

}  // namespace varve::inline v0::python
