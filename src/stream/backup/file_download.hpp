// Downloads one file of a prepared log, except for the parts that are at hand.
#pragma once

#include "stream/backup/backup_client.hpp"
#include "stream/backup/earlier_copies.hpp"

namespace varve::inline v0::stream {

// `read` names the file. With `share` it may become a hard link. On success the contents are
// durable, but not verified. Blocks.
Result<void> download_file(BackupClient& client, const BackupStep& read, EarlierCopies& earlier,
                           bool share, StorageBackend& to);

}  // namespace varve::inline v0::stream
