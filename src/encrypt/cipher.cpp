// The cipher of make_cipher(). A message is: u32 key id, u32 key check, nonce, cipher text, tag.
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/rand.h>

#include <algorithm>
#include <atomic>
#include <list>
#include <string>
#include <utility>

#include "encrypt/xaes.hpp"
#include "varve/detail/base/endian.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/encrypt/keys.hpp"

namespace varve::inline v0::encrypt {
namespace {

constexpr std::size_t key_count_max = 256;
constexpr std::size_t key_name_bytes = 8;
constexpr std::size_t message_head_bytes = key_name_bytes + Xaes::nonce_bytes;

// The host may use OpenSSL on this thread too, so its error queue is left as it was.
class ErrorScope {
 public:
  ErrorScope() noexcept { ERR_set_mark(); }
  ErrorScope(const ErrorScope&) = delete;
  ErrorScope& operator=(const ErrorScope&) = delete;
  ~ErrorScope() { ERR_pop_to_mark(); }

  static Error failure() {
    const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
    return {std::make_error_code(std::errc::protocol_error),
            std::string("OpenSSL has failed: ") + (reason != nullptr ? reason : "no reason given")};
  }
};

// One key, and contexts for it that no thread is using. It has no lock that a fork could inherit.
class KeyPool {
 public:
  explicit KeyPool(const Key& key) : key_(key) {}
  KeyPool(const KeyPool&) = delete;
  KeyPool& operator=(const KeyPool&) = delete;
  ~KeyPool() {
    for (std::atomic<Xaes*>& slot : idle_) delete slot.load();
    OPENSSL_cleanse(key_.secret.data(), key_.secret.size());
  }

  // Calls `work`, which returns whether OpenSSL has succeeded.
  template <class Work>
  Result<void> use(const Work& work) const {
    const ErrorScope scope;
    std::unique_ptr<Xaes> context;
    for (auto slot = idle_.begin(); !context && slot != idle_.end(); ++slot)
      context.reset(slot->exchange(nullptr));
    if (!context && !(context = std::make_unique<Xaes>())->set_key(key_.secret))
      return ErrorScope::failure();
    if (!work(*context)) return ErrorScope::failure();
    for (auto slot = idle_.begin(); context && slot != idle_.end(); ++slot)
      context.reset(slot->exchange(context.release()));
    return {};
  }

  // The check tells a wrong secret from a changed message.
  Result<void> compute_check() {
    std::array<std::byte, Xaes::mac_bytes> mac{};
    VARVE_TRY(use([&](Xaes& xaes) { return xaes.mac(bytes("varve key check"), mac); }));
    check_ = detail::load_le<std::uint32_t>(mac.data());
    return {};
  }

  std::uint32_t id() const noexcept { return key_.id; }
  std::uint32_t check() const noexcept { return check_; }

 private:
  Key key_;
  std::uint32_t check_ = 0;
  mutable std::array<std::atomic<Xaes*>, 16> idle_{};
};

class Keyring final : public Cipher {
 public:
  Result<void> add(const Key& key, bool is_current) {
    const std::string name = "key " + std::to_string(key.id);
    if (key.secret == Key().secret)
      return Error(Errc::invalid_argument, name + " is all zeros; use 32 random bytes");
    // Secrets may share an id, so that data which was written with both can be read.
    KeyPool& added = keys_.emplace_back(key);
    VARVE_TRY(added.compute_check());
    if (find(key.id, added.check()) != &added)
      return Error(Errc::invalid_argument, name + " is given twice; delete one of them");
    if (is_current && current_ == nullptr) current_ = &added;
    return {};
  }

  std::size_t overhead_bytes() const noexcept override {
    return message_head_bytes + Xaes::tag_bytes;
  }
  bool encrypts_new_data() const noexcept override { return current_ != nullptr; }

  Result<void> encrypt(Bytes plain, Bytes associated, std::span<std::byte> message) const override {
    const KeyPool& key = current_ != nullptr ? *current_ : keys_.front();
    detail::store_le(message.data(), key.id());
    detail::store_le(message.data() + 4, key.check());
    const std::span<std::byte> nonce = message.subspan(key_name_bytes, Xaes::nonce_bytes);
    return key.use([&](Xaes& xaes) {
      return RAND_bytes(reinterpret_cast<unsigned char*>(nonce.data()), Xaes::nonce_bytes) == 1 &&
             xaes.encrypt(nonce, plain, associated, message.subspan(message_head_bytes));
    });
  }

  Result<void> decrypt(Bytes message, Bytes associated, std::span<std::byte> plain) const override {
    const auto id = detail::load_le<std::uint32_t>(message.data());
    const auto refuse = [id](Errc code, const char* why) {
      return Error(code, "key " + std::to_string(id) + why);
    };
    const KeyPool* const key = find(id, detail::load_le<std::uint32_t>(message.data() + 4));
    if (key == nullptr) {
      return refuse(Errc::unsupported_format,
                    std::ranges::count(keys_, id, &KeyPool::id) == 0
                        ? " is missing; add it to the keys"
                        : " is not the secret that encrypted the data; use the original key");
    }
    bool authentic = false;
    VARVE_TRY(key->use([&](Xaes& xaes) {
      return xaes.decrypt(message.subspan(key_name_bytes, Xaes::nonce_bytes),
                          message.subspan(message_head_bytes), associated, plain, authentic);
    }));
    if (authentic) return {};
    std::ranges::fill(plain, std::byte{0});
    return refuse(Errc::corrupt, " is right, but the data was changed after it was encrypted");
  }

  std::vector<CipherKeyName> held_key_names() const override {
    std::vector<CipherKeyName> names;
    names.reserve(keys_.size());
    for (const KeyPool& key : keys_) names.push_back({key.id(), key.check()});
    return names;
  }

  std::optional<CipherKeyName> key_name_of(Bytes message) const noexcept override {
    return CipherKeyName{detail::load_le<std::uint32_t>(message.data()),
                         detail::load_le<std::uint32_t>(message.data() + 4)};
  }

 private:
  const KeyPool* find(std::uint32_t id, std::uint32_t check) const {
    for (const KeyPool& key : keys_)
      if (key.id() == id && key.check() == check) return &key;
    return nullptr;
  }

  std::list<KeyPool> keys_;
  const KeyPool* current_ = nullptr;
};

}  // namespace

Result<std::shared_ptr<const Cipher>> make_cipher(std::span<const Key> keys,
                                                  std::optional<std::uint32_t> current) {
  if (keys.empty() || keys.size() > key_count_max)
    return Error(Errc::invalid_argument,
                 "there are " + std::to_string(keys.size()) + " keys; give 1 to 256");
  auto keyring = std::make_shared<Keyring>();
  for (const Key& key : keys) VARVE_TRY(keyring->add(key, key.id == current));
  if (current && !keyring->encrypts_new_data())
    return Error(Errc::invalid_argument,
                 "the current key " + std::to_string(*current) + " is not among the keys");
  return std::shared_ptr<const Cipher>(std::move(keyring));
}

}  // namespace varve::inline v0::encrypt
