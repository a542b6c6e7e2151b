// ObjectStore: what an archive needs from a bucket.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <vector>

#include "varve/export.hpp"
#include "varve/owning_span.hpp"
#include "varve/result.hpp"
#include "varve/types.hpp"

namespace varve::inline v0::tier {

inline constexpr std::size_t key_bytes_max = 700;

// The contents of an object to be stored: the concatenation of borrowed parts. One thread at a time.
class VARVE_EXPORT Body {
 public:
  using Md5 = std::array<std::byte, 16>;

  Body() = default;
  explicit Body(Bytes all) : Body(std::vector<Bytes>{all}) {}
  explicit Body(std::vector<Bytes> parts);

  std::span<const Bytes> parts() const& noexcept { return parts_; }
  OwningSpan<Bytes> parts() const&& {
    return OwningSpan<Bytes>(std::make_shared<const std::vector<Bytes>>(parts_));
  }
  std::uint64_t size() const noexcept { return size_; }

  // Copies bytes from `position` on to `out`. Returns how many: fewer only at the end.
  std::size_t read(std::uint64_t position, std::span<std::byte> out) const noexcept;

  // Computed by the first call. Errors: ENOTSUP if OpenSSL does not offer MD5.
  Result<Md5> md5() const;

 private:
  std::vector<Bytes> parts_;
  std::uint64_t size_ = 0;
  mutable std::optional<Md5> md5_;
};

// Receives an object in order. A download that is retried starts again at position 0. An error ends
// the download and is returned by it.
using Sink = std::function<Result<void>(std::uint64_t position, Bytes piece)>;

struct ObjectInfo {
  std::string key{};
  std::uint64_t bytes = 0;

  friend bool operator==(const ObjectInfo&, const ObjectInfo&) = default;
};

struct StoreStatistics {
  std::uint64_t requests = 0;  // HTTP requests, including retries
  std::uint64_t retries = 0;
};

// Named, immutable byte strings with read-after-write consistency. Keys satisfy check_key(). All
// members may be called from any thread. To write your own store, run the contract in
// tests/tier/store_contract.hpp on it.
//
// Errors of every operation: EAGAIN (the service was unreachable or overloaded on every attempt),
// EACCES (credentials are missing or refused), Errc::invalid_argument (a bad key, or the bucket does
// not exist), ECANCELED (`stop` was requested), EIO. No message contains a secret.
class VARVE_EXPORT ObjectStore {
 public:
  ObjectStore() = default;
  ObjectStore(const ObjectStore&) = delete;
  ObjectStore& operator=(const ObjectStore&) = delete;
  virtual ~ObjectStore() = default;

  // The URL of the store, for messages.
  virtual std::string describe() const = 0;

  // Atomically creates or replaces an object. On success it is durable. After an error, the key has
  // either its old contents or the new ones.
  virtual Result<void> put(std::string_view key, const Body& body, const std::stop_token& stop) = 0;

  // Passes an object to `sink` and returns its size. ENOENT if there is none.
  virtual Result<std::uint64_t> get(std::string_view key, const Sink& sink,
                                    const std::stop_token& stop) = 0;

  // All objects whose keys begin with `prefix`, ordered by key.
  virtual Result<std::vector<ObjectInfo>> list(std::string_view prefix,
                                               const std::stop_token& stop) = 0;

  // Succeeds if there is no such object.
  virtual Result<void> remove(std::string_view key, const std::stop_token& stop) = 0;

  // Whether put() calls Body::md5(). If so, an archive computes it during the previous upload.
  virtual bool needs_md5() const noexcept { return false; }

  virtual StoreStatistics statistics() const noexcept { return {}; }

  // Returns a whole object. Errors: those of get(); Errc::corrupt if it exceeds `bytes_max`.
  Result<std::string> get_text(std::string_view key, std::size_t bytes_max,
                               const std::stop_token& stop = {});
};

// A key is up to key_bytes_max ASCII letters, digits and "._-=/". No part between slashes is empty,
// "." or "..", or longer than 255 bytes. Errors: Errc::invalid_argument.
VARVE_EXPORT Result<void> check_key(std::string_view key);

}  // namespace varve::inline v0::tier
