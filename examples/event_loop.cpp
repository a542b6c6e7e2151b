// Appends and follows a log from one poll() loop, which never waits for the disk.
//
//   event_loop DIRECTORY
#include <poll.h>

#include <functional>
#include <iostream>
#include <string>
#include <system_error>

#include <varve/varve.hpp>

namespace {

void run(const char* directory) {
  constexpr int total = 10'000;
  int queued = 0;
  int durable = 0;
  int seen = 0;
  auto queue = varve::HandlerQueue::open().value();
  varve::Log log = varve::Log::open(directory, {.async_bytes_max = 64u << 10}).value();

  varve::Reader reader = log.reader(log.end_offset());
  varve::Watch watch;
  std::function<void(const varve::Result<void>&)> follow = [&](const auto& ready) {
    ready.value();
    while (reader.advance()) ++seen;
    reader.status().value();
    watch = reader.watch(queue.wrap(follow)).value();
  };
  follow({});

  const auto stored = queue.wrap([&](const varve::Result<varve::OffsetRange>& offsets) {
    durable += static_cast<int>(offsets.value().size());
  });
  while (durable < total || seen < total) {
    for (; queued < total; ++queued) {
      const std::string value = "order " + std::to_string(queued);
      const auto accepted = log.append_async({.value = varve::bytes(value)}, {}, stored);
      // Back-pressure: continue when a handler has run.
      if (!accepted && accepted.error().code() == std::errc::resource_unavailable_try_again) break;
      accepted.value();
    }
    pollfd readable{queue.descriptor(), POLLIN, 0};  // a real loop also polls its sockets
    if (::poll(&readable, 1, -1) > 0) queue.run().value();
  }
  std::cout << durable << " records are durable, and " << seen << " were read\n";
}

}  // namespace

int main(int argc, char** argv) try {
  if (argc != 2) {
    std::cerr << "usage: event_loop DIRECTORY\n";
    return 2;
  }
  run(argv[1]);
} catch (const std::exception& error) {
  std::cerr << error.what() << '\n';
  return 1;
}
