// Runner: which thread is at something, so that what it calls can tell.
#pragma once

#include <atomic>
#include <thread>

namespace varve::inline v0::detail {

class Runner {
 public:
  // The calling thread is at it until the end of this scope.
  class Scope {
   public:
    explicit Scope(Runner& runner) noexcept : runner_(runner) {
      runner_.id_.store(std::this_thread::get_id());
    }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;
    ~Scope() { runner_.id_.store({}); }

   private:
    Runner& runner_;
  };

  bool runs() const noexcept { return id_.load() != std::thread::id(); }
  bool runs_here() const noexcept { return id_.load() == std::this_thread::get_id(); }

 private:
  std::atomic<std::thread::id> id_{};
};

}  // namespace varve::inline v0::detail
