// A deletion needs the change lock.
#include "varve/detail/state/structure_locks.hpp"

void begin_deleting(varve::detail::StructureLocks& locks) {
#ifndef WITH_BUG
  const varve::detail::MutexLock change(locks.change);
#endif
  const varve::detail::StructureLocks::Deleting deleting(locks);
}
