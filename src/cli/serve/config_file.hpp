// The configuration file of `serve`: JSON, with comments and trailing commas.
#pragma once

#include <filesystem>

#include "settings.hpp"

namespace varve::cli::serve {

// Nested objects and dotted keys are equivalent. Errors are Errc::invalid_argument; they name the
// file and never quote a password.
Result<void> apply_config_file(Settings& settings, const std::filesystem::path& file);

}  // namespace varve::cli::serve
