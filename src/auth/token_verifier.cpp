#include "varve/auth/token_verifier.hpp"

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <deque>
#include <mutex>
#include <utility>

#include "auth/jwt.hpp"
#include "auth/key_source.hpp"
#include "auth/user_set.hpp"
#include "options/checks.hpp"
#include "stream/base/finding_board.hpp"
#include "varve/detail/base/dispose.hpp"
#include "varve/detail/base/guard.hpp"
#include "varve/detail/base/service_thread.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::auth {

// One issuer's keys, and the checks that wait for them.
class TokenIssuer {
 public:
  explicit TokenIssuer(TokenOptions options) : options_(std::move(options)) {}
  TokenIssuer(const TokenIssuer&) = delete;
  TokenIssuer& operator=(const TokenIssuer&) = delete;
  ~TokenIssuer() {
    {
      const std::lock_guard lock(mutex_);
      stopping_ = true;
    }
    wake_.notify_one();
    thread_ = nullptr;
    finish(waiting_, false);
  }

  Result<void> start() {
    if (!options_.jwks_file.empty()) {
      const auto refuse = [this](const std::string& why) {
        return Error(Errc::invalid_argument, "jwks_file " + source() + ": " + why);
      };
      if (const auto loaded = load(); !loaded) return refuse(loaded.error().context());
      if (keys()->empty()) return refuse(no_usable_key);
    }
    if (const auto token = read_key_set_token(options_); !token) return token.error();
    if (std::ranges::count(options_.audiences, "*") > 0 && options_.required_claims.empty())
      log(LogLevel::warn, "security_warning",
          {"advice",
           "the audience '*' admits tokens that were issued for other applications; "
           "name the audiences or set required_claims"});
    VARVE_TRY_ASSIGN(thread_, detail::ServiceThread::start("varve-jwks", [this] { run(); }));
    return {};
  }

  const std::string& name() const noexcept { return options_.issuer; }

  void check(WebToken token, std::function<void(TokenCheck)> done) {
    if (auto checked = check_if_signed(token)) return done(*std::move(checked));
    std::unique_lock lock(mutex_);
    if (waiting_.size() >= waiting_max) {
      lock.unlock();
      return done({.status = TokenCheck::Status::busy,
                   .error = "too many logins are waiting for the issuer's keys"});
    }
    waiting_.push_back({std::move(token), std::move(done)});
    wake_.notify_one();
  }

  std::shared_ptr<const WebKeys> keys() const {
    const std::lock_guard lock(mutex_);
    return keys_;
  }
  std::uint64_t failed_loads() const noexcept { return failed_loads_; }

 private:
  static constexpr std::size_t waiting_max = 256;
  static constexpr const char* no_usable_key =
      "expected a signing key: RSA of at least 2,048 bits, ECDSA or Ed25519";

  struct Waiter {
    WebToken token{};
    std::function<void(TokenCheck)> done{};
  };

  void run() {
    std::unique_lock lock(mutex_);
    while (!stopping_) {
      // Only a load that starts after a token has arrived proves that its key is unknown.
      auto waiters = std::exchange(waiting_, {});
      lock.unlock();
      bool loaded = false;
      detail::guarded([&] { loaded = reload(); });
      finish(waiters, loaded);
      const auto now = std::chrono::steady_clock::now();
      const auto pause = std::min(options_.refresh_interval_min, options_.refresh_interval);
      lock.lock();
      wake_.wait_until(lock, now + pause, [this] { return stopping_.load(); });
      wake_.wait_until(lock, now + options_.refresh_interval,
                       [&] { return stopping_ || !loaded || !waiting_.empty(); });
    }
  }

  Result<void> load() {
    VARVE_TRY_ASSIGN(std::string document, read_key_set(options_, stopping_));
    if (document == document_) return {};
    VARVE_TRY_ASSIGN(WebKeys parsed, parse_web_keys(document));
    // An empty reply is a fault of the issuer. Emptying the file is how its last key is revoked.
    if (parsed.empty() && options_.jwks_file.empty())
      return Error(Errc::invalid_argument, no_usable_key);
    if (parsed.empty() && !keys()->empty())
      log(LogLevel::warn, "security_warning",
          {"advice", "jwks_file has no usable key, so every token is refused; add a signing key"});
    const auto next = std::make_shared<const WebKeys>(std::move(parsed));
    document_ = std::move(document);
    {
      const std::lock_guard lock(mutex_);
      keys_ = next;
    }
    log(LogLevel::info, "token_keys_loaded", {"keys", static_cast<std::int64_t>(next->size())});
    return {};
  }

