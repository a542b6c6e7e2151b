// KeyGuard: stands between a writable log and its cipher. Appends, checkpoints and rewrites all
// encrypt through it, so none of them can use a key that is not listed, or keys that were refused.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "varve/detail/base/key_names.hpp"
#include "varve/options.hpp"

namespace varve::inline v0::detail {

// Thread-safe, except that verify() is for one thread at a time.
class KeyGuard {
 public:
  // Decrypts some of the log's data with cipher(). Its argument says that the log lists keys, of
  // which the cipher has none.
  using Trial = std::function<Result<void>(bool unrelated)>;

  // `encrypts` takes the place of the configured cipher's encrypts_new_data().
  KeyGuard(std::shared_ptr<const Cipher> configured, bool encrypts,
           std::shared_ptr<StorageBackend> storage, KeyNames listed, Trial trial)
      : configured_(std::move(configured)),
        encrypts_(encrypts),
        storage_(std::move(storage)),
        trial_(std::move(trial)),
        listed_(std::move(listed)) {}

  // Returns the guard of a writer, whose Options::cipher is cipher(), or null if it has no cipher.
  static KeyGuard* of(const Options& writer) noexcept {
    return writer.cipher ? &static_cast<const Guarded&>(*writer.cipher).guard() : nullptr;
  }

  const Cipher& configured() const noexcept { return *configured_; }
  // For data that is stored in this log.
  const Cipher& cipher() const noexcept { return storing_; }
  // For entries that a replicator may still reject. It does not list their key.
  const Cipher& proposal_cipher() const noexcept { return proposing_; }

  // The marker needs no sync. VersionSet syncs the directory before any data is deleted, and until
  // then verify() finds the key again.
  Result<void> list(std::optional<CipherKeyName> key) {
    if (!key) return {};
    const std::uint64_t packed = std::uint64_t{key->id} << 32 | key->check;
    if (packed != 0 && last_listed_.load() == packed) return {};
    const std::lock_guard lock(list_mutex_);
    if (!has_key_name(listed_, *key)) VARVE_TRY(store_key_markers(*storage_, {&*key, 1}));
    add_key_name(listed_, *key);
    last_listed_.store(packed);
    return {};
  }

  // Compares the cipher's keys with the log's. After an error, encryption fails with it until a
  // later call succeeds. Only while the log is open.
  Result<void> verify() {
    const KeyNames held = configured_->held_key_names();
    std::unique_lock list_lock(list_mutex_);
    const KeyNames listed = listed_;
    list_lock.unlock();
    verifying_.store(true);
    Result<void> verdict = trial_(!listed.empty() && !share_a_key(listed, held));
    verifying_.store(false);
    if (verdict) verdict = check_same_secrets(listed, held, "the log");

    std::unique_lock lock(mutex_);
    verdict_ = verdict;
    refuses_.store(!verdict);
    const KeyNames found = std::exchange(found_, {});
    lock.unlock();
    // The log must open on a full disk too. The next call tries again.
    for (const CipherKeyName key : found) (void)list(key);
    return verdict;
  }

  // The result of the last verify(). Never waits for the disk.
  Result<void> status() const {
    if (!refuses_.load()) return {};
    const std::lock_guard lock(mutex_);
    return verdict_;
  }

 private:
  class Guarded final : public Cipher {
   public:
    Guarded(KeyGuard& guard, bool lists)
        : guard_(guard), inner_(guard.configured()), lists_(lists) {}

    KeyGuard& guard() const noexcept { return guard_; }
    [[gnu::cold]] std::size_t overhead_bytes() const noexcept override {
      return inner_.overhead_bytes();
    }
    bool encrypts_new_data() const noexcept override { return guard_.encrypts_; }
    KeyNames held_key_names() const override { return inner_.held_key_names(); }
    std::optional<CipherKeyName> key_name_of(Bytes message) const noexcept override {
      return inner_.key_name_of(message);
    }

    Result<void> encrypt(Bytes plain, Bytes associated,
                         std::span<std::byte> message) const override {
      VARVE_TRY(guard_.status());
      VARVE_TRY(inner_.encrypt(plain, associated, message));
      return lists_ ? guard_.list(key_name_of(message)) : Result<void>();
    }

    Result<void> decrypt(Bytes message, Bytes associated,
                         std::span<std::byte> plain) const override {
      VARVE_TRY(inner_.decrypt(message, associated, plain));
      if (const auto key = guard_.verifying_.load() ? key_name_of(message) : std::nullopt) {
        const std::lock_guard lock(guard_.mutex_);
        add_key_name(guard_.found_, *key);
      }
      return {};
    }

   private:
    KeyGuard& guard_;
    const Cipher& inner_;
    const bool lists_;
  };

  const std::shared_ptr<const Cipher> configured_;
  const bool encrypts_;
  const std::shared_ptr<StorageBackend> storage_;
  const Trial trial_;
  const Guarded storing_{*this, true};
  const Guarded proposing_{*this, false};

  std::mutex list_mutex_;  // held during I/O
  KeyNames listed_;
  std::atomic<std::uint64_t> last_listed_{0};  // spares appends the lock

  mutable std::mutex mutex_;
  Result<void> verdict_{};
  KeyNames found_;  // of what the trial has decrypted: a stored log may list no keys
  std::atomic<bool> refuses_{false};
  std::atomic<bool> verifying_{false};
};

}  // namespace varve::inline v0::detail
