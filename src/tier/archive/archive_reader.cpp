// Reading across the boundary between an archive and its log.
#include <algorithm>

#include <fmt/format.h>

#include "tier/archive/archive_state.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {

struct ArchiveReader::Impl {
  Archive archive;
  ArchiveState& state;  // kept alive by `archive`
  const Log* local;
  ReadOptions options;
  Offset position;  // while there is no `reader`
  Loaded segment{};
  Offset segment_end{};            // where `reader` leaves `segment`
  std::optional<Reader> reader{};  // of `segment`, or else of `local`

  Offset next_offset() const noexcept { return reader ? reader->next_offset() : position; }

  void move_to(Offset offset) noexcept {
    position = offset;
    reader.reset();
    segment.reset();
  }

  // In a forked child, the threads that download are missing, and their locks may be held.
  Result<void> check_here() const {
    if (state.process == detail::process_generation()) return {};
    return Error(Errc::closed,
                 "the Archive belongs to the parent process; open it again after fork()");
  }

  bool is_local(Offset offset) const { return local != nullptr && offset >= local->start_offset(); }

  // Returns false if there is nothing to read.
  Result<bool> open() {
    if (options.newest_first)
      return Error(Errc::invalid_argument,
                   "an archive cannot be read newest first; read it forwards, or restore it");
    if (options.until && position >= *options.until) return false;
    if (is_local(position)) {
      reader = local->reader(position, options);
      return true;
    }
    if (local == nullptr && position == archive.offsets().end) return false;
    auto loaded = archive.load(position);
    if (!loaded && (loaded.error() == Errc::corrupt || position >= archive.offsets().end)) {
      // Another process may have uploaded or expired objects.
      VARVE_TRY(archive.refresh());
      loaded = archive.load(position);
    }
    if (!loaded) return skip_damage(loaded.error());
    segment = *std::move(loaded);
    // If the log is an old copy, the rest of the object may hold records that it never had.
    segment_end = std::min({segment->info.offsets.end, options.until.value_or(offset_max),
                            local != nullptr ? local->start_offset() : offset_max});
    reader = segment->log.reader(position, {.until = segment_end});
    return true;
  }

  Error skip_damage(const Error& error) {
    const std::lock_guard lock(state.mutex);
    const Offset from = position;
    const auto rest = state.catalog.from(from);
    const Offset on_disk = local != nullptr ? local->start_offset() : offset_max;
    if (rest.empty() && local != nullptr && state.catalog.is_marked()) {
      position = on_disk;
      return state.gap_error({from, on_disk});
    }
    if (!rest.empty() && error == Errc::corrupt) {
      const OffsetRange next = rest.front().offsets;
      position = std::min(from < next.begin ? next.begin : next.end, on_disk);
    }
    return error;
  }
};

ArchiveReader::ArchiveReader(std::unique_ptr<Impl> impl) noexcept : impl_(std::move(impl)) {}
ArchiveReader::ArchiveReader(ArchiveReader&&) noexcept = default;
ArchiveReader& ArchiveReader::operator=(ArchiveReader&&) noexcept = default;
ArchiveReader::~ArchiveReader() = default;

void ArchiveReader::seek(Offset offset) noexcept { impl_->move_to(offset); }
Offset ArchiveReader::next_offset() const noexcept { return impl_->next_offset(); }

Result<std::optional<RecordView>> ArchiveReader::next() & {
  Impl& self = *impl_;
  VARVE_TRY(self.check_here());
  for (;;) {
    if (!self.reader) {
      VARVE_TRY_ASSIGN(const bool more, self.open());
      if (!more) return std::optional<RecordView>();
    }
    if (self.reader->advance()) return std::optional(self.reader->record());
    const Result<void> status = self.reader->status();
    if (self.segment && status) {
      self.move_to(self.segment_end);
    } else if (self.segment) {
      self.archive.evict(self.segment->info);
      return detail::prefixed(fmt::format("in {}: ", self.segment->files->describe()),
                              status.error());
    } else if (status) {
      return std::optional<RecordView>();
    } else if (status.error() == Errc::offset_out_of_range && !self.is_local(self.next_offset())) {
      self.move_to(self.next_offset());  // retention has overtaken this reader
    } else {
      return status.error();
    }
  }
}

Result<bool> ArchiveReader::wait(std::chrono::milliseconds timeout) {
  Impl& self = *impl_;
  VARVE_TRY(self.check_here());
  const Offset offset = self.next_offset();
  if (self.options.until && offset >= *self.options.until) return false;
  if (self.local == nullptr) return offset < self.archive.offsets().end;
  if (!self.is_local(offset)) return true;
  if (self.reader && !self.segment) return self.reader->wait(timeout);  // it knows of truncations
  return self.local->reader(offset, self.options).wait(timeout);
}

ArchiveReader Archive::reader(Offset from, const Log* local, ReadOptions options) const {
  return ArchiveReader(std::make_unique<ArchiveReader::Impl>(
      ArchiveReader::Impl{*this, *state_, local, options, from}));
}

Result<Offset> Archive::find(Timestamp time, const Log* local) const {
  // The log comes first: what it deletes meanwhile is in the archive by then.
  std::optional<Offset> on_disk;
  Offset limit = offset_max;
  if (local != nullptr) {
    VARVE_TRY_ASSIGN(on_disk, local->find(time));
    limit = local->start_offset();
    if (limit > offsets().end) VARVE_TRY(refresh());
  }
  for (Offset from = offsets().begin; from < limit;) {
    const auto candidate =
        state_->with_catalog([&](const Catalog& catalog) -> std::optional<Offset> {
          for (const ArchivedSegment& segment : catalog.from(from))
            if (segment.newest >= time) return std::max(from, segment.offsets.begin);
          return std::nullopt;
        });
    if (!candidate || *candidate >= limit) break;
    VARVE_TRY_ASSIGN(const auto loaded, load(*candidate));
    VARVE_TRY_ASSIGN(const Offset first, loaded->log.find(time));
    Reader records = loaded->log.reader(std::max(first, *candidate), {.until = limit});
    for (const RecordView& record : records)
      if (record.timestamp >= time) return record.offset;
    VARVE_TRY(records.status());
    from = loaded->info.offsets.end;
  }
  return on_disk.value_or(offsets().end);
}

}  // namespace varve::inline v0::tier
