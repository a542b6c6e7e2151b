// An object store that reports the requests that hang. They may never fail, so no error shows them.
#pragma once

#include <memory>

#include "stream/base/finding_board.hpp"
#include "varve/stream/options.hpp"

namespace varve::inline v0::stream {

// Forwards all calls to `store`, and supplies the finding "store-hung".
VARVE_EXPORT std::shared_ptr<tier::ObjectStore> make_timed_store(
    std::shared_ptr<tier::ObjectStore> store, FindingBoard& board);

}  // namespace varve::inline v0::stream
