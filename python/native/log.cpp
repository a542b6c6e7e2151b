// A log's offsets, lookups, truncation, compaction and keys.
#include <cstdint>
#include <functional>
#include <type_traits>

#include "arguments.hpp"
#include "binding.hpp"
#include "c/keys.hpp"
#include "module.hpp"
#include "stored_record.hpp"
#include "varve/detail/base/log_handle.hpp"
#include "varve/log_store.hpp"
#include "varve/write_ahead.hpp"

namespace varve::inline v0::python {
namespace {

// For a member of Log, or a function of one, that has no other parameter.
template <auto Function>
std::invoke_result_t<decltype(Function), Log&> on_log(const SharedLog& log) {
  detail::check_here(*log).value();  // a forked child would get the offsets of the past
  return without_gil([&] { return std::invoke(Function, *log); });
}

Result<void> close_log(const SharedLog& log) {
  return without_gil([&] { return log->close(); });
}

std::uint32_t epoch_of(const SharedLog& log) { return on_log<&Log::epoch>(log).value; }

Ref read_one(const SharedLog& log, PyObject* offset) {
  const Offset at = to_offset(offset, "offset");
  return to_stored_record(without_gil([&] { return log->read(at); }).value());
}

Result<Offset> find_time(const SharedLog& log, PyObject* timestamp_ms) {
  const Timestamp time = to_timestamp(timestamp_ms);
  return without_gil([&] { return log->find(time); });
}

Result<Offset> find_append_time(const SharedLog& log, PyObject* append_time_ms) {
  const Timestamp time = to_timestamp(append_time_ms);
  return without_gil([&] { return log->find_append_time(time); });
}

Result<void> truncate_prefix(const SharedLog& log, PyObject* new_start) {
  const Offset start = to_offset(new_start, "new_start");
  return without_gil([&] { return log->truncate_prefix(start); });
}

Result<void> truncate_suffix(const SharedLog& log, PyObject* new_end) {
  const Offset end = to_offset(new_end, "new_end");
  return without_gil([&] { return log->truncate_suffix(end); });
}

Result<void> restart_log(const SharedLog& log, PyObject* offset) {
  const Offset at = to_offset(offset, "offset");
  return without_gil([&] { return restart_at(*log, at); });
}

Ref compact(const SharedLog& log, bool dry_run) {
  const auto done = without_gil([&] { return log->compact({.dry_run = dry_run}); }).value();
  return tuple_of(done.cleaned_offset, done.bytes_before, done.bytes_after, done.records_before,
                  done.records_removed, done.tombstones_removed, done.tombstones_kept,
                  done.segments_left_alone);
}

Result<std::uint64_t> key_usage(const SharedLog& log, PyObject* key_id) {
  const std::uint32_t id = to_uint32(key_id, "a key id");
  return without_gil([&] { return c::uses_of_key(*log, id); });
}

Result<void> retire_key(const SharedLog& log, PyObject* key_id) {
  const std::uint32_t id = to_uint32(key_id, "a key id");
  return without_gil([&] { return log->retire_key(id); });
}

}  // namespace

void add_logs(PyObject* module) {
  add_function<close_log>(module, "close_log");
  add_function<on_log<&Log::sync>>(module, "sync");
  add_function<on_log<&Log::roll>>(module, "roll");
  add_function<on_log<&Log::start_offset>>(module, "start_offset");
  add_function<on_log<&Log::end_offset>>(module, "end_offset");
  add_function<on_log<&Log::durable_offset>>(module, "durable_offset");
  add_function<on_log<&Log::remove_checkpoint>>(module, "remove_checkpoint");
  add_function<on_log<&replay_start>>(module, "replay_start");
  add_function<epoch_of>(module, "epoch");
  add_function<read_one>(module, "read_one");
  add_function<find_time>(module, "find_time");
  add_function<find_append_time>(module, "find_append_time");
  add_function<truncate_prefix>(module, "truncate_prefix");
  add_function<truncate_suffix>(module, "truncate_suffix");
  add_function<restart_log>(module, "restart_at");
  add_function<compact>(module, "compact");
  add_function<key_usage>(module, "key_usage");
  add_function<retire_key>(module, "retire_key");
}

}  // namespace varve::inline v0::python
