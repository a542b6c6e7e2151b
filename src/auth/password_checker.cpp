#include "auth/password_checker.hpp"

#include <utility>

#include "auth/crypto.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::auth {

PasswordChecker::PasswordChecker(Lookup lookup)
    : lookup_(std::move(lookup)), fingerprint_key_(random_bytes(32)) {}

PasswordChecker::~PasswordChecker() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  thread_.reset();
  for (auto& [host, jobs] : waiting_)
    for (Job& job : jobs) detail::guarded([&] { job.done(PasswordCheck::busy); });
}

void PasswordChecker::check(std::string_view user, std::string_view password, std::string_view host,
                            Done done) {
  if (password.empty() || password.size() > password_bytes_max || user.size() > 255)
    return done(PasswordCheck::rejected);
  std::string fingerprint = hmac(Mechanism::scram_sha_256, fingerprint_key_, password);
  std::unique_lock lock(mutex_);
  const auto finish = [&](PasswordCheck result) {
    lock.unlock();
    done(result);
  };
  // This comes before the cache. Otherwise a client that fills its queue could test guesses at the
  // speed of the cache, since only a wrong one would return `busy`.
  if (is_busy(host)) return finish(PasswordCheck::busy);
  if (is_cached(user, fingerprint)) return finish(PasswordCheck::accepted);
  if (!thread_) {
    auto started = detail::ServiceThread::start("varve-passwords", [this] { work(); });
    if (!started) return finish(PasswordCheck::busy);
    thread_ = *std::move(started);
  }
  waiting_[std::string(host)].push_back(
      {std::string(user), std::string(password), std::move(fingerprint), std::move(done)});
  ++waiting_count_;
  wake_.notify_one();
}

void PasswordChecker::invalidate(std::string_view user) {
  const std::lock_guard lock(mutex_);
  ++invalidations_;
  if (const auto found = fingerprints_.find(user); found != fingerprints_.end())
    fingerprints_.erase(found);
}

// Under load, a host that has nothing waiting still gets in.
bool PasswordChecker::is_busy(std::string_view host) const {
  constexpr std::size_t loaded = 1024;
  constexpr std::size_t full = 4096;
  const auto jobs = waiting_.find(host);
  const std::size_t own = jobs == waiting_.end() ? 0 : jobs->second.size();
  return waiting_count_ >= full || own >= (waiting_count_ >= loaded ? 1 : waiting_per_host_max);
}

bool PasswordChecker::is_cached(std::string_view user, std::string_view fingerprint) const {
  const auto found = fingerprints_.find(user);
  return found != fingerprints_.end() && equal_secrets(found->second, fingerprint);
}

PasswordChecker::Job PasswordChecker::take_job() {
  std::erase_if(waiting_, [](const auto& host) { return host.second.empty(); });
  auto next = waiting_.upper_bound(last_host_);
  if (next == waiting_.end()) next = waiting_.begin();
  detail::guarded([&] { last_host_ = next->first; });
  Job job = std::move(next->second.front());
  next->second.pop_front();
  --waiting_count_;
  return job;
}

void PasswordChecker::work() {
  for (;;) {
    std::unique_lock lock(mutex_);
    wake_.wait(lock, [this] { return stopping_ || waiting_count_ > 0; });
    if (stopping_) return;
    Job job = take_job();
    lock.unlock();
    PasswordCheck result = PasswordCheck::busy;
    detail::guarded([&] { result = verify(job); });
    wipe(job.password);
    detail::guarded([&] { job.done(result); });
  }
}

PasswordCheck PasswordChecker::verify(const Job& job) {
  std::unique_lock lock(mutex_);
  // After a restart many clients wait with the same password, which is hashed once.
  while (!is_cached(job.user, job.fingerprint)) {
    const std::size_t before = invalidations_;
    lock.unlock();
    if (!verify_password(lookup_(job.user), job.password)) return PasswordCheck::rejected;
    lock.lock();
    if (invalidations_ != before) continue;  // the password may have changed meanwhile
    fingerprints_[job.user] = job.fingerprint;
    break;
  }
  return PasswordCheck::accepted;
}

}  // namespace varve::inline v0::auth
