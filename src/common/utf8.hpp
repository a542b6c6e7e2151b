// utfcpp in the namespace varve_utf8; cmake/VarveRenames.cmake says why. Needs varve_use_utf8().
#pragma once

#define utf8 varve_utf8  // NOLINT(readability-identifier-naming): it replaces a namespace
#ifdef __cpp_exceptions
#include <utf8.h>
#else
#include <utf8/unchecked.h>
#endif
#undef utf8
