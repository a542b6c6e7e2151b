#include "events.hpp"

#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "arguments.hpp"
#include "binding.hpp"
#include "module.hpp"

namespace varve::inline v0::python {
namespace {

struct QueuedEvent {
  using Value = std::variant<std::int64_t, double, std::string>;

  explicit QueuedEvent(const LogEvent& event) : level(event.level), name(event.name) {
    for (const LogField& field : event.fields) {
      Value& value = fields.emplace_back(field.name, Value()).second;
      std::visit([&](auto held) { value = owned(held); }, field.value);
    }
  }

  static Value owned(std::string_view held) { return std::string(held); }
  static Value owned(std::int64_t held) { return held; }
  static Value owned(double held) { return held; }

  LogLevel level;
  std::string name;
  std::vector<std::pair<std::string, Value>> fields;
};

Ref event_to_python(const QueuedEvent& event) {
  Ref fields = list_of(event.fields, [](const auto& field) {
    const auto& [name, value] = field;
    if (const auto* string = std::get_if<std::string>(&value))
      return tuple_of(to_str(name), to_str(*string));
    if (const auto* seconds = std::get_if<double>(&value)) return tuple_of(to_str(name), *seconds);
    return tuple_of(to_str(name), std::get<std::int64_t>(value));
  });
  return tuple_of(static_cast<int>(event.level), to_str(event.name), std::move(fields));
}

// Adding never waits for Python. A forked child leaves the queue alone.
class EventQueue {
 public:
  explicit EventQueue(LogLevel lowest) : level_(lowest) {}

  LogLevel level() const noexcept { return level_; }

  void add(const LogEvent& event) {
    if (!owner_.is_here()) return;
    const std::lock_guard lock(mutex_);
    if (has_ended_) return;
    // Routine events cannot take the place of warnings and errors.
    if (waiting_.size() < (event.level < LogLevel::warn ? waiting_max / 2 : waiting_max))
      waiting_.emplace_back(event);
    else
      ++dropped_;
    changed_.notify_one();
  }

  void end() {
    if (!owner_.is_here()) return;
    const std::lock_guard lock(mutex_);
    has_ended_ = true;
    changed_.notify_one();
  }

  // Waits for events, and returns them with the number of dropped ones. None come after the end.
  std::pair<std::vector<QueuedEvent>, std::uint64_t> take() {
    if (!owner_.is_here()) return {};
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return has_ended_ || !waiting_.empty(); });
    return {std::exchange(waiting_, {}), std::exchange(dropped_, 0)};
  }

 private:
  static constexpr std::size_t waiting_max = 8192;

  const Owner owner_{};
  const LogLevel level_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<QueuedEvent> waiting_;
  std::uint64_t dropped_ = 0;
  bool has_ended_ = false;
};

using SharedEvents = std::shared_ptr<EventQueue>;

class QueueLogger final : public Logger {
 public:
  explicit QueueLogger(SharedEvents queue) : queue_(std::move(queue)) {}
  ~QueueLogger() override { queue_->end(); }

  LogLevel level() const noexcept override { return queue_->level(); }
  void log(const LogEvent& event) override { queue_->add(event); }

 private:
  SharedEvents queue_;
};

Ref open_events(PyObject* level) {
  return box<SharedEvents>(
      std::make_shared<EventQueue>(static_cast<LogLevel>(to_uint32(level, "level"))));
}

Ref take_events(const SharedEvents& queue) {
  const auto taken = without_gil([&] { return queue->take(); });
  return tuple_of(list_of(taken.first, event_to_python), taken.second);
}

void end_events(const SharedEvents& queue) { queue->end(); }

}  // namespace

std::shared_ptr<Logger> to_logger(PyObject* events) {
  if (events == Py_None) return nullptr;
  return std::make_shared<QueueLogger>(unbox<SharedEvents>(events));
}

void add_events(PyObject* module) {
  add_box<SharedEvents>(module, "varve._native.Events");
  add_function<open_events>(module, "open_events");
  add_function<take_events>(module, "take_events");
  add_function<end_events>(module, "end_events");
}

}  // namespace varve::inline v0::python
