// The locks of a log's structure are taken in one order.
#include "varve/detail/state/structure_locks.hpp"

void lock_both(varve::detail::StructureLocks& locks) {
#ifdef WITH_BUG
  const varve::detail::MutexLock removal(locks.removal);
  const varve::detail::MutexLock change(locks.change);
#else
  const varve::detail::MutexLock change(locks.change);
  const varve::detail::MutexLock removal(locks.removal);
#endif
}
