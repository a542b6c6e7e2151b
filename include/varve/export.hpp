// VARVE_EXPORT marks what a shared library shows; everything else is built with hidden visibility.
#pragma once

// Every C++ header includes this one before its first declaration.
#if defined(__cplusplus) && __cplusplus < 202002L
#error "varve needs C++20: compile with -std=c++20 or later, or use the C API in <varve/c.h>"
#endif

#if defined(VARVE_SHARED) && defined(__GNUC__)
#define VARVE_EXPORT __attribute__((visibility("default")))
#else
#define VARVE_EXPORT
#endif

// Marks a parameter or object that the result borrows from, so that clang warns if it dies first.
#if defined(__clang__)
#define VARVE_LIFETIMEBOUND [[clang::lifetimebound]]
#else
#define VARVE_LIFETIMEBOUND
#endif
