// start_thread: a thread of the replication's in somebody else's process.
#pragma once

#include <pthread.h>

#include <csignal>
#include <thread>
#include <utility>

namespace varve::inline v0::raft {

// Blocks the calling thread's signals, which threads that it starts meanwhile inherit.
class SignalsBlocked {
 public:
  SignalsBlocked() noexcept {
    sigset_t all{};
    sigfillset(&all);
    for (const int fault : {SIGBUS, SIGSEGV, SIGFPE, SIGILL, SIGABRT}) sigdelset(&all, fault);
    pthread_sigmask(SIG_SETMASK, &all, &before_);
  }
  SignalsBlocked(const SignalsBlocked&) = delete;
  SignalsBlocked& operator=(const SignalsBlocked&) = delete;
  ~SignalsBlocked() { pthread_sigmask(SIG_SETMASK, &before_, nullptr); }

 private:
  sigset_t before_{};
};

// Signals that are no fault of its own are for the host's threads, which may wait for them.
template <class Work>
std::thread start_thread(Work work) {
  const SignalsBlocked blocked;
  return std::thread(std::move(work));
}

}  // namespace varve::inline v0::raft
