// Access to the tables of a broker that is not running.
#pragma once

#include <filesystem>
#include <memory>

#include "stream/base/context.hpp"
#include "stream/topic/broker_options.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {

// The context has no threads, so only the blocking members of a Table work with it.
inline Result<std::unique_ptr<stream::Context>> stopped_context(
    const std::filesystem::path& directory, const std::shared_ptr<const Cipher>& cipher) {
  std::error_code error;
  if (!std::filesystem::is_directory(directory, error))
    return Error(varve::Errc::invalid_argument, directory.string() + " is not a directory");
  VARVE_TRY_ASSIGN(auto volume, stream::open_file_volume(directory));
  auto context = std::make_unique<stream::Context>();
  context->volume = std::move(volume);
  VARVE_TRY_ASSIGN(context->options, stream::prepare_options({.cipher = cipher}));
  return context;
}

}  // namespace varve::inline v0::cluster
