// CommitMarks: records in the coordinator's log how far each partition went at each commit, so that
// copies from different moments can be aligned. See docs/internals/restore.md.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "stream/api/partitions.hpp"
#include "stream/base/context.hpp"
#include "stream/table/store.hpp"

namespace varve::inline v0::stream {

// Keys of the coordinator's table.
inline constexpr const char* marks_key = "marks";     // the generation in which marks are complete
inline constexpr const char* end_mark_prefix = "e/";  // one EndMark for each partition
inline constexpr const char* committing_prefix = "c/";  // by producer id: the marks at its decision

// A committed end of a partition.
struct EndMark {
  Uuid topic{};
  std::int32_t partition = 0;
  std::uint32_t generation = 0;  // its forced recoveries and restores
  std::int32_t epoch = -1;       // of the leader that reported it; -1: none has, or not this time
  std::int64_t offset = -1;      // -1: unknown
};

VARVE_EXPORT std::string encode_marks(const std::vector<EndMark>& marks);
VARVE_EXPORT std::optional<std::vector<EndMark>> decode_marks(std::string_view value);
VARVE_EXPORT std::string encode_generation(std::uint32_t generation);

// For one leadership of the coordinator. Any thread; no member blocks. Each `done` must keep this
// object alive.
class CommitMarks {
 public:
  struct Ports {
    // These two read this node's metadata. The mark has no epoch and no offset.
    std::function<std::vector<TopicPartition>()> partitions{};
    std::function<std::optional<EndMark>(const TopicPartition&)> identify{};
    // The high watermark after a barrier. It gives up within seconds.
    std::function<void(const TopicPartition&, Done<OffsetResult>)> find_end{};
    Millis snapshot_spread{0};
  };

  // `table` is the whole table. With empty `ports`, no marks are recorded.
  CommitMarks(Context& context, Store& table, const Ports& ports)
      : context_(context), table_(table), ports_(ports) {}

  // Begins to record if the cluster supports it, asks for the ends that are unknown, and deletes
  // the marks of deleted topics. After an error, call it again soon.
  void maintain(std::uint32_t generation, Done<Status> done);

  // Store::enqueue for transaction records, whose keys have their prefix. A decision to commit and
  // its completion first wait for their marks, so writes for other ids may pass them. A barrier
  // passes no decision.
  void enqueue(Store::Changes changes, Done<Status> done);

 private:
  using Marks = std::vector<EndMark>;

  void observe(const std::vector<TopicPartition>& partitions, Done<Marks> done);
  void observe_until(Clock::time_point deadline, const std::vector<TopicPartition>& partitions,
                     Done<Marks> done);
  void write_observed(const std::vector<TopicPartition>& partitions, Store::Changes changes,
                      Done<Status> done);

  // These require the lock.
  void load(std::uint32_t generation, const std::map<std::string, TopicPartition>& existing,
            Store::Changes& changes);
  void decide(std::int64_t producer, const std::vector<TopicPartition>& partitions,
              Store::Changes changes, Done<Status> done);
  void raise(const Marks& seen, Store::Changes& changes);

  Context& context_;
  Store& table_;
  const Ports& ports_;

  std::mutex mutex_;
  bool is_recording_ = false;
  std::map<std::string, EndMark> marks_;  // by key, including the queued writes
  std::list<std::vector<Done<Status>>>
      deciding_;  // for each waiting decision, the barriers behind it
};

}  // namespace varve::inline v0::stream
