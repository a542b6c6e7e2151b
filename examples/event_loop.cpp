// Appends and follows a log from one poll() loop, which never waits for the disk.
//
//   event_loop DIRECTORY
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <cerrno>
#include <functional>
#include <iostream>
#include <mutex>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <varve/varve.hpp>

namespace {

// Runs tasks from other threads. A real loop polls its sockets beside the eventfd.
class Loop {
 public:
  Loop() {
    if (wake_ < 0) throw std::system_error(errno, std::generic_category(), "eventfd");
  }
  Loop(const Loop&) = delete;
  Loop& operator=(const Loop&) = delete;
  ~Loop() { ::close(wake_); }

  // Returns a handler that passes its result to `task` on the loop's thread.
  template <class Task>
  auto handler(const Task& task) {
    return [this, task](const auto& result) {
      const std::lock_guard lock(mutex_);
      tasks_.emplace_back([task, result] { task(result); });
      ::eventfd_write(wake_, 1);
    };
  }

  void run_once() {
    pollfd readable{wake_, POLLIN, 0};
    eventfd_t count = 0;
    if (::poll(&readable, 1, -1) > 0) ::eventfd_read(wake_, &count);
    std::unique_lock lock(mutex_);
    const auto tasks = std::exchange(tasks_, {});
    lock.unlock();
    for (const auto& task : tasks) task();
  }

 private:
  int wake_ = ::eventfd(0, EFD_CLOEXEC);
  std::mutex mutex_;
  std::vector<std::function<void()>> tasks_;
};

void run(const char* directory) {
  constexpr int total = 10'000;
  int queued = 0;
  int durable = 0;
  int seen = 0;
  Loop loop;  // outlives the log, whose close() may call handlers
  varve::Log log = varve::Log::open(directory, {.async_bytes_max = 64u << 10}).value();

  varve::Reader reader = log.reader(log.end_offset());
  varve::Watch watch;
  std::function<void(const varve::Result<void>&)> follow = [&](const auto& ready) {
    ready.value();
    while (reader.advance()) ++seen;
    reader.status().value();
    watch = reader.watch(loop.handler(follow)).value();
  };
  follow({});

  const auto stored = loop.handler([&](const varve::Result<varve::OffsetRange>& offsets) {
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
    loop.run_once();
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
