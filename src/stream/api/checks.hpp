// The checks of the diagnosis itself. A node that is not up has a check with the name of its Health,
// and other parts declare theirs beside their FindingSource.
#pragma once

#include "stream/api/finding.hpp"

namespace varve::inline v0::stream::checks {

inline constexpr Check incomplete{"incomplete", Severity::error};  // a check could not run

// The cluster and its nodes.
inline constexpr Check unavailable{"unavailable", Severity::error};
inline constexpr Check starting{"starting", Severity::warning};
inline constexpr Check upgrade_held{"upgrade-held", Severity::warning};
inline constexpr Check link_broken{"link-broken", Severity::warning};
inline constexpr Check clock_skew{"clock-skew", Severity::warning};
inline constexpr Check limit_reached{"limit-reached", Severity::error};
inline constexpr Check kept_copies{"kept-copies", Severity::warning};

// Partitions.
inline constexpr Check leaderless{"leaderless", Severity::error};
inline constexpr Check no_write_quorum{"no-write-quorum", Severity::error};
inline constexpr Check under_replicated{"under-replicated", Severity::error};
inline constexpr Check replica_failed{"replica-failed", Severity::error};
inline constexpr Check offline{"offline", Severity::error};
inline constexpr Check damaged{"damaged", Severity::error};
inline constexpr Check maintenance_failing{"maintenance-failing", Severity::warning};
inline constexpr Check stalled{"stalled", Severity::error};

// The object store.
inline constexpr Check tier_failing{"tier-failing", Severity::warning};
inline constexpr Check store_hung{"store-hung", Severity::warning};

// Groups and transactions.
inline constexpr Check open_transaction{"open-transaction", Severity::warning};
inline constexpr Check never_committed{"never-committed", Severity::warning};
inline constexpr Check dead_letter_topic{"dead-letter-topic", Severity::warning};
inline constexpr Check dead_letters_blocked{"dead-letters-blocked", Severity::error};

}  // namespace varve::inline v0::stream::checks
