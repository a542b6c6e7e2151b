// KeyScan: finds the encryption keys of a log's stored data. It decrypts nothing.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/manifest/dropped.hpp"
#include "varve/detail/manifest/manifest.hpp"
#include "varve/detail/segment/segment.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"

namespace varve::inline v0::detail {

// Returns the next frame and moves over it. Damage is an error, because it could hide a key.
inline Result<Frame> take_intact_frame(SegmentWalk& walk, const SegmentFile& file) {
  VARVE_TRY_ASSIGN(const Frame frame, walk.read());
  if (file.mapping->faulted())
    return Error(std::make_error_code(std::errc::io_error), file.name + ": cannot be read");
  if (!frame.good() || (frame.state == FrameState::open && frame.count == 0))
    return advised(
        damage_error(file.name, "the frame at position " + std::to_string(frame.position.value) +
                                    " is damaged"),
        "; run `varve verify`");
  walk.accept(frame);
  return frame;
}

inline Error unnamed_key(const std::string& file) {
  return {Errc::unsupported_format,
          file + ": the cipher cannot name the key of this data; use the cipher that wrote it"};
}

class KeyScan {
 public:
  // See Log::key_usage. The log has a cipher.
  static Result<std::vector<KeyUsage>> run(const std::shared_ptr<LogCore>& core) {
    KeyScan scan(*core);
    VARVE_TRY(scan.add_segments());
    VARVE_TRY_ASSIGN(auto cursor, CheckpointCursor::open(core));
    if (cursor && cursor->meta().is_encrypted()) VARVE_TRY(scan.add_checkpoint(std::move(cursor)));
    std::vector<KeyUsage> all;
    all.reserve(scan.found_.size());
    for (const auto& one : scan.found_) all.push_back(one.second);
    return all;
  }

 private:
  explicit KeyScan(LogCore& core) : core_(core), cipher_(*core.options.cipher) {}

  // A segment that was replaced or deleted meanwhile looks like damage.
  Result<void> add_segments() {
    for (int attempt = 1;; ++attempt) {
      if (core_.refresher) VARVE_TRY(core_.refresher->refresh_structure());
      if (core_.refresher) VARVE_TRY(core_.refresher->refresh());
      const std::uint64_t end = core_.marks.end.load();
      const auto list = core_.current.list();
      found_.clear();
      auto added = add_list(*list, end);
      if (added || attempt == attempts_beside_writer) return added;
      if (core_.refresher) VARVE_TRY(core_.refresher->refresh_structure());
      if (core_.current.list() == list) return added;
    }
  }

  Result<void> add_list(const SegmentList& list, std::uint64_t end) {
    for (const SegmentMeta& meta : list.sealed) {
      const auto segment = Segment::open_without_index(*core_.storage, meta, core_.log);
      if (!segment) return missing_is_damage(segment.error(), meta.name());
      const SegmentFrames frames = segment->frames();
      VARVE_TRY(add_frames(frames.walk(), *segment->file(), meta.end_offset));
    }
    if (!list.active || list.active->segment.meta().base_offset >= end) return {};
    const SegmentFile& file = *list.active->segment.file();
    VARVE_TRY_ASSIGN(const std::uint64_t size, file.file->size());
    MappedSource source;
    list.active->segment.attach(source);
    source.set_limit(std::min(Position{size}, list.active->segment.end()));
    SegmentWalk walk(FrameReader(source, file.header.salt), {});
    VARVE_TRY_ASSIGN(const Frame first, walk.frames().read({segment_header_bytes}));
    if (first.good()) walk.resume_at(first);
    return add_frames(walk, file, end);
  }

  Result<void> add_frames(SegmentWalk walk, const SegmentFile& file, std::uint64_t end) {
    while (walk.state().next_offset < end) {
      if (core_.closed.load()) return Errc::closed;
      VARVE_TRY_ASSIGN(const Frame frame, take_intact_frame(walk, file));
      if (!is_encrypted(frame, core_.options.codecs)) continue;
      VARVE_TRY_ASSIGN(KeyUsage* const usage,
                       find(key_name_of_body(cipher_, frame.body), file.name));
      if (usage->offsets.empty()) usage->offsets.begin = {frame.header.base_offset};
      usage->offsets.end = {frame.end_offset()};
      usage->records += frame.count;
    }
    return {};
  }

  // Each chunk is a message, and a cipher may change its key between two messages.
  Result<void> add_checkpoint(std::unique_ptr<CheckpointCursor> cursor) {
    const CheckpointMeta meta = cursor->meta();
    CheckpointReader stored(meta.stored_info(), std::move(cursor));
    for (std::vector<std::byte> chunk(encrypted_chunk_bytes);;) {
      VARVE_TRY_ASSIGN(const std::size_t size, stored.read(chunk));
      if (size < Cipher::overhead_bytes_max) return {};
      const Bytes message =
          Bytes(chunk).first(size - Cipher::overhead_bytes_max + cipher_.overhead_bytes());
      VARVE_TRY_ASSIGN(KeyUsage* const usage, find(cipher_.key_name_of(message), meta.name()));
      usage->checkpoint = true;
    }
  }

  Result<KeyUsage*> find(std::optional<CipherKeyName> key, const std::string& file) {
    if (key) return &found_.try_emplace(*key, KeyUsage{*key}).first->second;
    return unnamed_key(file);
  }

  LogCore& core_;
  const Cipher& cipher_;
  std::map<CipherKeyName, KeyUsage> found_;
};

}  // namespace varve::inline v0::detail
