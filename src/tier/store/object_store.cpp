#include "varve/tier/object_store.hpp"

#include <openssl/evp.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <utility>

#include <fmt/format.h>

#include "tier/store/text.hpp"
#include "varve/detail/base/keep_openssl.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {

Body::Body(std::vector<Bytes> parts) : parts_(std::move(parts)) {
  std::erase_if(parts_, [](Bytes part) { return part.empty(); });
  for (const Bytes part : parts_) size_ += part.size();
}

std::size_t Body::read(std::uint64_t position, std::span<std::byte> out) const noexcept {
  std::size_t done = 0;
  for (const Bytes part : parts_) {
    if (done == out.size()) break;
    if (position >= part.size()) {
      position -= part.size();
      continue;
    }
    const Bytes rest = part.subspan(static_cast<std::size_t>(std::exchange(position, 0)));
    const std::size_t count = std::min(rest.size(), out.size() - done);
    std::memcpy(out.data() + done, rest.data(), count);
    done += count;
  }
  return done;
}

Result<Body::Md5> Body::md5() const {
  if (md5_) return *md5_;
  // It only detects accidents, so it need not come from a FIPS provider.
  const std::unique_ptr<EVP_MD, decltype(&EVP_MD_free)> kind(EVP_MD_fetch(nullptr, "MD5", "-fips"),
                                                             EVP_MD_free);
  const std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> state(EVP_MD_CTX_new(),
                                                                      EVP_MD_CTX_free);
  bool ok = kind && state && EVP_DigestInit_ex(state.get(), kind.get(), nullptr) == 1;
  for (const Bytes part : parts_)
    ok = ok && EVP_DigestUpdate(state.get(), part.data(), part.size()) == 1;
  Md5 digest{};
  auto* const out = reinterpret_cast<unsigned char*>(digest.data());
  if (!ok || EVP_DigestFinal_ex(state.get(), out, nullptr) != 1)
    return failure(std::errc::not_supported, "uploads need MD5; enable OpenSSL's default provider");
  return md5_.emplace(digest);
}

Result<std::string> ObjectStore::get_text(std::string_view key, std::size_t bytes_max,
                                          const std::stop_token& stop) {
  std::string all;
  const Sink sink = [&](std::uint64_t position, Bytes piece) -> Result<void> {
    if (position + piece.size() > bytes_max) {
      return Error(Errc::corrupt,
                   fmt::format("{}/{} is larger than {} bytes", describe(), key, bytes_max));
    }
    all.resize(static_cast<std::size_t>(position));
    all += text(piece);
    return {};
  };
  VARVE_TRY_ASSIGN(const std::uint64_t size, get(key, sink, stop));
  all.resize(static_cast<std::size_t>(size));
  return all;
}

Result<void> check_key(std::string_view key) {
  bool valid = key.size() <= key_bytes_max && has_only(key, "._-=/");
  for (const std::string_view part : split_at(key, '/'))
    valid = valid && !part.empty() && part != "." && part != ".." && part.size() <= 255;
  if (valid) return {};
  return Error(Errc::invalid_argument,
               fmt::format("'{}' is not an object key; use letters, digits and \"._-=\" between "
                           "single slashes",
                           printable(key)));
}

}  // namespace varve::inline v0::tier
