// Makes a Connection from flags, a saved profile and the environment, in this order of precedence.
#pragma once

#include <optional>
#include <string>

#include "connection.hpp"
#include "profile_file.hpp"

namespace varve::cli {

class ConnectionFlags {
 public:
  // The command owns the result.
  static const ConnectionFlags& add_to(Command& command);

  // Whether --broker, VARVE_BROKER or --profile is given.
  bool names_broker() const;

  // The same, or there is a current profile. Also true if resolve() must report an unreadable file.
  bool selects_broker() const;

  // The flags, and then the profile of --profile, override `base`.
  Result<Profile> over(Profile base, const Profiles& profiles) const;

  // Also checks the files and reads the password.
  Result<Connection> resolve() const;

 private:
  Profile given_;
  std::optional<std::string> profile_;
  bool tls_ = false;
  bool insecure_ = false;
};

// Checks the values and how they combine. Reads no file.
Result<Connection> connection_of(const Profile& profile);

}  // namespace varve::cli
