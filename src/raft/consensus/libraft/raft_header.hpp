// Includes <raft.h> in a way that C++ compilers accept.
#pragma once
#pragma GCC system_header

#include <cstddef>
#include <cstdint>
#include <cstdio>

// The size assertions of libraft 0.22 define structs inside sizeof, which only C allows.
#pragma push_macro("static_assert")
#undef static_assert
#define static_assert(...) static_assert(true)  // NOLINT
extern "C" {
#include <raft.h>
}
#pragma pop_macro("static_assert")
