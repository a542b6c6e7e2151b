// Follower: how a log that is open for reading only sees what another process appends, without a
// word between them: it walks the frames as they appear in the mapped file.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <unordered_set>

#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/recovery/recovery.hpp"
#include "varve/detail/replay/replayed_view.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/segment/segment_walk.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/detail/store/growing_frame.hpp"

namespace varve::inline v0::detail {

class Follower final : public Refresher {
 public:
  // `core` outlives the follower, which it owns.
  explicit Follower(LogCore& core, const ReplayedView& view = {})
      : core_(core), lease_(view.lease), journal_damage_(view.damage) {
    core_.marks.held.store(0);  // until an open frame says more
  }

  // Takes over what opening found: the list of segments, and where to go on. On an error nothing is
  // taken over.
  Result<void> adopt(Recovered recovered);

  // Takes in what has appeared since the last call. Any thread.
  Result<void> refresh() override;
  Result<void> refresh_structure() override;
  Result<void> refresh_end() override;
  Result<void> sync_if_abandoned() override;
  void pause(std::uint64_t end, std::chrono::microseconds longest) override;

  // Closes the segments that the writer has removed since, but for those that somebody reads, even
  // if nobody looks for news. Returns when to be called again. One thread at a time.
  Deadline close_removed();

  Epoch epoch() const override;
  SegmentMeta active_meta();  // of the growing segment; it ends after its last complete frame

 private:
  // What close_removed() needs of a manifest.
  struct Listed {
    std::uint64_t generation = ~std::uint64_t{0};
    std::uint64_t next_segment_id = ~std::uint64_t{0};
    std::unordered_set<std::uint64_t> ids{};
  };

  static std::optional<Listed> load_listed(const LogCore& core);
  static Result<void> map_whole(const TailSegment& segment);
  void follow(TailSegment segment, SegmentList& list);
  void follow_and_publish(TailSegment segment, std::shared_ptr<SegmentList> list);
  std::optional<Truncations::Range> find_truncation(const Manifest& manifest);
  void find_newest_time();
  Result<void> catch_up();
  Result<void> take_in();
  Result<void> walk();
  Result<bool> grow();
  Result<void> map_again();
  Result<bool> continues(const TailSegment& segment) const;
  Result<bool> enter_successor();
  Result<bool> reload();
  bool was_replaced(const Manifest& manifest, bool file_gone) const;
  void note_durable(std::optional<std::int64_t> proof) noexcept;
  void note_open_frame(std::uint64_t durability, std::uint32_t held_mark) noexcept;
  void raise_durable(std::uint64_t offset) noexcept;
  void find_durable_offset();
  Result<std::uint64_t> offset_in_rolled(std::uint64_t position) const;
  Result<void> read_watermark();
  void publish_marks() noexcept;

  LogCore& core_;
  std::optional<Listed> listed_;  // at the last close_removed()
  mutable std::mutex mutex_;
  std::uint64_t generation_ = 0;       // of the manifest that was last read
  std::uint64_t next_segment_id_ = 0;  // by that manifest
  bool replaced_ = false;              // the files are no longer those of the log that was opened
  const std::uint64_t lease_;          // when it was opened
  std::optional<Damage> journal_damage_;  // until the log no longer needs that lease
  std::optional<Damage> lost_end_;        // hides records after the end
  std::uint32_t epoch_ = 0;
  LogEnd end_{};
  std::uint64_t durable_position_ = 0;
  std::uint64_t found_position_ = 0;  // the last of those whose offset was found
  std::uint64_t synced_end_ = 0;      // end_ at the last sync_if_abandoned()

  std::unique_ptr<StorageFile> replica_{};  // of a replicated log: what says up to where to read
  std::uint64_t cuts_ = 0;                  // what it said when the structure was read last
  bool cutting_ = false;  // and whether the writer was about to take entries back then
  int looks_left_ = 20;   // before it counts as damaged
  std::shared_ptr<SegmentFile> file_{};  // of the segment that is growing; null: none yet
  SegmentMeta meta_{};
  std::shared_ptr<GrowingIndex> index_{};
  std::optional<MappedSource> source_{};
  std::optional<SegmentWalk> walk_{};
  bool skimmed_ = false;                   // so the walk does not know the greatest timestamp
  std::optional<GrowingFrame> growing_{};  // at the walk's position
  std::uint64_t durability_ = 0;           // the last word of it
  std::uint32_t held_mark_ = no_held_mark;
  std::chrono::steady_clock::time_point reloaded_{};
};

}  // namespace varve::inline v0::detail
