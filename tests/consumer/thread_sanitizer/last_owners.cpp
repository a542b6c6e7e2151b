// A correct program in which threads take turns, so that each of them in turn frees what varve
// shares between them. The turns use relaxed atomics, which hide nothing from the sanitizer.
#include <atomic>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <thread>

#include <varve/varve.hpp>

namespace {

using namespace varve;

// Another thread keeps what `take` returns while this one runs `change`, and then destroys it.
template <class Take>
void hold_during(Take take, const std::function<void()>& change) noexcept {
  std::atomic<int> step = 0;
  const auto await = [&step](int wanted) {
    while (step.load(std::memory_order_relaxed) < wanted)
      std::this_thread::sleep_for(std::chrono::milliseconds(1));
  };
  const std::jthread holder([&] {
    const auto held = take();
    step.store(1, std::memory_order_relaxed);
    await(2);
  });
  await(1);
  change();
  step.store(2, std::memory_order_relaxed);
}

void fill(Log& log) {
  const std::string value(1000, 'x');
  for (int i = 0; i < 200; ++i) {
    const std::string key = std::to_string(i % 50);
    log.append({.key = bytes(key), .value = bytes(value)}, {i % 20 == 0 ? Ack::disk : Ack::os})
        .value();
  }
  log.roll().value();
}

Reader reader_at(const Log& log, Offset from) {
  Reader reader = log.reader(from);
  reader.advance();
  return reader;
}

void append_and_watch(Log& log) {
  std::promise<void> appended;
  std::promise<void> readable;
  const Watch watch =
      log.watch(log.end_offset(), [&](const auto&) { readable.set_value(); }).value();
  log.append_async({.key = bytes("key")}, {}, [&](const auto&) { appended.set_value(); }).value();
  appended.get_future().wait();
  readable.get_future().wait();
}

void change_beside_readers(Log& log, const Log& source) {
  const std::function<void()> changes[] = {
      [&] { fill(log); },
      [&] { append_and_watch(log); },
      [&] { log.truncate_prefix(log.start_offset() + 100).value(); },
      [&] { log.truncate_suffix({log.end_offset().value - 20}).value(); },
      [&] { log.checkpoint(log.start_offset(), bytes("state")).value(); },
      [&] { log.remove_checkpoint().value(); },
      [&] {
        log.set_compaction(Compaction{}).value();
        log.compact().value();
        log.set_compaction(std::nullopt).value();
      }};
  for (const auto& change : changes) {
    for (const bool at_end : {false, true}) {
      fill(log);
      log.append({.key = bytes("last")}).value();
      const Offset from = at_end ? Offset{log.end_offset().value - 1} : log.start_offset();
      hold_during([&] { return reader_at(source, from); },
                  [&] {
                    change();
                    for (const RecordView& record : source.reader(log.start_offset())) (void)record;
                  });
    }
  }
}

void outlive(const std::function<Log()>& open) {
  std::optional<Log> log = open();
  fill(*log);
  hold_during([&] { return reader_at(*log, log->start_offset()); }, [&] { log.reset(); });
  log = open();
  hold_during([&] { return log->open_reader("worker").value(); },
              [&] {
                fill(*log);
                log.reset();
              });
  log = open();
  hold_during([&] { return log->pin(log->start_offset()).value(); }, [&] { log.reset(); });
  log = open();
  std::optional<Error> error = log->read(log->end_offset() + 1).error();
  hold_during([&] { return *error; },
              [&] {
                if (error->message().empty()) std::abort();
                error.reset();
              });
}

void run(const std::function<Log(const std::string&, const Options&)>& open,
         const Options& options) {
  outlive([&] { return open("closing", options); });
  Log shared = open("shared", options);
  change_beside_readers(shared, shared);
  Log followed = open("followed", options);
  change_beside_readers(followed, open("followed", {.access = Access::read_only}));
}

}  // namespace

int main() try {
  Options options{.segment_bytes = 64u << 10};
  std::map<std::string, std::shared_ptr<StorageBackend>> storages;
  run(
      [&](const std::string& name, const Options& with) {
        return Log::open(storages.emplace(name, make_memory_storage()).first->second, with).value();
      },
      options);
  run([](const auto& name, const Options& with) { return Log::open(name, with).value(); }, options);
  options.journal = Journal::open("journal").value();
  run([](const auto& name, const Options& with) { return Log::open(name + "-2", with).value(); },
      options);
} catch (const Exception&) {
  return 1;
}
