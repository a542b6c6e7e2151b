#include "arguments.hpp"

#include <cstddef>
#include <limits>
#include <string_view>

#include "binding.hpp"
#include "module.hpp"

namespace varve::inline v0::python {
namespace {

// The functions of _data.py, for what is not converted here. The objects are never freed.
struct Converters {
  PyObject* copy_of = nullptr;
  PyObject* milliseconds_of = nullptr;
  PyObject* format = nullptr;  // the name of a memoryview's attribute
} converters;

void set_converters(PyObject* copy_of, PyObject* milliseconds_of) {
  converters = {Ref::share(copy_of).release(), Ref::share(milliseconds_of).release(),
                call(PyUnicode_InternFromString, "format").release()};
}

std::uint64_t to_unsigned(PyObject* object, const char* name, unsigned long long high) {
  const Ref number = call(PyNumber_Index, object);
  const unsigned long long value = trapped(PyLong_AsUnsignedLongLong, number.get());
  if (value <= high && (value != ~0ULL || PyErr_Occurred() == nullptr)) return value;
  trapped(PyErr_Clear);
  refuse(PyExc_ValueError, "%s must be from 0 to %llu, not %S", name, high, number.get());
}

// Nullopt if the str has surrogates. The str owns the bytes.
std::optional<std::string_view> utf8_of(PyObject* str) {
  Py_ssize_t size = 0;
  if (const char* const data = trapped(PyUnicode_AsUTF8AndSize, str, &size))
    return std::string_view(data, static_cast<std::size_t>(size));
  trapped(PyErr_Clear);
  return std::nullopt;
}

bool is_bytes(PyObject* object) { return PyBytes_CheckExact(object) || PyBytes_Check(object); }
bool is_str(PyObject* object) { return PyUnicode_CheckExact(object) || PyUnicode_Check(object); }

// Another thread may change a buffer.
Ref copy_of_buffer(PyObject* object) {
  const bool holds_bytes =
      PyByteArray_CheckExact(object) ||
      (PyMemoryView_Check(object) &&
       utf8_of(call(PyObject_GetAttr, object, converters.format).get()) == "B");
  return holds_bytes ? call(PyBytes_FromObject, object)
                     : call(PyObject_CallFunctionObjArgs, converters.copy_of, object, nullptr);
}

Offset checked_offset(PyObject* object, PyObject* name) {
  return to_offset(object, to_text(name).c_str());
}

}  // namespace

Offset to_offset(PyObject* object, const char* name) {
  return {to_unsigned(object, name, std::numeric_limits<std::uint64_t>::max())};
}

std::optional<Offset> to_optional_offset(PyObject* object, const char* name) {
  if (object == Py_None) return std::nullopt;
  return to_offset(object, name);
}

std::uint32_t to_uint32(PyObject* object, const char* name) {
  return static_cast<std::uint32_t>(
      to_unsigned(object, name, std::numeric_limits<std::uint32_t>::max()));
}

Timestamp to_timestamp(PyObject* time) {
  using Limits = std::numeric_limits<long long>;
  const Ref number = PyIndex_Check(time) != 0 ? call(PyNumber_Index, time)
                                              : call(PyObject_CallFunctionObjArgs,
                                                     converters.milliseconds_of, time, nullptr);
  int overflow = 0;
  const long long value = PyLong_AsLongLongAndOverflow(number.get(), &overflow);
  if (overflow != 0)
    refuse(PyExc_ValueError, "timestamp_ms must be from %lld to %lld, not %S", Limits::min(),
           Limits::max(), number.get());
  return Timestamp(std::chrono::milliseconds(value));
}

std::optional<std::chrono::milliseconds> to_expiry(PyObject* milliseconds) {
  if (milliseconds == Py_None) return std::nullopt;
  return std::chrono::milliseconds(
      to_unsigned(milliseconds, "expire_after_ms", std::numeric_limits<std::int64_t>::max()));
}

Ack to_ack(PyObject* object) {
  const auto name = is_str(object) ? utf8_of(object) : std::nullopt;
  if (name == "os") return Ack::os;
  if (name == "disk") return Ack::disk;
  refuse(PyExc_ValueError, "ack must be 'disk' or 'os', not %R", object);
}

NamedReaderOptions to_reader_options(PyObject* start, bool durable, PyObject* expiry,
                                     PyObject* ack) {
  NamedReaderOptions options{.start = to_optional_offset(start, "start"),
                             .expire_after = to_expiry(expiry),
                             .ack = to_ack(ack)};
  if (durable) options.visible = Visible::durable;
  return options;
}

std::string to_text(PyObject* object) {
  std::string copy(text(Loans().bytes_of(object)));
  if (copy.find('\0') != std::string::npos)
    refuse(PyExc_ValueError, "%R must not contain a null character", object);
  return copy;
}

Bytes Loans::bytes_of(PyObject* object) {
  if (!PyBytes_CheckExact(object) && is_str(object)) {
    if (const auto utf8 = utf8_of(object)) return bytes(*utf8);
    object = keep(call(PyUnicode_AsEncodedString, object, "utf-8", "surrogateescape"));
  } else if (!is_bytes(object)) {
    object = keep(copy_of_buffer(object));
  }
  char* data = nullptr;
  Py_ssize_t size = 0;
  check(PyBytes_AsStringAndSize, object, &data, &size);
  return bytes({data, static_cast<std::size_t>(size)});
}

void add_arguments(PyObject* module) {
  add_function<checked_offset>(module, "checked_offset");
  add_function<set_converters>(module, "set_converters");
}

}  // namespace varve::inline v0::python
