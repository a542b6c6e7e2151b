// Archive: its encryption keys.
#include <algorithm>

#include "tier/archive/archive_state.hpp"
#include "varve/detail/base/log_error.hpp"

namespace varve::inline v0::tier {

std::vector<CipherKeyName> Archive::key_names() const {
  return state_->with_catalog([](const Catalog& catalog) { return catalog.key_names(); });
}

Result<void> Archive::check_keys() const {
  const auto& cipher = state_->options.cipher;
  const detail::KeyNames held = cipher ? cipher->held_key_names() : detail::KeyNames();
  const detail::KeyNames listed = key_names();
  VARVE_TRY(detail::check_same_secrets(listed, held, state_->describe()));
  const auto is_held = [&](CipherKeyName key) { return detail::has_key_name(held, key); };
  const OffsetRange all = offsets();
  if (all.empty() || (!listed.empty() && std::ranges::all_of(listed, is_held))) return {};

  // Only the data tells a retired key from a missing one, and a stored archive may list none.
  const bool unrelated = !listed.empty() && !detail::share_a_key(listed, held);
  for (const Offset offset : {Offset{all.end.value - 1}, all.begin}) {
    const auto loaded = load(offset);
    if (loaded) {
      Reader reader = (*loaded)->log.reader(offset);
      const auto record = reader.next();
      VARVE_TRY(detail::key_error_of(record));
      if (record.has_value() && *record) break;
    } else if (loaded.error() != Errc::corrupt && loaded.error() != Errc::offset_out_of_range) {
      return loaded.error();
    }
    if (!unrelated) break;
  }
  return {};
}

Result<void> admit_keys(const Archive& archive, ArchiveState& state, const Log& log) {
  VARVE_TRY_ASSIGN(const detail::KeyNames used, log.key_names());
  const detail::KeyNames listed = archive.key_names();
  VARVE_TRY(detail::check_same_secrets(listed, used, state.describe()));
  // Only a holder of the old keys may change to others, or to plain text.
  if (!listed.empty() && !detail::share_a_key(listed, used) && !state.cipher_checked) {
    VARVE_TRY(archive.check_keys());
    state.cipher_checked = true;
  }
  for (const CipherKeyName key : used) {
    if (detail::has_key_name(listed, key)) continue;
    const std::lock_guard writer(state.writer_mutex);
    VARVE_TRY(state.store->put(state.options.prefix + detail::key_marker(key), Body(),
                               state.options.stop));
    state.with_catalog([&](Catalog& catalog) { catalog.add_key_name(key); });
  }
  return {};
}

}  // namespace varve::inline v0::tier
