// prefetch: starts to load an object into the processor's cache.
//
// A node with many logs finds the state of each in main memory. An event reads dozens of its cache
// lines, and waiting for them one by one takes longer than the event's work.
#pragma once

#include <cstddef>

namespace varve::inline v0::raft {

template <class T>
void prefetch(const T* first, std::size_t count = 1) noexcept {
  constexpr std::size_t line_bytes = 64;
  const auto* const bytes = reinterpret_cast<const char*>(first);
  for (std::size_t at = 0; at < count * sizeof(T); at += line_bytes) __builtin_prefetch(bytes + at);
}

}  // namespace varve::inline v0::raft
