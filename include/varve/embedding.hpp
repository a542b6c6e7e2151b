// Process-wide control of varve's threads and its signal handler. See docs/library/embedding.md.
#pragma once

#include <functional>
#include <string_view>

#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0 {

// Receives the name of the calling thread, such as "varve-record", and borrows it until it returns.
using ThreadHook = std::function<void(std::string_view name)>;

// Each thread that varve or a module starts from now on calls `hook` before its work, for example
// to set its own cores and priority. Call this before opening the first log: running threads are
// not affected. Leave it installed, because a log may start its threads long after opening. An
// empty hook removes the previous one. Thread-safe.
//
// The hook may run on several threads at once. It must not call varve, or wait for a thread that
// does. Its exceptions are ignored. It is never destroyed, not even after it has been replaced.
VARVE_EXPORT void set_thread_hook(ThreadHook hook);

// Puts varve's SIGBUS handler in front of the current one, which then gets every SIGBUS that is not
// about a file of varve's. Call it after installing a crash reporter. It does nothing if varve's
// handler is already in front. The other handler may still call or reinstall its predecessor.
//
// Thread-safe, unless another thread installs a SIGBUS handler at the same time. Do not call it in a
// signal handler. Errors: Errc::invalid_argument once it has seen 16 different handlers.
VARVE_EXPORT Result<void> restore_sigbus_handler();

}  // namespace varve::inline v0
