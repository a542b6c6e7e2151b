// An object store that reports the requests that hang. They may never fail, so no error shows them.
#pragma once

#include <memory>

#include "stream/base/outcomes.hpp"
#include "varve/stream/options.hpp"

namespace varve::inline v0::stream {

// Forwards all calls to `store`, and has `outcomes` watch how long they wait.
VARVE_EXPORT std::shared_ptr<tier::ObjectStore> make_timed_store(
    std::shared_ptr<tier::ObjectStore> store, std::shared_ptr<Outcomes> outcomes);

}  // namespace varve::inline v0::stream
