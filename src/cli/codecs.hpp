// The codecs and the encryption that this command was built with.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "varve/options.hpp"
#include "varve/result.hpp"

namespace varve::cli {

std::vector<std::shared_ptr<const Codec>> all_codecs();

// "none", "zstd", "zstd:9" and the like.
Result<Compression> parse_compression(std::string_view text);

// Loads a key file.
Result<std::shared_ptr<const Cipher>> load_cipher(std::string_view file);

// Options to look at a log with, whatever it was compressed with. If a command makes them
// writable, the key still does not change whether the log is encrypted.
Options looking(std::shared_ptr<const Cipher> cipher = nullptr);

}  // namespace varve::cli
