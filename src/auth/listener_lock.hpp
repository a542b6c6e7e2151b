// Keeps a server without access control away from a broker that has users or ACLs.
#pragma once

#include <memory>

#include "stream/api/service.hpp"
#include "varve/auth/listener_security.hpp"

namespace varve::inline v0::auth {

// Every server takes its own copy of the settings from this. It sets ListenerSecurity::is_locked.
VARVE_EXPORT ListenerSecurity bound_to(std::shared_ptr<stream::Service> service,
                                       ListenerSecurity security);

}  // namespace varve::inline v0::auth
