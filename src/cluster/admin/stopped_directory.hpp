// Access to the tables of a broker that is not running.
#pragma once

#include <filesystem>
#include <memory>
#include <string>

#include "cluster/node/start/startup.hpp"
#include "stream/base/context.hpp"
#include "stream/topic/broker_options.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::cluster {

// The context has no threads, so only the blocking members of a Table work with it.
inline Result<std::unique_ptr<stream::Context>> stopped_context(
    std::shared_ptr<stream::Volume> volume, const std::shared_ptr<const Cipher>& cipher) {
  auto context = std::make_unique<stream::Context>();
  context->volume = std::move(volume);
  VARVE_TRY_ASSIGN(context->options, stream::prepare_options({.cipher = cipher}));
  return context;
}

inline Result<std::unique_ptr<stream::Context>> stopped_context(
    const std::filesystem::path& directory, const std::shared_ptr<const Cipher>& cipher) {
  std::error_code error;
  if (!std::filesystem::is_directory(directory, error))
    return Error(varve::Errc::invalid_argument, directory.string() + " is not a directory");
  VARVE_TRY_ASSIGN(auto volume, stream::open_file_volume(directory));
  return stopped_context(std::move(volume), cipher);
}

// The address of a node whose identity is stored before it listens.
inline Result<std::string> permanent_address(const Options& options) {
  VARVE_TRY(check_options(options));
  std::string address = fixed_address(options);
  if (!address.empty()) return address;
  return Error(varve::Errc::invalid_argument,
               "other nodes cannot connect to " + options.listen +
                   "; give the address that this node will advertise");
}

}  // namespace varve::inline v0::cluster
