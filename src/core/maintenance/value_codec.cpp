#include "maintenance/value_codec.hpp"

#include <span>
#include <string_view>
#include <utility>

#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/detail/recovery/damage.hpp"
#include "varve/detail/store/codec.hpp"
#include "varve/detail/store/encrypted_body.hpp"
#include "varve/detail/store/filename.hpp"

namespace varve::inline v0::detail {
namespace {

constexpr std::size_t value_fixed_bytes = 5;
// Without the log's id, so that an import needs no key.
constexpr std::string_view values_associated_data = "VARVEVAL";

Result<ValueMap> decode_value_entries(Bytes entries) {
  ValueMap values;
  while (!entries.empty()) {
    const auto fixed = take_bytes(entries, value_fixed_bytes);
    const auto name = fixed ? take_bytes(entries, load_le<std::uint8_t>(fixed->data() + 4)) : fixed;
    const auto value = name ? take_bytes(entries, load_le<std::uint32_t>(fixed->data())) : name;
    if (!value) return damaged_values("a value exceeds its copy");
    values.emplace(text(*name), text(*value));
  }
  return values;
}

}  // namespace

Error damaged_values(const std::string& what) {
  return damage_error(std::string(values_name), what,
                      "; restore a backup, or run `varve salvage` and store the values again");
}

Result<void> check_values_size(std::size_t size) {
  if (size <= values_bytes_max) return {};
  return Error(Errc::invalid_argument,
               "the values of the log would take at least " + std::to_string(size) +
                   " bytes, and the limit is " + std::to_string(values_bytes_max) +
                   "; remove some, or store large ones as records or a checkpoint");
}

Result<PackedValues> pack_values(const ValueMap& values, const Cipher* cipher) {
  std::size_t size = 0;
  for (const auto& [name, value] : values) size += value_fixed_bytes + name.size() + value.size();
  VARVE_TRY(check_values_size(size));
  std::string entries(size, '\0');
  std::byte* at = std::as_writable_bytes(std::span(entries)).data();
  for (const auto& [name, value] : values) {
    store_le(at, static_cast<std::uint32_t>(value.size()));
    store_le(at + 4, static_cast<std::uint8_t>(name.size()));
    at = put_bytes(put_bytes(at + value_fixed_bytes, bytes(name)), bytes(value));
  }
  if (cipher == nullptr) return PackedValues{std::move(entries)};
  std::string message(size + cipher->overhead_bytes(), '\0');
  VARVE_TRY(cipher->encrypt(bytes(entries), bytes(values_associated_data),
                            std::as_writable_bytes(std::span(message))));
  return PackedValues{std::move(message), true};
}

Result<ValueMap> unpack_values(const PackedValues& packed, const Cipher* cipher) {
  if (!packed.is_encrypted) return decode_value_entries(bytes(packed.body));
  const std::string subject = std::string(values_name) + ": the values ";
  if (cipher == nullptr) return missing_cipher(subject + "are");
  if (packed.body.size() < cipher->overhead_bytes())
    return make_error(Errc::unsupported_format,
                      subject + "cannot be decrypted; use the cipher that wrote them",
                      {.cause = Cause::key});
  std::string entries(packed.body.size() - cipher->overhead_bytes(), '\0');
  const auto decrypted = cipher->decrypt(bytes(packed.body), bytes(values_associated_data),
                                         std::as_writable_bytes(std::span(entries)));
  if (!decrypted)
    return with_cause(prefixed(subject + "cannot be decrypted: ", decrypted.error()), Cause::key);
  return decode_value_entries(bytes(entries));
}

}  // namespace varve::inline v0::detail
