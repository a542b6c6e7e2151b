// ShareSession: how one member of a share group gets and acknowledges records on one node.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "stream/api/service.hpp"
#include "stream/share/group_settings.hpp"

namespace varve::inline v0::stream {

class DeadLetterCopier;

// Completes when it has acquired records, a partition has an error, or `wait` is over.
struct ShareFetch {
  std::vector<ShareId> partitions{};
  Millis wait{0};
  std::int32_t records_max = 500;
  bool splits_batches = false;  // see AcquireShares
  std::int32_t bytes_min = 1;
  std::int32_t bytes_max = 16 << 20;
  // Optional; any thread. Gets the size of each read. After false, the fetch ends without records.
  std::function<bool(std::size_t)> admit{};
};

struct ShareFetched {
  ShareId id{};
  Status status{};
  std::vector<ShareRange> acquired{};  // compaction may have removed some of these offsets
  Buffer batches{};                    // they may have other records too
};

// Only partitions with records or an error are listed. `error` is the coordinator's.
using ShareFetchResult = Listing<ShareFetched>;

// Offsets that were deleted although the group had not finished all of them.
struct DeletedShares {
  TopicPartition partition{};
  std::int64_t begin = 0;
  std::int64_t end = 0;
};

// Records never pass through the coordinator: a session asks it where to read, reads there, and has
// it lock the records that are still available.
//
// Create it with std::make_shared. One thread at a time; callbacks follow the rules of Service.
class VARVE_EXPORT ShareSession : public std::enable_shared_from_this<ShareSession> {
 public:
  // It reads through `reader`, which is `service` or its direct(). See also ShareSessionRef.
  ShareSession(Service& service, Service& reader, std::string group, std::string member,
               GroupSettings defaults = {}, bool outlasts_node = false);

  GroupSettings settings() const {
    return group_settings(service_.catalog(), ref_.group, defaults_);
  }

  // Cancels the previous fetch.
  Cancel fetch(ShareFetch request, Done<ShareFetchResult> done);
  void acknowledge(std::vector<ShareVerdicts> items, Done<ItemErrors> done);
  // Also releases the session's other records. A fetch returns none from now on.
  void close(std::vector<ShareVerdicts> items, Done<ItemErrors> done);
  // Closes it because this node is stopping. Its records use up no delivery.
  void interrupt(Done<ItemErrors> done);

  // What its fetches have passed since the last call, at most once for each partition. The broker
  // logs it too.
  std::vector<DeletedShares> take_deleted();

  // Fetches and acknowledgements also copy the dead letters of their partitions, in the background.
  // After this call, only to `topic`; if that is empty, to none.
  void restrict_dead_letters(std::string topic);
  // Blocks until that work has ended, or for `timeout`.
  void await_dead_letters(Millis timeout);

 private:
  class Fetcher;
  static constexpr std::int32_t read_bytes_max = 4 << 20;

  Service& service_;
  Service& reader_;
  const ShareSessionRef ref_;
  const GroupSettings defaults_;
  const std::shared_ptr<DeadLetterCopier> copier_;
  std::size_t fetches_ = 0;
  Cancel cancel_;
  std::atomic<bool> closed_{false};
  std::atomic<std::int32_t> read_bytes_{read_bytes_max};  // follows what a fetch can acquire

  // A read below `delivered` is for retries, and passes records that are finished or waiting.
  struct Retries {
    std::uint64_t history = 0;
    std::int64_t delivered = 0;  // the greatest position that this session has seen
    bool is_behind = false;      // that position was a retry too
    std::int32_t read_bytes = FetchPartition().bytes_max;
  };
  void note_deleted(const DeletedShares& deleted);

  std::mutex retries_mutex_;
  std::map<ShareId, Retries> retries_;
  std::mutex deleted_mutex_;
  std::vector<DeletedShares> deleted_;
};

}  // namespace varve::inline v0::stream
