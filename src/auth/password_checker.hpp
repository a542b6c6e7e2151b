// PasswordChecker: hashes passwords on its own thread and remembers those that were correct.
#pragma once

#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "varve/auth/access_control.hpp"
#include "varve/detail/base/service_thread.hpp"

namespace varve::inline v0::auth {

// Thread-safe. The thread starts with the first password that must be hashed.
class PasswordChecker {
 public:
  static constexpr std::size_t waiting_per_host_max = 256;

  // Returns the user's current credential, or a decoy.
  using Lookup = std::function<Credential(std::string_view user)>;
  using Done = std::function<void(PasswordCheck)>;

  explicit PasswordChecker(Lookup lookup);
  PasswordChecker(const PasswordChecker&) = delete;
  PasswordChecker& operator=(const PasswordChecker&) = delete;
  ~PasswordChecker();  // waiting checks end as `busy`

  void check(std::string_view user, std::string_view password, std::string_view host, Done done);

  // Must follow every change of the user's credentials.
  void invalidate(std::string_view user);

 private:
  struct Job {
    std::string user{};
    std::string password{};
    std::string fingerprint{};
    Done done{};
  };

  bool is_busy(std::string_view host) const;
  bool is_cached(std::string_view user, std::string_view fingerprint) const;
  Job take_job();
  void work();
  PasswordCheck verify(const Job& job);

  const Lookup lookup_;
  const std::string fingerprint_key_;
  std::mutex mutex_;
  std::condition_variable wake_;
  // A keyed hash of each user's correct password. It is never stored on disk.
  std::map<std::string, std::string, std::less<>> fingerprints_;
  std::size_t invalidations_ = 0;
  std::map<std::string, std::deque<Job>, std::less<>> waiting_;  // by host
  std::size_t waiting_count_ = 0;
  std::string last_host_;  // hosts take turns
  bool stopping_ = false;
  std::unique_ptr<detail::ServiceThread> thread_;
};

}  // namespace varve::inline v0::auth
