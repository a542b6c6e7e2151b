#include "stream/backup/archive_download.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "stream/partition/partition_log.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

// The greatest offset up to `limit` at which a segment of that log begins.
Offset last_segment_base(const std::filesystem::path& folder, Offset limit) {
  Offset last{};
  for (const std::string& name : names_in(folder).value_or(std::set<std::string>())) {
    Offset base{};
    const std::string_view suffix =
        std::from_chars(name.data(), name.data() + name.size(), base.value).ptr;
    if (suffix == ".log" && base <= limit) last = std::max(last, base);
  }
  return last;
}

}  // namespace

Result<bool> ArchiveDownload::cover(LogDownload& log, BackupPartition wanted, OffsetRange offsets) {
  parts_.clear();
  start_ = offsets.begin;
  VARVE_TRY_ASSIGN(const auto listed, list(wanted, offsets));
  bool has_read = false;
  for (Offset next = start_; next < offsets.end;) {
    std::optional<LogPart> part = find_copied(listed, next);
    if (!part && parts_.empty()) part = take_previous(log, listed, {next, offsets.end});
    if (!part) {
      wanted.start = as_number(next);
      VARVE_TRY_ASSIGN(part, log.download({BackupAction::prepare_archived, wanted}));
      has_read = true;
    }
    if (part->offsets.begin > next || part->offsets.end <= next)
      return malformed_backup_message().error();
    next = part->offsets.end;
    if (!part->objects.empty()) copied_.insert_or_assign(next, *part);
    if (part->scratch.empty()) {
      parts_.clear();
      start_ = next;
    } else {
      parts_.push_back(*std::move(part));
    }
  }
  return has_read;
}

std::vector<CopiedObject> ArchiveDownload::objects() const {
  std::vector<CopiedObject> all;
  for (const LogPart& part : parts_)
    all.insert(all.end(), part.objects.begin(), part.objects.end());
  return all;
}

Result<ArchiveDownload::Keys> ArchiveDownload::list(BackupPartition wanted, OffsetRange offsets) {
  Keys keys;
  for (Offset next = offsets.begin; next < offsets.end;) {
    wanted.start = as_number(next);
    const auto answer = client_.ask({BackupAction::list_archived, wanted});
    if (!answer) return answer.error();
    keys.insert(answer->files.begin(), answer->files.end());
    if (answer->token <= next.value) break;
    next = {answer->token};
  }
  return keys;
}

// Only the first part may have objects that have expired, because the join leaves those out.
std::optional<LogPart> ArchiveDownload::find_copied(const Keys& listed, Offset offset) const {
  const auto found = copied_.upper_bound(offset);
  if (found == copied_.end() || found->second.offsets.begin > offset) return std::nullopt;
  const bool is_current = std::ranges::all_of(found->second.objects, [&](const CopiedObject& one) {
    return one.end <= start_.value || listed.contains(one.key);
  });
  return is_current ? std::optional(found->second) : std::nullopt;
}

// A previous backup that is damaged or of another history only makes this one read more.
std::optional<LogPart> ArchiveDownload::take_previous(LogDownload& log, const Keys& listed,
                                                      OffsetRange offsets) {
  std::vector<CopiedObject> same;
  Offset end = offsets.begin;
  for (CopiedObject& one : std::exchange(previous_, {})) {
    if (one.end <= end.value) continue;
    if (end >= offsets.end || one.begin > end.value || !listed.contains(one.key)) break;
    end = {one.end};
    same.push_back(std::move(one));
  }
  end = last_segment_base(previous_folder_, end);
  if (end <= offsets.begin) return std::nullopt;
  auto part = log.take_previous({offsets.begin, end});
  if (!part || part->offsets.end != end) return std::nullopt;
  std::erase_if(same, [&](const CopiedObject& one) { return one.begin >= end.value; });
  for (CopiedObject& one : same) one.end = std::min(one.end, end.value);
  part->objects = std::move(same);
  return *std::move(part);
}

}  // namespace varve::inline v0::stream
