#include "completions.hpp"

#include <utility>

#include "binding.hpp"
#include "module.hpp"
#include "varve/log_store.hpp"

namespace varve::inline v0::python {
namespace {

Ref open_completions() { return box<Completions>(Completions{HandlerQueue::open().value()}); }

int descriptor_of(Completions& completions) { return completions.queue.descriptor(); }

Ref take_completions(Completions& completions) {
  completions.queue.run().value();
  Ref list = list_of(completions.results, [](const auto& result) {
    const auto& [tag, offsets] = result;
    return tuple_of(tag, offsets ? to_python(offsets->begin) : to_exception(offsets.error()));
  });
  completions.results.clear();
  return list;
}

Result<void> start_sync(const SharedLog& log, Completions& completions, PyObject* tag) {
  SyncHandler done = completions.watch_handler(to_tag(tag));
  return without_gil([&] { return sync_async(*log, std::move(done)); });
}

Ref watch_room(const SharedLog& log, Completions& completions, PyObject* tag) {
  PendingWatch pending(completions, tag);
  pending.watch = without_gil([&] { return log->watch_room(*pending.ready); }).value();
  return box<PendingWatch>(std::move(pending));
}

}  // namespace

void Watchers::add(const PendingWatch& pending) {
  const std::lock_guard lock(mutex_);
  if (has_ended_) return (*pending.ready)({});
  std::erase_if(waiting_, [](const auto& watcher) { return watcher.expired(); });
  waiting_.push_back(pending.ready);
}

void Watchers::wake() {
  if (!owner_.is_here()) return;
  const std::lock_guard lock(mutex_);
  for (const auto& watcher : std::exchange(waiting_, {}))
    if (const auto ready = watcher.lock()) (*ready)({});
}

void Watchers::end() {
  {
    const std::lock_guard lock(mutex_);
    has_ended_ = true;
  }
  wake();
}

void add_completions(PyObject* module) {
  add_box<Completions>(module, "varve._native.Completions");
  add_box<PendingWatch>(module, "varve._native.Watch");
  add_function<open_completions>(module, "open_completions");
  add_function<descriptor_of>(module, "descriptor_of");
  add_function<take_completions>(module, "take_completions");
  add_function<start_sync>(module, "start_sync");
  add_function<watch_room>(module, "watch_room");
}

}  // namespace varve::inline v0::python
