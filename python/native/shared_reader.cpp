// A SharedReader that any thread may close.
#include "varve/shared_reader.hpp"

#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "arguments.hpp"
#include "binding.hpp"
#include "completions.hpp"
#include "cursor.hpp"
#include "deadline.hpp"
#include "module.hpp"
#include "stored_record.hpp"
#include "varve/detail/base/log_handle.hpp"

namespace varve::inline v0::python {
namespace {

class Pool {
 public:
  explicit Pool(Reader reader)
      : jobs_(SharedReader(std::move(reader)), Closed{"the reader is closed"}) {}

  // Null after the timeout.
  Ref take(PyObject* timeout) {
    for (const Deadline deadline(timeout);; check_signals()) {
      const auto jobs = get();
      const std::chrono::milliseconds slice = deadline.slice();
      auto job = without_gil([&] { return jobs->take(slice); }).value();
      if (job) return to_stored_record(*std::move(job));
      if (slice.count() == 0) return {};
    }
  }

  Result<void> done(PyObject* offset) {
    const auto jobs = get();
    const Offset job = to_offset(offset, "offset");
    return without_gil([&] { return jobs->done(job); });
  }

  Result<void> skip_to(PyObject* offset) {
    const auto jobs = get();
    const Offset to = to_offset(offset, "offset");
    return without_gil([&] { return jobs->skip_to(to); });
  }

  // Fails if it or its log is closed.
  Result<void> check_open(const SharedLog& log) {
    get();
    return detail::check_open(*log);
  }
  bool is_here() const { return owner_.is_here(); }

  Ref watch(Completions& completions, PyObject* tag) {
    const auto jobs = get();
    PendingWatch pending(completions, tag);
    pending.watch = without_gil([&] { return jobs->watch(*pending.ready); }).value();
    watchers_.add(pending);
    return box<PendingWatch>(std::move(pending));
  }

  std::uint64_t dropped() {
    const auto jobs = get();
    return without_gil([&] { return jobs->dropped(); });
  }

  void stop() { end(jobs_.find()); }
  void close() { end(jobs_.close()); }

 private:
  std::shared_ptr<SharedReader> get() {
    if (!is_here()) throw Closed{inherited_reader};
    return jobs_.get();
  }

  void end(const std::shared_ptr<SharedReader>& jobs) {
    if (!jobs) return;
    without_gil([&] { jobs->stop(); });
    watchers_.end();
  }

  const Owner owner_{};
  Closable<SharedReader> jobs_;
  Watchers watchers_;
};

Ref open_pool(const SharedLog& log, PyObject* name, PyObject* start, bool durable,
              PyObject* expire_after_ms, PyObject* ack) {
  const NamedReaderOptions options = to_reader_options(start, durable, expire_after_ms, ack);
  const std::string position = to_text(name);
  return box<Pool>(without_gil([&] { return log->open_reader(position, options); }).value());
}

}  // namespace

void add_shared_readers(PyObject* module) {
  add_box<Pool>(module, "varve._native.Pool");
  add_function<open_pool>(module, "open_pool");
  add_function<&Pool::take>(module, "pool_take");
  add_function<&Pool::done>(module, "pool_done");
  add_function<&Pool::skip_to>(module, "pool_skip_to");
  add_function<&Pool::check_open>(module, "pool_check_open");
  add_function<&Pool::is_here>(module, "pool_is_here");
  add_function<&Pool::watch>(module, "pool_watch");
  add_function<&Pool::dropped>(module, "pool_dropped");
  add_function<&Pool::stop>(module, "pool_stop");
  add_function<&Pool::close>(module, "pool_close");
}

}  // namespace varve::inline v0::python
