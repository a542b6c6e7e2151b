// Uses most features of the core in the current directory, between two calls of getppid().
#include <unistd.h>

#include <future>
#include <string>

#include "varve/varve.hpp"

namespace {

using namespace varve;

void fill(Log& log) {
  for (int i = 0; i < 200; ++i) {
    const std::string value(i % 50 == 0 ? 100'000 : 1000, 'x');
    const std::string key = std::to_string(i % 20);
    log.append({.key = bytes(key), .value = bytes(value)}, {i % 40 == 0 ? Ack::disk : Ack::os})
        .value();
  }
  log.roll().value();
}

void use(const std::string& name, const Options& options) {
  Log log = Log::open(name, options).value();
  const Log tailer = Log::open(name, {.access = Access::read_only}).value();
  std::promise<void> readable;
  const Watch watch = tailer.watch({0}, [&](const auto&) { readable.set_value(); }).value();
  Reader reader = log.open_reader("worker").value();
  fill(log);
  readable.get_future().wait();
  while (reader.advance()) continue;
  reader.commit().value();
  log.append_async({.key = bytes("key")}, {}, {}).value();
  fill(log);
  log.truncate_suffix({log.end_offset().value - 5}).value();
  log.checkpoint({300}, bytes("state")).value();
  log.truncate_prefix({100}).value();
  log.set_compaction(Compaction{}).value();
  log.compact().value();
  log.snapshot(name + "-backup").value();
  log.close_idle_files();
  fill(log);
  log.close().value();
  restore(name + "-backup", name + "-restored").value();
  salvage(name + "-restored").value();
}

}  // namespace

int main() try {
  (void)::getppid();
  restore_sigbus_handler().value();
  HandlerQueue::open().value().run().value();
  use("plain", {.segment_bytes = 1U << 20U, .file_mode = 0640, .reader_pins = true});
  use("journaled", {.segment_bytes = 1U << 20U, .journal = Journal::open("journal").value()});
  (void)::getppid();
} catch (const varve::Exception&) {
  return 1;
}