  bool reload() {
    const auto loaded = load();
    if (!stopping_) findings_.set(findings_after(loaded));
    if (loaded || stopping_) return loaded.has_value();
    ++failed_loads_;
    document_.reset();  // so that the recovery is logged
    log(LogLevel::warn, "token_keys_failed", {"error", loaded.error().context()});
    return false;
  }

  stream::Findings findings_after(const Result<void>& loaded) const {
    static constexpr stream::Check reload_check{"token-keys-reload", stream::Severity::warning};
    static constexpr stream::Check missing_check{"token-keys-missing", stream::Severity::error};
    const bool has_keys = !keys()->empty();
    if (loaded && has_keys) return {};
    const std::string why = loaded ? "its jwks_file has no usable key" : loaded.error().context();
    const std::string effect = has_keys ? " cannot be reloaded, so logins with a new key fail and "
                                          "a withdrawn key still works: "
                                        : " are missing, so all logins with its tokens fail: ";
    return {stream::Finding(
        has_keys ? reload_check : missing_check,
        "the keys of the OAuth issuer " + name() + effect + why.substr(0, why.find('\n')),
        options_.jwks_file.empty()
            ? "check the issuer, its jwks_url and the network to it; the broker keeps trying"
            : "put the issuer's signing keys into its jwks_file; the broker reads it again")};
  }

  std::optional<TokenCheck> check_if_signed(const WebToken& token) const {
    if (!is_signed_by(token, *keys())) return std::nullopt;
    return check_claims(token.claims, options_, std::chrono::system_clock::now());
  }

  // Clients give up after a rejection, so an outage of the issuer must not look like one.
  void finish(std::vector<Waiter>& waiters, bool keys_are_current) const noexcept {
    for (const Waiter& waiter : waiters) {
      detail::guarded([&] {
        if (auto checked = check_if_signed(waiter.token)) return waiter.done(*std::move(checked));
        if (keys_are_current)
          return waiter.done({.error = "no key of the issuer matches the token's signature"});
        waiter.done(
            {.status = TokenCheck::Status::busy, .error = "the issuer's keys cannot be loaded"});
      });
    }
    waiters.clear();
  }

  std::string source() const {
    return options_.jwks_file.empty() ? options_.jwks_url : options_.jwks_file.string();
  }

  void log(LogLevel level, std::string_view event, const LogField& field) const {
    if (!options_.logger || level < options_.logger->level()) return;
    const std::string from = source();
    const LogField fields[] = {{"source", from}, field};
    detail::guarded([&] { options_.logger->log({level, event, fields}); });
  }

  const TokenOptions options_;
  std::optional<std::string> document_;  // the text of `keys_`; only for the loading thread
  std::atomic<std::uint64_t> failed_loads_{0};
  std::atomic<bool> stopping_{false};
  stream::FindingSlot findings_{stream::process_findings()};

  mutable std::mutex mutex_;
  std::condition_variable wake_;
  std::shared_ptr<const WebKeys> keys_ = std::make_shared<const WebKeys>();
  std::vector<Waiter> waiting_;
  std::unique_ptr<detail::ServiceThread> thread_;
};

class TokenVerifier::Impl {
 public:
  std::deque<TokenIssuer> issuers;
  std::vector<std::string> prefixes;  // in the same order
};

