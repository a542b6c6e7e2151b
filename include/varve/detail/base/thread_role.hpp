// ThreadRole: whether the calling thread may wait for varve's other threads.
#pragma once

#include <cstdint>

#include "varve/export.hpp"

namespace varve::inline v0::detail {

enum class ThreadRole : std::uint8_t {
  application,  // no log or broker depends on it; includes subscriptions and watches
  service,      // a ServiceThread by default: a broker or a server may depend on it
  replicator,   // replicated logs depend on it too
};

VARVE_EXPORT ThreadRole thread_role() noexcept;

// Gives the calling thread a role until the end of the scope.
class VARVE_EXPORT ThreadRoleScope {
 public:
  explicit ThreadRoleScope(ThreadRole role) noexcept;
  ThreadRoleScope(const ThreadRoleScope&) = delete;
  ThreadRoleScope& operator=(const ThreadRoleScope&) = delete;
  ~ThreadRoleScope();

 private:
  const ThreadRole previous_;
};

}  // namespace varve::inline v0::detail
