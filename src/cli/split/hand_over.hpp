// How a program passes a call that it cannot serve to a larger one, which is a shared library.
#pragma once

namespace varve::cli {

// Thrown before the call has read or changed anything. The program in `library` then starts again
// from the command line, in the same process.
struct HandOver {
  const char* library;
};

}  // namespace varve::cli
