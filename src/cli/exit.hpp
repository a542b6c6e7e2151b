// How the command ends, and how it complains.
#pragma once

#include <string>
#include <string_view>

#include "varve/error.hpp"
#include "varve/observer.hpp"

namespace varve::cli {

// The documented exit codes.
enum class Exit : int {
  ok = 0,
  usage = 2,      // the command line makes no sense
  error = 3,      // I/O, or anything else that is not below
  corrupt = 4,    // durable records are damaged or missing
  locked = 5,     // somebody else has the log open for writing
  unhealthy = 6,  // only on request: a check has run, and has found a fault
};

// Writes "varve: <message>" to standard error.
void complain(std::string_view message);

Exit exit_for(const Error& error);

// The message of the error, followed by what the user can do about it.
std::string explain(const Error& error);

// Complains about the error and says how to end because of it.
Exit fail(const Error& error);

// The same for a command that frees disk space, which must not advise itself on a full disk.
Exit fail_to_free(const Error& error);

// The same because of what opening found lost, if there is any: for commands that do not show it.
Exit fail_if_lost(const RecoveryReport& report);

// Says what opening for append has dropped, if there was anything.
void complain_of_torn(const RecoveryReport& report);

// The graver of two ways to end.
Exit worse(Exit a, Exit b);

}  // namespace varve::cli
