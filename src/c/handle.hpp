// What a varve_log of the C API is.
#pragma once

#include "varve/c.h"
#include "varve/log.hpp"

struct varve_log {  // NOLINT(readability-identifier-naming): c.h names it
  varve::Log log;
};
