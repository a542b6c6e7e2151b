// Opens readers, and makes Cursor the base class of varve.Reader.
#include <optional>
#include <string>
#include <utility>

#include "arguments.hpp"
#include "binding.hpp"
#include "c/until.hpp"
#include "cursor.hpp"
#include "module.hpp"
#include "varve/detail/base/log_handle.hpp"

namespace varve::inline v0::python {
namespace {

Ref make_reader(PyObject* reader_class, const SharedLog& log, Reader reader, Cursor::Kind kind) {
  return box_as<Cursor>(reinterpret_cast<PyTypeObject*>(reader_class), log, std::move(reader),
                        kind);
}

Ref read_from(PyObject* reader_class, const SharedLog& log, PyObject* start, PyObject* until,
              bool follows, bool durable, bool newest_first) {
  if (follows && newest_first)
    refuse(PyExc_ValueError, "follow and newest_first exclude each other");
  const std::optional<Offset> from = to_optional_offset(start, "start");
  const Visible visible = durable ? Visible::durable : Visible::acknowledged;
  const ReadOptions options{to_optional_offset(until, "until"), visible, newest_first};
  if (from) c::check_until(*from, "start", options).value();
  Reader reader = without_gil([&] {
    const auto edge = [&] {
      return newest_first ? detail::appended_end(*log) : log->start_offset();
    };
    return log->reader(from ? *from : edge(), options);
  });
  return make_reader(reader_class, log, std::move(reader), {visible, follows, false, newest_first});
}

Ref open_reader(PyObject* reader_class, const SharedLog& log, PyObject* name, PyObject* start,
                bool follows, bool durable, PyObject* expire_after_ms, PyObject* ack) {
  const NamedReaderOptions options = to_reader_options(start, durable, expire_after_ms, ack);
  const std::string position = to_text(name);
  Reader reader = without_gil([&] { return log->open_reader(position, options); }).value();
  return make_reader(reader_class, log, std::move(reader), {options.visible, follows, true});
}

PyObject* iterate(PyObject* reader) {
  return shielded([&] {
    Box<Cursor>::content_of(reader).value->begin_iteration();
    return Ref::share(reader);
  });
}

// Null without an exception ends the iteration.
PyObject* next_record(PyObject* reader) {
  return shielded([&] { return Box<Cursor>::content_of(reader).value->next(); });
}

}  // namespace

void add_readers(PyObject* module) {
  add_box<Cursor>(module, "varve._native.Cursor", slot(Py_tp_iter, iterate),
                  slot(Py_tp_iternext, next_record));
  add_function<read_from>(module, "read");
  add_function<open_reader>(module, "open_reader");
  add_function<&Cursor::poll>(module, "reader_poll");
  add_function<&Cursor::begin_turn>(module, "reader_begin_turn");
  add_function<&Cursor::continue_turn>(module, "reader_continue_turn");
  add_function<&Cursor::watch>(module, "reader_watch");
  add_function<&Cursor::seek>(module, "reader_seek");
  add_function<&Cursor::commit>(module, "reader_commit");
  add_function<&Cursor::dropped>(module, "reader_dropped");
  add_function<&Cursor::at_end>(module, "reader_at_end");
  add_function<&Cursor::at_batch_end>(module, "reader_at_batch_end");
  add_function<&Cursor::close>(module, "reader_close");
  add_function<&Cursor::follows>(module, "reader_follows");
  add_function<&Cursor::may_wait>(module, "reader_may_wait");
  add_function<&Cursor::offset>(module, "reader_offset");
  add_function<&Cursor::begin_iteration>(module, "reader_begin_iteration");
  add_function<&Cursor::is_ended_by_close>(module, "reader_is_ended_by_close");
}

}  // namespace varve::inline v0::python
