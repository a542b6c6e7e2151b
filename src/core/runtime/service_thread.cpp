#include "varve/detail/base/service_thread.hpp"

#include <pthread.h>

#include <csignal>
#include <string>
#include <utility>

#include "platform/platform.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/thread_role.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::detail {
namespace {

thread_local ThreadRole current_role = ThreadRole::application;

class PosixThread final : public ServiceThread {
 public:
  explicit PosixThread(std::function<void()> work) : work_(std::move(work)) {}
  ~PosixThread() override {
    if (started_) pthread_join(thread_, nullptr);
  }

  Result<void> run(const char* name) {
    sigset_t all{};
    sigset_t before{};
    sigfillset(&all);
    for (const int fault : {SIGBUS, SIGSEGV, SIGFPE, SIGILL, SIGABRT}) sigdelset(&all, fault);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = create();
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (error != 0) return system_error(error, "starting the thread " + std::string(name));
    platform::name_thread(thread_, name);
    started_ = true;
    return {};
  }

 private:
  // The application's callbacks run on these threads, and musl's default stack is only 128 KiB.
  int create() noexcept {
    constexpr std::size_t stack_bytes_min = 1U << 20U;
    pthread_attr_t attributes{};
    if (const int error = pthread_attr_init(&attributes); error != 0) return error;
    std::size_t stack_bytes = 0;
    pthread_attr_getstacksize(&attributes, &stack_bytes);
    const bool raised = stack_bytes < stack_bytes_min &&
                        pthread_attr_setstacksize(&attributes, stack_bytes_min) == 0;
    const int error =
        pthread_create(&thread_, raised ? &attributes : nullptr, &PosixThread::main, this);
    pthread_attr_destroy(&attributes);
    return error;
  }

  static void* main(void* self) {
    current_role = ThreadRole::service;
    static_cast<PosixThread*>(self)->work_();
    return nullptr;
  }

  std::function<void()> work_;
  bool started_ = false;
  pthread_t thread_{};
};

}  // namespace

ThreadRole thread_role() noexcept { return current_role; }

ThreadRoleScope::ThreadRoleScope(ThreadRole role) noexcept
    : previous_(std::exchange(current_role, role)) {}
ThreadRoleScope::~ThreadRoleScope() { current_role = previous_; }

Result<std::unique_ptr<ServiceThread>> ServiceThread::start(const char* name,
                                                            std::function<void()> work) {
  auto thread = std::make_unique<PosixThread>(std::move(work));
  VARVE_TRY(thread->run(name));
  return std::unique_ptr<ServiceThread>(std::move(thread));
}

}  // namespace varve::inline v0::detail
