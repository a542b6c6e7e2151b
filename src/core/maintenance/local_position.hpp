// LocalPosition: the position of a named reader in a log without replicas.
//
// A forward commit overwrites the copy in the reader's file that is not in use, syncs once, and then
// retires the other copy. So a write never touches the last durable copy, and retention, which
// follows the lower of two copies, never acts on a position that a power loss can undo. Every other
// change is made by pin_as_reader().
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "maintenance/pin_file.hpp"
#include "varve/detail/state/log_core.hpp"
#include "varve/named_reader.hpp"

namespace varve::inline v0::detail {

// The caller holds the name's lock until close().
class LocalPosition final : public ReaderPosition {
 public:
  LocalPosition(std::shared_ptr<LogCore> core, std::string_view name,
                const NamedReaderOptions& options);

  // Continues from the stored `pin`, and completes what its last user has left unsynced.
  Result<void> resume(const NamedPin& pin, Epoch epoch);

  Result<void> store(Offset offset, Epoch epoch) override;
  Deadline tend() noexcept override;
  void close() noexcept override;

 private:
  bool is_renewal_due() const;
  void renew_if_due();
  Result<void> move_to(Offset offset, Epoch epoch, Ack ack);
  Result<bool> try_advance(Offset offset, Epoch epoch, Ack ack);
  Result<void> rewrite(Offset offset, Epoch epoch);
  Result<std::optional<ReaderFile>> open_unchanged();
  Result<void> write_both(ReaderFile& file);
  bool can_advance(Offset offset, Epoch epoch, Timestamp now) const;
  bool passes_segment(Offset offset) const;
  void note_stored(const ReaderPin& stored, std::size_t slot);
  Timestamp now() const;

  const std::shared_ptr<LogCore> core_;
  const std::string name_;
  const std::string file_name_;
  const PinOptions options_;
  const Ack ack_;
  // How often a waiting reader stores its position. Zero: never.
  std::atomic<std::chrono::milliseconds> tend_interval_{};

  std::mutex mutex_;
  ReaderPin latest_{};                     // the last commit
  ReaderPin durable_{};                    // the last one that was synced
  std::size_t durable_slot_ = 0;           // holds `durable_`
  ReaderSlots slots_{};                    // what the file holds; both are empty if that is unknown
  std::optional<ReaderFile> kept_file_{};  // from an unsynced commit until the next
  bool may_keep_file_ = false;             // its deletion would be noticed
  bool closed_ = false;
  // An event loop must not wait for a renewal's sync, and neither must the watches of other logs.
  Tasks renewer_{core_->options.background};
};

}  // namespace varve::inline v0::detail
