// Credentials and settings by the conventions of the AWS tools.
#pragma once

#include <map>
#include <string>

#include "tier/store/http_store.hpp"

namespace varve::inline v0::tier {

// The selected profile of ~/.aws/config and ~/.aws/credentials.
class AwsProfile {
 public:
  explicit AwsProfile(const StoreOptions& options);

  // Fails for a file that is not UTF-8 text, which read() would take for an empty one.
  Result<void> check_encoding() const;

  // Reads the files again. Missing files give no values. Nested keys are named like
  // "s3.addressing_style".
  std::map<std::string, std::string> read() const;
  // The same for the section [services NAME].
  std::map<std::string, std::string> read_services(const std::string& section) const;

  const std::string& name() const { return name_; }

 private:
  std::string name_;
  std::string config_file_;
  std::string credentials_file_;
};

// The first source that is configured: variables, web identity, profile, container, instance.
// Sends no request. `keys_only` stops after the variables and the profile.
Result<CredentialSource> find_aws_credentials(const StoreOptions& options, bool keys_only);

}  // namespace varve::inline v0::tier
