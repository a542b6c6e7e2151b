// New logs that continue an archive: after a rebuild, a lost folder or a forced recovery.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "stream/tiering/tier_context.hpp"

namespace varve::inline v0::stream {

// Lists a partition's archive, with its newest history. `cache` may be null.
Result<tier::Archive> open_archive(const TierContext& context, const std::string& folder,
                                   std::shared_ptr<tier::Cache> cache, std::stop_token stop);

// Fails unless this broker has the keys to continue the archives of these partitions.
Result<void> check_archive_keys(const TierContext& context,
                                const std::vector<std::string>& folders);

// See Tiering for the first two.
Result<std::optional<Continuation>> find_continuation(const TierContext& context,
                                                      const tier::Archive& archive,
                                                      const std::string& folder,
                                                      const Log* survivor);
// May be repeated. Errors: varve::Errc::invalid_argument if the folder has another log.
Result<void> create_continuation(const TierContext& context, const std::string& folder,
                                 const Continuation& after);

}  // namespace varve::inline v0::stream
