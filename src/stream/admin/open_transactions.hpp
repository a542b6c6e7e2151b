// An operator's view of transactions. `done` is called as by Service, which must forward requests to
// other nodes and live until then.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {

using OpenTransactions = Listing<TransactionInfo>;

// Ordered by id. The listing's error is the coordinator's.
VARVE_EXPORT void list_open_transactions(Service& service, Done<OpenTransactions> done);

// As Broker::abort_transaction(). With `start_ms`, it refuses if it finds a transaction that began at
// another time.
VARVE_EXPORT void abort_open_transaction(Service& service, const std::string& id,
                                         std::optional<std::int64_t> start_ms, Done<Status> done);

}  // namespace varve::inline v0::stream
