// AccessControl: a broker's users and ACLs, shared by all its gateways.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "varve/auth/acl.hpp"
#include "varve/auth/credential.hpp"
#include "varve/auth/principal.hpp"
#include "varve/export.hpp"
#include "varve/result.hpp"

namespace varve::inline v0::stream {
class Broker;
}

namespace varve::inline v0::auth {

struct AccessOptions {
  // If true, a request is denied unless an ACL allows it. If false, every request is allowed.
  // Unset: true if there is a super user, or if the broker has ACLs or has enforced them before.
  std::optional<bool> enforce_acls{};
  // Principals that ACLs do not apply to: "User:admin", or just "admin".
  std::vector<std::string> super_users{};
  // The passwords of the users that the application's configuration owns, by name. See
  // AccessControl::store_configuration().
  std::map<std::string, std::string> users{};
};

// What AccessControl::store_configuration() did, as names of users.
struct ConfiguredUsers {
  std::vector<std::string> stored{};
  std::vector<std::string> deleted{};
  std::vector<std::string> outdated{};  // another node has stored a different password, which stays
};

// A user, without secrets.
struct UserInfo {
  struct Scram {
    Mechanism mechanism = Mechanism::scram_sha_256;
    std::uint32_t iterations = 0;
  };
  std::string name{};
  std::vector<Scram> credentials{};
};

enum class PasswordCheck : std::uint8_t {
  accepted,
  rejected,  // a wrong password or an unknown user
  busy,      // too many checks are waiting; the client should retry later
};

// Thread-safe. Queries use memory only, so a socket thread may call them. Changes block until they
// are on disk and then apply to all connections; a change that fails has no effect.
//
// In a cluster, a change reaches the other nodes a moment later, and one that times out may still
// take effect. A node knows no user and no ACL until it is ready.
class VARVE_EXPORT AccessControl {
 public:
  // Loads the users and ACLs from the broker's metadata. Open one per broker. After the broker is
  // closed, changes fail. Returns Errc::unsupported_format for data from a newer version.
  static Result<std::shared_ptr<AccessControl>> open(stream::Broker& broker,
                                                     AccessOptions options = {});
  AccessControl(const AccessControl&) = delete;
  AccessControl& operator=(const AccessControl&) = delete;
  ~AccessControl();

  // Call it at each start, in a cluster once the node is ready. It stores each password of
  // AccessOptions::users that has changed since this node's last call, and deletes the users that
  // no node configures any more. Until then, the three calls below refuse to change such a user
  // with Errc::invalid_argument. Without a change it also succeeds on a full disk.
  Result<ConfiguredUsers> store_configuration();

  // Creates the user or replaces its password, for all mechanisms. A name has 1 to 255 bytes and no
  // control characters, and is not "*" or "ANONYMOUS"; others return Errc::invalid_argument.
  Result<void> set_password(std::string_view user, std::string_view password);
  // Removes and then sets credentials of one user, atomically. A user without credentials ceases
  // to exist. Removing one that does not exist returns std::errc::no_such_file_or_directory.
  Result<void> alter_user(std::string_view user, std::span<const Credential> set,
                          std::span<const Mechanism> remove = {});
  // Returns std::errc::no_such_file_or_directory for an unknown user. The user's ACLs remain.
  Result<void> remove_user(std::string_view user);

  std::vector<UserInfo> users() const;  // sorted by name
  // Whether a user is configured or was ever stored. Deleting the last one does not reset it.
  bool requires_login() const;

  // Durably notes that clients need a token or a certificate, of which nothing else is stored. A
  // later start without those settings can then be refused. Errors: those of storing a user.
  Result<void> remember_external_identities();
  bool has_had_external_identities() const;

  // Checks a password, for SASL PLAIN and HTTP Basic. One that was accepted before takes a few
  // microseconds, and `done` is called before this returns. Otherwise the password is hashed, and
  // `done` called, on a thread of this object; `host` is the client's address, by which clients
  // share that thread fairly. `done` must not own this object.
  void check_password(std::string_view user, std::string_view password, std::string_view host,
                      std::function<void(PasswordCheck)> done);

  // The principal that a client at `host` becomes if its password is accepted. Get it before the
  // check, so that a deletion during the check is not missed.
  Principal principal_of(std::string user, std::string host) const;
  // Whether the user of such a principal has been deleted since, even if its name exists again. It
  // is then allowed nothing, and gateways end its connections. A new password revokes nothing. A
  // token's principal is revoked while a user with a password has its name.
  bool is_revoked(const Principal& principal) const;

  // Adds all of them, up to 256 KiB, or none. Adding an existing ACL is not an error. Returns
  // Errc::invalid_argument for one that validate() refuses, and if AccessOptions::enforce_acls is
  // unset and ACLs are not in force, because the first one would lock everybody else out.
  Result<void> add_acls(std::span<const Acl> acls);
  // Returns the ACLs that it removed. Removing more than a thousand or so takes several writes, and
  // an error may then leave some of them. Returns Errc::invalid_argument if nothing matches and the
  // filter has a name, principal or host that no valid ACL can have.
  Result<std::vector<Acl>> remove_acls(const AclFilter& filter);

  std::vector<Acl> acls(const AclFilter& filter = {}) const;
  bool enforces_acls() const;
  // Why this ACL would not be enforced, with the remedy; empty if it would be. Also reports a
  // legal name that is probably a mistake, such as the group "a,b".
  std::string why_unenforced(const Acl& acl) const;
  // Why a call of remove_acls() has left access in place, with the remedy; empty if it has not. It
  // examines the first 1,000 of the ACLs that the call returned.
  std::string why_unrevoked(const AclFilter& filter, std::span<const Acl> removed) const;

  // Whether the principal may do this. A matching deny wins over any allow. An allow of read, write,
  // remove or alter implies describe, and one of alter_configs implies describe_configs.
  bool allows(const Principal& principal, Operation operation, ResourceType type,
              std::string_view name) const;
  // Whether it may do this to at least one resource of the type.
  bool allows_any(const Principal& principal, Operation operation, ResourceType type) const;
  // Kafka's "authorized operations": bit N is set if the operation with the value N is allowed.
  std::uint32_t allowed_operations(const Principal& principal, ResourceType type,
                                   std::string_view name) const;

 private:
  friend class SaslExchange;
  struct Impl;
  explicit AccessControl(std::unique_ptr<Impl> impl);

  std::unique_ptr<Impl> impl_;
};

}  // namespace varve::inline v0::auth
