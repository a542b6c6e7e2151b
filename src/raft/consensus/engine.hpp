// libraft, the engine, as C++ sees it. Its names are C's: what is both a function and a struct
// needs the word struct.
#pragma once

#include <cstdarg>
#include <cstdbool>
#include <cstddef>
#include <cstdio>

extern "C" {
#include <raft.h>
}

#include "varve/error.hpp"

namespace varve::inline v0::raft {

// What a status means to a host. `what`: the thing that it did not do.
Error engine_error(const char* what, int status);

}  // namespace varve::inline v0::raft
