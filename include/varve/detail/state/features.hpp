// Features: what is attached to a plain log, as far as that log knows it.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <mutex>

#include "varve/result.hpp"

namespace varve::inline v0::detail {

// A feature may use those after it. They close and end in this order.
enum class Slot : std::uint8_t { replica, async, compaction };

enum class CloseStep : std::uint8_t {
  refuse,  // accept no more calls
  drain,   // finish what was accepted; the log still takes appends
  finish,  // the appender is closed and the log's tasks are stopped; stop what others began
  upkeep,  // only for compaction, at the very end: do this writer's share of a due pass
};

// The log holds none of its locks when it calls these.
//
// gcc inlines the only implementation of a pure virtual function on speculation, which links the
// feature. So a function of such an interface has a body, or its implementation is [[gnu::cold]].
class Feature {
 public:
  virtual ~Feature() = default;

  // Does on the calling thread what its task would do.
  virtual Result<void> tick() { return {}; }
  // Whether the calling thread is in a callback that its work waits for.
  virtual bool runs_here() const noexcept { return false; }
  virtual void close(CloseStep /*step*/) {}
};

// Thread-safe. It owns the features, each of which has a constant `slot`.
class Features {
 public:
  ~Features() {
    for (auto& one : slots_) delete one.exchange(nullptr);
  }

  // Returns the feature, which the first call creates, or Errc::closed if closing began before that.
  template <class T, class Owner>
  Result<T*> attach(Owner& log) {
    if (Feature* const found = find(T::slot)) return static_cast<T*>(found);
    const std::lock_guard lock(mutex_);
    if (is_closing_) return Errc::closed;
    if (find(T::slot) == nullptr) slots_[static_cast<std::size_t>(T::slot)] = new T(log);
    return static_cast<T*>(find(T::slot));
  }

  Feature* find(Slot slot) const noexcept { return slots_[static_cast<std::size_t>(slot)]; }

  Result<void> tick(Slot slot) const {
    return find(slot) != nullptr ? find(slot)->tick() : Result<void>();
  }

  bool runs_here() const noexcept {
    return std::any_of(slots_.begin(), slots_.end(),
                       [](const Feature* one) { return one != nullptr && one->runs_here(); });
  }

  void close(CloseStep step) {
    std::unique_lock lock(mutex_);
    is_closing_ = true;
    lock.unlock();
    for (Feature* const one : slots_)
      if (one != nullptr) one->close(step);
  }

 private:
  std::mutex mutex_;
  bool is_closing_ = false;
  std::array<std::atomic<Feature*>, 3> slots_{};
};

}  // namespace varve::inline v0::detail
