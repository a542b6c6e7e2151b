// Log: its encryption keys.
#include <utility>

#include "log/log_impl.hpp"
#include "read/reader_impl.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"

namespace varve::inline v0 {

Result<std::vector<CipherKeyName>> Log::key_names() const {
  VARVE_TRY(impl_->check_open());
  return detail::load_key_markers(*impl_->core->storage);
}

Result<void> Log::Impl::guard_cipher(const std::shared_ptr<StorageBackend>& storage,
                                     Options& options) {
  if (!options.cipher) return {};
  VARVE_TRY_ASSIGN(detail::KeyNames listed, detail::load_key_markers(*storage));
  keys = std::make_shared<detail::KeyGuard>(options.cipher, storage, std::move(listed),
                                            [this](bool unrelated) { return try_keys(unrelated); });
  options.cipher = {keys, &keys->cipher()};
  return {};
}

// A writer with the wrong keys would leave a log that no reader has all keys for.
Result<void> Log::Impl::try_keys(bool unrelated) const {
  const auto try_record = [this](std::uint64_t offset) {
    Reader reader(std::make_unique<Reader::Impl>(core, Offset{offset},
                                                 ReadOptions{.visible = Visible::appended}));
    return detail::key_error_of(reader.next());
  };
  const std::uint64_t start = core->marks.start.load();
  const std::uint64_t end = core->marks.end.load();
  if (start < end) VARVE_TRY(try_record(end - 1));
  // The last record proves nothing if it is in plain text, damaged or compacted away.
  if (start < end && unrelated) VARVE_TRY(try_record(start));
  auto state = detail::read_checkpoint(core).value_or(std::nullopt);
  return state ? detail::key_error_of(state->next()) : Result<void>();
}

}  // namespace varve::inline v0
