// What is process-wide: the scheduling of new threads, their hook, and the chain of SIGBUS handlers.
#include "varve/embedding.hpp"

#include <fcntl.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <csignal>
#include <future>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>

#include "runtime/background_thread.hpp"
#include "support/catch.hpp"
#include "support/child.hpp"
#include "support/comes_true.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/file_storage.hpp"
#include "varve/log.hpp"

namespace varve {
namespace {

template <class Run>
int status_in_child(Run run) {
  return test::Child([&](const test::PipeEnd&, const test::PipeEnd&) { return run(); }).wait();
}

struct Scheduling {
  static Scheduling of_this_thread() {
    cpu_set_t set;
    CPU_ZERO(&set);
    (void)::sched_getaffinity(0, sizeof set, &set);
    return {CPU_COUNT(&set), ::syscall(SYS_sched_getscheduler, 0), ::getpriority(PRIO_PROCESS, 0),
            ::syscall(SYS_ioprio_get, 1, 0)};
  }

  static Scheduling of_new_thread() {
    Scheduling found;
    detail::ServiceThread::start("varve-test", [&] { found = of_this_thread(); }).value().reset();
    return found;
  }

  bool operator==(const Scheduling&) const = default;

  int cores = 0;
  long policy = 0;
  int nice = 0;
  long io_priority = 0;
};

void pin_to_one_core() {
  cpu_set_t one;
  CPU_ZERO(&one);
  CPU_SET(static_cast<std::size_t>(::sched_getcpu()), &one);
  (void)::sched_setaffinity(0, sizeof one, &one);
}

TEST_CASE("embedding: a thread starts with the process's scheduling, not its creator's",
          "[runtime][linux]") {
  const Scheduling process = Scheduling::of_this_thread();
  Scheduling started;
  std::thread([&] {
    pin_to_one_core();
    const sched_param none{};
    (void)::pthread_setschedparam(::pthread_self(), SCHED_BATCH, &none);
    constexpr int idle_io = 3 << 13;
    (void)::syscall(SYS_ioprio_set, 1, 0, idle_io);
    // Only a privileged thread can return to a lower nice value.
    if (::setpriority(PRIO_PROCESS, 0, process.nice - 1) == 0)
      (void)::setpriority(PRIO_PROCESS, 0, 19);
    started = Scheduling::of_new_thread();
  }).join();
  CHECK(started.cores == process.cores);
  CHECK(started.policy == process.policy);
  CHECK(started.nice == process.nice);
  CHECK(started.io_priority == process.io_priority);
}

TEST_CASE("embedding: a thread does not join a main thread that is pinned alone",
          "[runtime][linux]") {
  const int cores = Scheduling::of_this_thread().cores;
  CHECK(status_in_child([&] {
          std::atomic<bool> pinned = false;
          Scheduling started;
          std::thread housekeeping([&] {
            pinned.wait(false);
            started = Scheduling::of_new_thread();
          });
          pin_to_one_core();
          pinned = true;
          pinned.notify_one();
          housekeeping.join();
          return started.cores == cores ? 0 : 1;
        }) == 0);
}

TEST_CASE("embedding: an unprivileged caller of low priority slows no other caller's log",
          "[runtime][linux]") {
  using detail::BackgroundThread;
  const Scheduling process = Scheduling::of_this_thread();
  if (process.policy == SCHED_IDLE) return;
  CHECK(status_in_child([&] {
          const rlimit none{};
          if (::setrlimit(RLIMIT_NICE, &none) != 0 || (::geteuid() == 0 && ::setuid(65534) != 0))
            return 2;
          std::shared_ptr<BackgroundThread> of_idle_caller;
          std::thread([&] {
            const sched_param no_priority{};
            (void)::pthread_setschedparam(::pthread_self(), SCHED_IDLE, &no_priority);
            of_idle_caller = BackgroundThread::shared(BackgroundThread::Kind::recorder).value();
          }).join();
          const auto own = BackgroundThread::shared(BackgroundThread::Kind::recorder).value();
          std::promise<Scheduling> found;
          const auto task = own->add([&] {
            found.set_value(Scheduling::of_this_thread());
            return detail::Deadline();
          });
          auto future = found.get_future();
          task->notify();
          ::_exit(future.get() == process ? 0 : 1);  // without waiting for an idle thread
        }) == 0);
}

TEST_CASE("embedding: the hook has the last word, until it is removed", "[runtime][linux]") {
  const Scheduling process = Scheduling::of_this_thread();
  const auto name = std::make_shared<std::string>();
  set_thread_hook([name](std::string_view given) {
    *name = given;
    pin_to_one_core();
    (void)::setpriority(PRIO_PROCESS, 0, 19);
    throw std::runtime_error("ignored");
  });
  const Scheduling hooked = Scheduling::of_new_thread();
  set_thread_hook({});
  CHECK(*name == "varve-test");
  CHECK(hooked.cores == 1);
  CHECK(hooked.nice == 19);
  CHECK(Scheduling::of_new_thread() == process);
}

TEST_CASE("embedding: the thread for disposals ends, and starts again", "[runtime][linux]") {
  struct Probe final : detail::Disposal {
    explicit Probe(pid_t& into) : thread(into) {}
    ~Probe() override { thread = static_cast<pid_t>(::syscall(SYS_gettid)); }
    pid_t& thread;
  };
  for (int round = 0; round < 2; ++round) {
    pid_t thread = 0;
    detail::queue_disposal(std::make_unique<Probe>(thread));
    REQUIRE(detail::await_disposals());
    REQUIRE(thread != 0);
    const std::string task = "/proc/self/task/" + std::to_string(thread);
    CHECK(test::comes_true([&] { return ::access(task.c_str(), F_OK) != 0; }));
  }
}

// A crash reporter that counts its calls, and passes each on to its predecessor.
template <int Id>
struct Reporter {
  static inline struct sigaction previous {};
  static inline volatile std::sig_atomic_t calls = 0;

