// What the C API takes from the optional modules.
#pragma once

#include <memory>
#include <span>
#include <string>

#include "varve/c.h"
#include "varve/compress/codecs.hpp"
#include "varve/encrypt/keys.hpp"

namespace varve::inline v0::c {

// The functions of a missing module are null.
struct Modules {
  decltype(&compress::all_codecs) all_codecs = nullptr;
  decltype(&compress::parse_compression) parse_compression = nullptr;
  decltype(&encrypt::make_cipher) make_cipher = nullptr;
  decltype(&encrypt::load_key_file) load_key_file = nullptr;
};

// Unmangled, so that dlsym finds it. Use modules().
extern "C" VARVE_EXPORT const Modules varve_c_module_table;

const Modules& modules();

// `option` follows VARVE_WITH_.
Error missing_module(const std::string& feature, const std::string& option);

// The first key encrypts new data.
Result<std::shared_ptr<const Cipher>> cipher_of(std::span<const varve_key> from);

}  // namespace varve::inline v0::c
