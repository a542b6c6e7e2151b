// Accounts: numbers each user from its creation to its deletion, so that a login does not pass to a
// later user of the same name. Not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "auth/user_set.hpp"
#include "stream/api/catalog.hpp"

namespace varve::inline v0::auth {

class Accounts {
 public:
  static constexpr std::uint64_t unknown = ~std::uint64_t{0};
  static constexpr std::uint64_t of_token = unknown - 1;

  // A node of a cluster can learn of a deletion and a new creation at once, which looks like a new
  // password. So each creation first stores a random mark in this space, under the user's name.
  static constexpr std::string_view mark_space = "accounts";
  static std::string new_mark();

  // Never 0.
  std::uint64_t number_of(std::string_view user) const;

  void add(const std::string& user);  // unless it exists
  void remove(const std::string& user) { accounts_.erase(user); }
  // The accounts of `users`. Those whose stored mark is unchanged keep their numbers.
  Accounts updated(const UserSet& users, const stream::Catalog& catalog) const;

 private:
  struct Account {
    std::uint64_t number = 0;
    std::string mark{};
  };

  std::map<std::string, Account, std::less<>> accounts_;
  std::uint64_t last_number_ = 0;
};

}  // namespace varve::inline v0::auth
