// Doorbell: wakes readers in other processes after an append. They open the log for reading only,
// so they cannot leave word that they wait. Only a futex call finds out, and that takes far longer
// than an append, so there is a limit to how often one is made.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>

namespace varve::inline v0::detail {

// For one thread at a time, but for wait().
class Doorbell {
 public:
  // Before an append at that time, by a clock that may be set back: readers sleep at `word`, in a
  // mapped file, which it will change.
  void watch(const std::byte* word, std::int64_t now_ms) noexcept {
    word_ = word;
    const bool unheard = misses_ == misses_max;
    // Unsigned, a clock that was set back is far ahead, and nothing overflows.
    const auto passed =
        static_cast<std::uint64_t>(now_ms) - static_cast<std::uint64_t>(renewed_ms_);
    if (passed < period_ms || (unheard && passed < probe_period_ms)) return;
    renewed_ms_ = now_ms;
    calls_ = unheard ? 1 : calls_max;
    if (!unheard) ++misses_;
  }

  // After it. Returns whether it made the call.
  bool ring() noexcept {
    if (calls_ <= 0) return false;
    const bool heard = wake(word_);
    calls_ -= heard ? 1 : calls_in_vain;
    if (heard) misses_ = 0;
    return true;
  }

  // What a reader does: sleeps until it rings at that word, which had `value` when there was
  // nothing to read, or for `longest`. May return early, and may miss it.
  static void wait(const std::byte* word, std::uint32_t value,
                   std::chrono::microseconds longest) noexcept;

 private:
  static constexpr std::int64_t period_ms = 4;
  static constexpr int calls_max = 64;     // in that time, if each wakes somebody
  static constexpr int calls_in_vain = 8;  // what one that does not counts for

  // Most logs have no such reader. After that many periods whose calls woke nobody, one call per
  // probe period looks for a new one, which polls until then.
  static constexpr int misses_max = 32;
  static constexpr std::int64_t probe_period_ms = 100;

  static bool wake(const std::byte* word) noexcept;  // whether anybody slept

  const std::byte* word_ = nullptr;
  std::int64_t renewed_ms_ = -period_ms;
  int calls_ = 0;
  int misses_ = 0;
};

}  // namespace varve::inline v0::detail