Result<void> TokenOptions::check() const {
  using std::chrono::hours;
  const auto is_interval = [](std::chrono::milliseconds one) {
    return one.count() > 0 && one <= hours(24);
  };
  for (const auto& [name, values] : required_claims)
    if (name.empty() || values.empty() || std::ranges::count(values, std::string()) > 0)
      return Error(
          Errc::invalid_argument,
          "required_claims needs a name and values that are not empty; correct '" + name + "'");
  VARVE_TRY(check_rules(
      {{jwks_file.empty() != jwks_url.empty(), "jwks_url or jwks_file must be set, but not both"},
       {!issuer.empty(), "issuer must be set to the 'iss' claim of the tokens"},
       {!audiences.empty() && std::ranges::count(audiences, std::string()) == 0,
        "audiences must list the accepted 'aud' claims, or '*' for any"},
       {!principal_claim.empty(), "principal_claim must not be empty"},
       {principal_prefix.size() <= 128 && validate_user_name(principal_prefix + "x"),
        "principal_prefix must have at most 128 bytes and no control characters"},
       {jwks_token_file.empty() || !jwks_url.empty(), "jwks_token_file needs jwks_url"},
       {clock_skew.count() >= 0 && clock_skew <= hours(1), "clock_skew must be from 0 to 1 hour"},
       {is_interval(refresh_interval), "refresh_interval must be from 1 ms to 1 day"},
       {is_interval(refresh_interval_min), "refresh_interval_min must be from 1 ms to 1 day"}}));
  return jwks_url.empty() ? Result<void>() : check_key_url(*this);
}

Result<std::shared_ptr<TokenVerifier>> TokenVerifier::open(TokenOptions options) {
  return open_all({std::move(options)});
}

Result<void> TokenVerifier::check_issuers(const std::vector<TokenOptions>& issuers) {
  if (issuers.empty() || issuers.size() > 64)
    return Error(Errc::invalid_argument, "there must be 1 to 64 OAuth issuers");
  for (const TokenOptions& one : issuers) {
    VARVE_TRY(one.check());
    if (std::ranges::count(issuers, one.issuer, &TokenOptions::issuer) > 1)
      return Error(Errc::invalid_argument,
                   "the OAuth issuer " + one.issuer + " is configured twice; remove one");
    const auto is_rival = [&one](const TokenOptions& other) {
      return !other.share_principals && other.principal_prefix == one.principal_prefix;
    };
    if (std::ranges::count_if(issuers, is_rival) > 1)
      return Error(Errc::invalid_argument,
                   "the OAuth issuer " + one.issuer +
                       " could log in as the users of another; give each its own "
                       "principal_prefix, or set share_principals");
  }
  return {};
}

Result<std::shared_ptr<TokenVerifier>> TokenVerifier::open_all(std::vector<TokenOptions> issuers) {
  VARVE_TRY(check_issuers(issuers));
  auto impl = std::make_unique<Impl>();
  for (const TokenOptions& one : issuers) impl->prefixes.push_back(one.principal_prefix);
  for (TokenOptions& one : issuers) VARVE_TRY(impl->issuers.emplace_back(std::move(one)).start());
  return std::shared_ptr<TokenVerifier>(new TokenVerifier(std::move(impl)));
}

TokenVerifier::TokenVerifier(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
TokenVerifier::~TokenVerifier() { detail::dispose(impl_); }

void TokenVerifier::check(std::string_view token, std::function<void(TokenCheck)> done) {
  auto parsed = parse_web_token(token);
  if (!parsed) return done({.error = parsed.error().context()});
  auto& issuers = impl_->issuers;
  // A single issuer names itself in the refusal, once the signature is verified.
  const auto issuer = issuers.size() == 1
                          ? issuers.begin()
                          : std::ranges::find(issuers, claimed_issuer(*parsed), &TokenIssuer::name);
  if (issuer == issuers.end())
    return done({.error = "the token's issuer (iss) is not one of this broker's issuers"});
  const std::size_t own =
      impl_->prefixes[static_cast<std::size_t>(issuer - issuers.begin())].size();
  issuer->check(
      *std::move(parsed), [own, all = impl_->prefixes, done = std::move(done)](TokenCheck check) {
        for (const std::string& prefix : all)
          if (prefix.size() > own && check.user.starts_with(prefix))
            return done({.error = "the token's user has the principal_prefix of another issuer"});
        done(std::move(check));
      });
}

std::uint64_t TokenVerifier::key_count() const {
  std::uint64_t count = 0;
  for (const TokenIssuer& issuer : impl_->issuers) count += issuer.keys()->size();
  return count;
}

std::uint64_t TokenVerifier::failed_loads() const {
  std::uint64_t count = 0;
  for (const TokenIssuer& issuer : impl_->issuers) count += issuer.failed_loads();
  return count;
}

}  // namespace varve::inline v0::auth
