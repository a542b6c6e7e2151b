// Loan: bytes of mapped files that a Stream sends without copying them first.
#pragma once

#include <functional>
#include <memory>

namespace varve::inline v0::net {

// Any thread may release it.
struct Loan {
  using Job = std::function<void()>;

  // False if their owner may have changed the bytes, or failed. It neither reads them nor blocks.
  std::function<bool()> is_current{};
  // Whether they are still those that were lent. It reads them, which may wait for the disk, so it
  // is called within `work`.
  std::function<bool()> verify{};
  // Runs `work` on a thread that may wait for the disk, and then `done` on the Stream's thread,
  // also if `work` has thrown.
  std::function<void(Job work, Job done)> offload{};
  // Keeps all parts of the message alive.
  std::shared_ptr<const void> parts{};
};

}  // namespace varve::inline v0::net
