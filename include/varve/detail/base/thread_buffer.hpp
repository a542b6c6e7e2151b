// ThreadBuffer<T>: a buffer that a thread keeps, so that using one costs no allocation.
#pragma once

#include <atomic>
#include <cstddef>
#include <new>
#include <utility>

#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/base/thread_exit.hpp"

namespace varve::inline v0::detail {

// Taken from its thread while it is used: a storage or an observer that an append calls may append
// to another log. T() allocates nothing. The host may use varve while the thread ends, when what
// the thread kept is destroyed already.
//
// A buffer of more than 8 MiB is not kept, and all threads together keep 64 MiB of those above
// 64 KiB: a host may have a thousand threads that each append one large batch now and then.
template <class T>
class ThreadBuffer {
 public:
  ThreadBuffer() : value_(place.value ? std::exchange(*place.value, T()) : T()) {
    give_up(counted_bytes(value_));
  }
  ThreadBuffer(const ThreadBuffer&) = delete;
  ThreadBuffer& operator=(const ThreadBuffer&) = delete;
  ~ThreadBuffer() {
    if ((!place.value && !make_place()) || !may_keep(counted_bytes(value_))) return;
    give_up(counted_bytes(*place.value));  // an append within this one left that
    *place.value = std::move(value_);
  }

  T& operator*() noexcept { return value_; }
  T* operator->() noexcept { return &value_; }

 private:
  static constexpr std::size_t small_bytes = 64u << 10;  // any thread may keep so much
  static constexpr std::size_t bytes_max = 8u << 20;
  static constexpr std::size_t all_bytes_max = 64u << 20;

  static std::size_t bytes_of(const T& value) noexcept {
    if constexpr (requires { value.kept_bytes(); })
      return value.kept_bytes();
    else
      return value.capacity() * sizeof value[0];
  }

  static std::size_t counted_bytes(const T& value) noexcept {
    const std::size_t bytes = bytes_of(value);
    return bytes > small_bytes ? bytes : 0;
  }
  static bool may_keep(std::size_t bytes) noexcept {
    if (bytes == 0) return true;
    if (bytes > bytes_max) return false;
    if (kept_bytes.fetch_add(bytes, std::memory_order_relaxed) + bytes <= all_bytes_max)
      return true;
    give_up(bytes);
    return false;
  }
  static void give_up(std::size_t bytes) noexcept {
    if (bytes != 0) kept_bytes.fetch_sub(bytes, std::memory_order_relaxed);
  }

  [[gnu::noinline]] static bool make_place() noexcept {
    if (place.has_ended || !at_thread_exit(place.exit)) return false;
    // This template may have been compiled into a plugin.
    if (!is_used.exchange(true)) stay_loaded(&is_used);
    place.value = ::new (static_cast<void*>(place.storage)) T();
    return true;
  }
  static void end_place() noexcept {
    place.has_ended = true;
    give_up(counted_bytes(*place.value));
    std::exchange(place.value, nullptr)->~T();
  }

  struct Place {  // has no destructor; see thread_exit.hpp
    ThreadExit exit{&end_place};
    T* value = nullptr;
    bool has_ended = false;
    alignas(T) std::byte storage[sizeof(T)]{};
  };
  static inline constinit std::atomic<std::size_t> kept_bytes{0};  // by all threads
  static inline constinit std::atomic<bool> is_used{false};
  static inline thread_local constinit Place place{};

  T value_;
};

}  // namespace varve::inline v0::detail
