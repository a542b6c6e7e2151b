#include "varve/detail/base/service_thread.hpp"

#include <dlfcn.h>
#include <pthread.h>

#include <atomic>
#include <csignal>
#include <mutex>
#include <string>
#include <utility>

#include "platform/platform.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/thread_role.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/embedding.hpp"

namespace varve::inline v0::detail {
namespace {

thread_local ThreadRole current_role = ThreadRole::application;

// Never destroyed, so that starting a thread needs no lock that a fork could leave held.
struct InstalledHook {
  ThreadHook call{};
  const InstalledHook* replaced = nullptr;  // keeps it reachable for leak checkers
};

constinit std::atomic<const InstalledHook*> installed_hook{nullptr};
constinit std::atomic<bool> has_started_thread{false};

class PosixThread final : public ServiceThread {
 public:
  PosixThread(const char* name, std::function<void()> work, bool detached)
      : name_(name), work_(std::move(work)), detached_(detached) {}
  ~PosixThread() override {
    if (joinable_) pthread_join(thread_, nullptr);
  }

  // After success, a detached thread owns this object.
  Result<void> run() {
    if (!has_started_thread.exchange(true)) stay_loaded(&has_started_thread);
    const std::lock_guard lock(starting_);
    sigset_t all{};
    sigset_t before{};
    sigfillset(&all);
    for (const int fault : {SIGBUS, SIGSEGV, SIGFPE, SIGILL, SIGABRT}) sigdelset(&all, fault);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    const int error = create();
    pthread_sigmask(SIG_SETMASK, &before, nullptr);
    if (error != 0) return system_error(error, "starting the thread " + name_);
    // Not left to the thread, which might never get to run on the core that it has inherited.
    platform::give_process_cores_and_policy(thread_);
    platform::name_thread(thread_, name_.c_str());
    if (detached_) pthread_detach(thread_);
    joinable_ = !detached_;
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

  static void* main(void* argument) {
    auto* const self = static_cast<PosixThread*>(argument);
    current_role = ThreadRole::service;
    self->prepare();
    self->work_();
    if (self->detached_) delete self;
    return nullptr;
  }

  void prepare() noexcept {
    { const std::lock_guard creator_is_done(starting_); }
    platform::take_process_priorities();
    annotate_acquire(&installed_hook);
    if (hook_ != nullptr && hook_->call) (void)guarded([this] { hook_->call(name_); });
  }

  const std::string name_;
  const std::function<void()> work_;
  const bool detached_;
  const InstalledHook* const hook_ = installed_hook.load();
  std::mutex starting_;
  bool joinable_ = false;
  pthread_t thread_{};
};

}  // namespace

ThreadRole thread_role() noexcept { return current_role; }

ThreadRoleScope::ThreadRoleScope(ThreadRole role) noexcept
    : previous_(std::exchange(current_role, role)) {}
ThreadRoleScope::~ThreadRoleScope() { current_role = previous_; }

Result<std::unique_ptr<ServiceThread>> ServiceThread::start(const char* name,
                                                            std::function<void()> work) {
  auto thread = std::make_unique<PosixThread>(name, std::move(work), false);
  VARVE_TRY(thread->run());
  return std::unique_ptr<ServiceThread>(std::move(thread));
}

Result<void> ServiceThread::start_detached(const char* name, std::function<void()> work) {
  auto thread = std::make_unique<PosixThread>(name, std::move(work), true);
  VARVE_TRY(thread->run());
  [[maybe_unused]] const PosixThread* const deletes_itself = thread.release();
  return {};
}

void stay_loaded(const void* address) noexcept {
  Dl_info image{};
  if (::dladdr(address, &image) != 0 && image.dli_fname != nullptr)
    (void)::dlopen(image.dli_fname, RTLD_NOW | RTLD_NOLOAD | RTLD_NODELETE);
}

}  // namespace varve::inline v0::detail

void varve::set_thread_hook(ThreadHook hook) {
  auto* const installed = new detail::InstalledHook{std::move(hook)};
  detail::annotate_release(&detail::installed_hook);
  installed->replaced = detail::installed_hook.exchange(installed);
}
