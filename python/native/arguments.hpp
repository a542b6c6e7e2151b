// Converts arguments. A wrong type raises TypeError, and a value that does not fit ValueError.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "interpreter.hpp"
#include "varve/named_reader.hpp"
#include "varve/options.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::python {

// `name` is for the message.
Offset to_offset(PyObject* object, const char* name);
std::optional<Offset> to_optional_offset(PyObject* object, const char* name);
std::uint32_t to_uint32(PyObject* object, const char* name);

Timestamp to_timestamp(PyObject* time);
std::optional<std::chrono::milliseconds> to_expiry(PyObject* milliseconds);
Ack to_ack(PyObject* object);
NamedReaderOptions to_reader_options(PyObject* start, bool durable, PyObject* expiry,
                                     PyObject* ack);

// A name, a path or a setting, which has no null character.
std::string to_text(PyObject* object);

// A tuple of "name=value", as a null-terminated array.
class SettingLines {
 public:
  explicit SettingLines(PyObject* tuple) {
    for (Py_ssize_t i = 0, count = PyTuple_Size(tuple); i < count; ++i)
      lines_.push_back(to_text(PyTuple_GetItem(tuple, i)));
    for (const std::string& line : lines_) pointers_.push_back(line.c_str());
    pointers_.push_back(nullptr);
  }

  SettingLines(const SettingLines&) = delete;
  SettingLines& operator=(const SettingLines&) = delete;

  const char* const* get() const noexcept { return pointers_.data(); }

 private:
  std::vector<std::string> lines_;
  std::vector<const char*> pointers_;
};

// Lends the bytes of objects, which stay valid and unchanged without the GIL. It needs the GIL to be
// destroyed.
class Loans {
 public:
  // Of a str as UTF-8, or of a buffer that is no number and holds no addresses. The caller keeps `object` alive.
  Bytes bytes_of(PyObject* object);

  // The same, but None is absent.
  std::optional<Bytes> optional_bytes_of(PyObject* object) {
    if (object == Py_None) return std::nullopt;
    return bytes_of(object);
  }

  // Keeps `object` alive, and returns it.
  PyObject* keep(Ref object) { return kept_.emplace_back(std::move(object)).get(); }

 private:
  std::vector<Ref> kept_;
};

}  // namespace varve::inline v0::python
