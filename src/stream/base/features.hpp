// Messages and shared formats that a node may use only once every node of its cluster has them.
#pragma once

#include <cstdint>

namespace varve::inline v0::stream {

// A protocol level stands for the messages and formats of one release. Level 1 is release 0.1.
inline constexpr std::uint32_t protocol_level_first = 1;
inline constexpr std::uint32_t protocol_level_latest = 4;

// Each value is the protocol level that introduced the feature. A node accepts all that it knows
// at any time, because nodes learn of a new level at different moments.
enum class Feature : std::uint32_t {
  confirmed_commands = 2,  // the controller asks a command's sender whether it still waits
  relayed_calls = 2,       // calls go around a broken link
  replica_rebuilds = 2,    // a leader confirms that a replica's copy is not needed
  clock_epochs = 2,        // the first epoch after a start is taken from the clock
  call_tickets = 2,        // a routed call that changes something needs a ticket
  recovery_counts = 2,     // the coordinator counts forced recoveries, and rewinds groups
  offset_expiry = 2,       // a stored offset may have its own expiry time
  archive_histories = 2,   // an archive has forks and fingerprints
  signs_of_life = 4,       // with an earlier node, a cluster could run on while its sign is stale
  backups = 2,             // the steps of a backup go to leaders and the coordinator
  backup_deltas = 3,       // a backup asks for digests, outlines and archived records
  journal = 4,             // after a crash, earlier releases could not read the journal's ring
  consumer_groups = 2,     // groups whose partitions the coordinator assigns
  share_groups = 2,        // groups that acknowledge single records
  share_retries = 3,       // share groups delay records, and have dead-letter topics
  share_backlogs = 4,      // waiting jobs have their own budget, are stored in pages, and counted
  id_limits = 2,           // transactional ids are evicted, and groups are listed in pages
  transactions_v2 = 2,     // each transaction has its own producer epoch
  follower_fetches = 2,    // a follower serves the consumers in its rack
  kafka_settings = 2,      // topic, broker and group settings that release 0.1 refuses
  kafka_compaction = 2,    // compaction rewrites RecordBatches and removes markers
  time_ranges = 2,         // FindTimeRange, least timestamps in archives, and archived sizes
  shared_brokers = 2,      // named listeners and quotas
  account_marks = 2,       // a mark tells a user from an earlier one of the same name
  capacity_hints = 2,      // a node reports how many replicas it can serve
  offsets_topic = 3,       // the coordinator serves __consumer_offsets
  kafka_tools = 2,         // the status of the metadata quorum, and placing added partitions
  self_healing = 2,        // an assignment marks a move that the controller has begun by itself
  commit_marks = 3,        // the coordinator records the ends of partitions at each commit
  archive_heads = 3,       // a partition commits in its log what it has archived
  write_caching = 3,       // replicas acknowledge batches before they sync them
};

}  // namespace varve::inline v0::stream
