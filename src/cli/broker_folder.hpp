// Keeps the commands that change a log away from a broker's files.
#pragma once

#include <filesystem>

#include "varve/result.hpp"

namespace varve::cli {

// Fails if `directory` is a broker's directory, or one of the logs that a broker keeps in it.
Result<void> refuse_broker_folder(const std::filesystem::path& directory);

}  // namespace varve::cli