  static void install() {
    struct sigaction action {};
    action.sa_flags = SA_SIGINFO;
    action.sa_sigaction = [](int signal, siginfo_t* info, void* context) {
      calls = calls + 1;
      previous.sa_sigaction(signal, info, context);
    };
    ::sigaction(SIGBUS, &action, &previous);
  }
};

TEST_CASE("embedding: a foreign SIGBUS reaches each later handler once", "[runtime]") {
  const test::TempDir directory;
  CHECK(status_in_child([&] {
          std::signal(SIGBUS, [](int) { ::_exit(10 * Reporter<1>::calls + Reporter<2>::calls); });
          restore_sigbus_handler().value();
          Reporter<1>::install();
          restore_sigbus_handler().value();
          Reporter<2>::install();
          for (int i = 0; i < 100; ++i) restore_sigbus_handler().value();
          std::signal(SIGBUS, std::signal(SIGBUS, SIG_DFL));
          restore_sigbus_handler().value();

          const auto storage = open_file_storage(directory.path(), false).value();
          const auto file = storage->open("empty", OpenMode::create).value();
          const auto own = file->map(1, MapMode::read).value();
          if (*static_cast<volatile std::byte*>(own->data()) != std::byte{0} || !own->faulted())
            return 1;
          const int fd = ::open((directory.path() / "empty").c_str(), O_RDONLY | O_CLOEXEC);
          return int{
              *static_cast<volatile char*>(::mmap(nullptr, 1, PROT_READ, MAP_SHARED, fd, 0))};
        }) == 11);
}

TEST_CASE("embedding: too many different SIGBUS handlers are an error", "[runtime]") {
  CHECK(status_in_child([] {
          Result<void> last;
          [&]<int... Id>(std::integer_sequence<int, Id...>) {
            ((Reporter<Id>::install(), last = restore_sigbus_handler()), ...);
          }
          (std::make_integer_sequence<int, 17>());
          return !last && last.error() == Errc::invalid_argument ? 0 : 1;
        }) == 0);
}

TEST_CASE("embedding: each replacement of the SIGBUS handler is logged once", "[runtime]") {
  struct Counter final : Logger {
    void log(const LogEvent& event) override {
      warnings += event.name == "sigbus_handler_replaced" ? 1 : 0;
    }
    int warnings = 0;
  };
  const test::TempDir directory;
  CHECK(status_in_child([&] {
          const auto counter = std::make_shared<Counter>();
          const Options options{.background = Background::manual, .logger = counter};
          restore_sigbus_handler().value();
          Log log = Log::open(directory.path() / "one", options).value();
          if (counter->warnings != 0) return 1;
          std::signal(SIGBUS, SIG_IGN);
          if (!log.tick() || !log.tick() || counter->warnings != 1) return 2;
          if (!restore_sigbus_handler() || !log.tick() || counter->warnings != 1) return 3;
          std::signal(SIGBUS, SIG_DFL);
          return Log::open(directory.path() / "two", options) && counter->warnings == 2 ? 0 : 4;
        }) == 0);
}

}  // namespace
}  // namespace varve
