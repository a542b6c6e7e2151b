#include "stream/backup/file_download.hpp"

#include <algorithm>
#include <utility>

#include "varve/detail/base/try.hpp"
#include "varve/record.hpp"

namespace varve::inline v0::stream {
namespace {

class FileDownload {
 public:
  FileDownload(BackupClient& client, BackupStep read, EarlierCopies& earlier, StorageBackend& to)
      : client_(client), step_(std::move(read)), earlier_(earlier), to_(to) {}

  // Returns false if there is no equal file, or it cannot be linked.
  Result<bool> link() {
    VARVE_TRY_ASSIGN(const auto folder,
                     earlier_.find_file(step_.name, [this](Bytes local) { return equals(local); }));
    if (!folder || !folder->share(step_.name, to_)) return false;
    // An interrupted backup may not have synced it.
    VARVE_TRY_ASSIGN(file_, to_.open(step_.name, OpenMode::read));
    VARVE_TRY(file_->sync());
    return true;
  }

  Result<void> copy() {
    VARVE_TRY_ASSIGN(file_, to_.open(step_.name, OpenMode::create));
    for (bool reuses = step_.name.ends_with(".log") && !earlier_.empty(); reuses;) {
      VARVE_TRY_ASSIGN(reuses, fill_outline());
    }
    VARVE_TRY(receive_until(UINT64_MAX));
    VARVE_TRY(flush());
    return file_->sync();
  }

 private:
  std::uint64_t position() const { return written_ + pending_.size(); }

  Result<BackupAnswer> ask(BackupAction action, std::uint64_t at) {
    step_.action = action;
    step_.position = at;
    client_.rest();
    return client_.ask(step_);
  }

  Result<bool> equals(Bytes local) {
    for (std::size_t at = 0; at < local.size(); at += backup_span_bytes) {
      VARVE_TRY_ASSIGN(const BackupAnswer answer, ask(BackupAction::digest, at));
      if (answer.token != digest_span(local, at)) return false;
    }
    return true;
  }

  // Returns whether any body was at hand, or later ones may be.
  Result<bool> fill_outline() {
    VARVE_TRY(flush());
    VARVE_TRY_ASSIGN(const BackupAnswer answer, ask(BackupAction::outline, position()));
    const auto pieces = parse_outline(bytes(answer.chunk), position());
    if (!pieces) return malformed_backup_message().error();
    bool found = false;
    for (const auto& [literal, omitted] : *pieces) {
      const std::uint64_t end = position() + (omitted ? omitted->frame_bytes : 0);
      pending_ += text(literal);
      if (!omitted) continue;
      found = found || earlier_.has_segment_after(omitted->base_offset);
      if (const auto body = earlier_.find_body(*omitted)) {
        pending_ += text(*body);
        pending_.resize(static_cast<std::size_t>(end - written_));
        found = true;
      }
      VARVE_TRY(receive_until(end));
    }
    return found;
  }

  // Stops at the end of the file.
  Result<void> receive_until(std::uint64_t end) {
    while (position() < end) {
      if (position() >= chunk_at_ + chunk_.size()) {
        if (has_last_chunk_) break;
        VARVE_TRY(flush());
        chunk_at_ = position();
        VARVE_TRY_ASSIGN(BackupAnswer answer, ask(BackupAction::read, chunk_at_));
        chunk_ = std::move(answer.chunk);
        has_last_chunk_ = chunk_.size() < backup_chunk_bytes;
      }
      const auto size = std::min<std::uint64_t>(end - position(), chunk_.size());
      pending_.append(chunk_, static_cast<std::size_t>(position() - chunk_at_),
                      static_cast<std::size_t>(size));
    }
    return {};
  }

  Result<void> flush() {
    if (pending_.empty()) return {};
    VARVE_TRY(file_->write_at({written_}, bytes(pending_)));
    written_ = position();
    pending_.clear();
    return {};
  }

  BackupClient& client_;
  BackupStep step_;
  EarlierCopies& earlier_;
  StorageBackend& to_;
  std::unique_ptr<StorageFile> file_;
  std::uint64_t written_ = 0;
  std::string pending_;
  std::string chunk_;
  std::uint64_t chunk_at_ = 0;
  bool has_last_chunk_ = false;
};

}  // namespace

Result<void> download_file(BackupClient& client, const BackupStep& read, EarlierCopies& earlier,
                           bool share, StorageBackend& to) {
  FileDownload download(client, read, earlier, to);
  VARVE_TRY_ASSIGN(const bool linked, share ? download.link() : Result<bool>(false));
  return linked ? Result<void>() : download.copy();
}

}  // namespace varve::inline v0::stream
