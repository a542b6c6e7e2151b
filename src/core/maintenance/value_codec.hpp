// The values of a log as bytes, in plain text or encrypted. The format reference describes them.
#pragma once

#include <cstddef>
#include <string>

#include "varve/cipher.hpp"
#include "varve/result.hpp"
#include "varve/values.hpp"

namespace varve::inline v0::detail {

// What follows the header of a copy. It can be checked, repaired and copied without a key.
struct PackedValues {
  std::string body{};
  bool is_encrypted = false;

  bool exists() const noexcept { return is_encrypted || !body.empty(); }
};

Error damaged_values(const std::string& what);

// Errc::invalid_argument if `size` exceeds values_bytes_max.
Result<void> check_values_size(std::size_t size);

// Encrypts unless `cipher` is null. Errors: those of check_values_size() and of the cipher.
Result<PackedValues> pack_values(const ValueMap& values, const Cipher* cipher);

// `cipher` may be null. Errors: Errc::corrupt, Errc::unsupported_format (the key is missing).
Result<ValueMap> unpack_values(const PackedValues& packed, const Cipher* cipher);

}  // namespace varve::inline v0::detail
