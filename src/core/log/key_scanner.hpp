// KeyScanner: keeps a KeyTable equal to what a scan of the log finds, and reads the records in it.
//
// The table is only a hint. Every answer is read from the log as it is now, and if a record is gone
// without a later one for its key, the table is built again. So it needs no notice of compaction.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "log/key_table.hpp"
#include "log/log_impl.hpp"
#include "varve/detail/base/clock.hpp"

namespace varve::inline v0::detail {

// One thread at a time, in the process that has opened the log, and while the Log exists.
class KeyScanner {
 public:
  explicit KeyScanner(const LogImpl& log) : log_(log), core_(log.core) {}

  KeyHash hash_of(Bytes key) const noexcept { return KeyHash::of(key, secret_); }  // any thread

  // The latest record with that hash, unless it is a tombstone. It must have `key`, if that is given.
  Result<std::optional<OwnedRecord>> latest(const KeyHash& hash, std::optional<Bytes> key);

  // All entries, also those of tombstones, in no order.
  Result<std::vector<KeyEntry>> entries();

  // For when no call may follow soon: a deleted segment takes disk space while it is mapped.
  void release_files() noexcept;

  // What the last answer has taken into account: the records below end(), and so many truncations.
  Offset end() const noexcept { return {end_}; }
  std::uint64_t truncations() const noexcept { return truncations_; }

 private:
  // Set from release_files() until that reader is needed again.
  using Released = std::optional<std::weak_ptr<const SegmentList>>;

  template <class Answer>
  Result<void> answer_at_end(const Answer& answer);
  static void resume(std::optional<Reader>& reader, Released& held);
  Result<void> catch_up();
  bool follow_bounds();
  Result<bool> read_some();
  void make_room(std::size_t keys);
  bool drop_tombstones();
  Result<bool> move_to(const KeyEntry& entry);
  Result<bool> check_damage();
  void begin_again();

  const LogImpl& log_;
  const std::shared_ptr<LogCore> core_;
  // Not from Options::environment, whose numbers may be predictable.
  const SipHash::Words secret_{random_bits(nullptr), random_bits(nullptr)};

  KeyTable table_{};
  bool is_begun_ = false;
  std::uint64_t start_ = 0;        // of the log; entries below it do not count
  std::uint64_t table_start_ = 0;  // the table has no entries below it
  std::uint64_t end_ = 0;
  std::uint64_t truncations_ = 0;
  std::optional<OffsetRange> damaged_{};  // the last range that the scan has passed over

  std::optional<std::uint64_t> cleaned_{};  // LogCore::cleaned at the last drop_tombstones()
  std::uint64_t final_end_ = 0;             // a tombstone below it has no older record behind it
  std::uint64_t tombstones_end_ = 0;        // after the last one that was read

  std::optional<Reader> scan_{};
  std::optional<Reader> lookup_{};
  std::uint64_t lookup_list_ = 0;  // it reads no list of segments that is older than this one
  Released scan_held_{};
  Released lookup_held_{};
};

}  // namespace varve::inline v0::detail
