// The tables of a backup, which are those of a single node.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "stream/backup/backup_messages.hpp"
#include "stream/base/context.hpp"
#include "stream/table/store.hpp"

namespace varve::inline v0::stream {

using BackupTables = std::map<std::string, Store::Changes>;  // by folder

BackupTables make_backup_tables(Store::Changes metadata, const Store& producer_ids,
                                Store::Changes groups, Store::Changes transactions);

// Compacted topics come first, because a change of their leader may require a new cut.
std::vector<BackupPartition> partitions_in(const Store::Changes& metadata);

// Returns how many of the topics it has found.
std::size_t erase_topics(Store::Changes& metadata, const std::vector<Uuid>& ids);

// Blocks.
Result<void> write_table(const Context& context, const Store::Changes& entries,
                         const std::shared_ptr<StorageBackend>& to);

}  // namespace varve::inline v0::stream
