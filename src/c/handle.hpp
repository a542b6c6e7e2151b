// The handles that several files of the C API use.
#pragma once

#include <optional>

#include "varve/c.h"
#include "varve/log.hpp"

struct varve_log {  // NOLINT(readability-identifier-naming): c.h names it
  varve::Log log;
  varve::Access access;
};

struct varve_options {  // NOLINT(readability-identifier-naming): c.h names it
  varve::Options options;
};

struct varve_checkpoint {  // NOLINT(readability-identifier-naming): c.h names it
  varve::CheckpointReader reader;
  std::optional<varve::Error> failure{};  // of a read; it repeats, so VARVE_END means a whole state
};
