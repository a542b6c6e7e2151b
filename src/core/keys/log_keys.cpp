// Log: its encryption keys.
#include <algorithm>
#include <string>
#include <utility>

#include "compaction/cleaner.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/detail/base/key_sample.hpp"
#include "varve/detail/base/log_error.hpp"
#include "varve/detail/base/thread_sanitizer.hpp"
#include "varve/detail/keys/key_guard.hpp"
#include "varve/detail/keys/key_scan.hpp"
#include "varve/detail/keys/reencryption.hpp"
#include "varve/detail/state/checkpoint_cursor.hpp"

namespace varve::inline v0 {

namespace detail {
namespace {

Result<void> check_names_keys(const Options& options) {
  if (options.cipher && !options.cipher->held_key_names().empty()) return {};
  return Error(Errc::invalid_argument,
               "cannot identify the keys of the data; set Options::cipher to a cipher that "
               "implements held_key_names and key_name_of");
}

Result<std::vector<KeyUsage>> find_key_usage(const std::shared_ptr<LogCore>& core) {
  VARVE_TRY_ASSIGN(auto all, KeyScan::run(core));
  VARVE_TRY_ASSIGN(const auto values, read_values(*core->storage, core->log));
  if (!values.is_encrypted) return all;
  const Cipher& cipher = *core->options.cipher;
  const auto key = values.body.size() < cipher.overhead_bytes()
                       ? std::nullopt
                       : cipher.key_name_of(bytes(values.body));
  if (!key) return unnamed_key(std::string(values_name));
  auto place = std::ranges::lower_bound(all, *key, {}, &KeyUsage::key);
  if (place == all.end() || place->key != *key) place = all.insert(place, KeyUsage{*key});
  place->values = true;
  return all;
}

Result<void> reencrypt(LogImpl& log, const KeyUsage& usage) {
  if (const SegmentMeta active = log.appender->active_meta();
      active.id != 0 && active.base_offset < usage.offsets.end.value)
    VARVE_TRY(log.editor->sealer.roll_and_seal());
  VARVE_TRY(log.editor->sealer.seal_rolled());
  VARVE_TRY_ASSIGN(Cleaner* const cleaner, log.features.attach<Cleaner>(log));
  return cleaner->rewrite_each(usage.offsets, [&](const SegmentMeta& meta) {
    return reencrypt_segment(*log.core, meta, usage.key.id);
  });
}

Result<void> check_retirable(const LogImpl& log, std::uint32_t key_id) {
  const std::shared_ptr<LogCore>& core = log.core;
  if (core->failure.happened()) return core->failure.answer();
  VARVE_TRY(check_names_keys(core->options));
  const auto refuse = [&](const char* why) {
    return Error(Errc::invalid_argument,
                 "cannot retire key " + std::to_string(key_id) + ": " + why);
  };
  if (log.replica && !core->options.replicator->supports_compaction())
    return refuse("the replicator of this log does not support compaction");
  const Cipher& cipher = KeyGuard::of(core->options)->configured();
  // A mistyped id must not be reported as retired.
  VARVE_TRY_ASSIGN(auto known, load_key_markers(*core->storage));
  for (const CipherKeyName key : cipher.held_key_names()) known.push_back(key);
  if (std::ranges::count(known, key_id, &CipherKeyName::id) == 0)
    return refuse("neither the log nor the cipher has that id; see Log::key_usage");
  const Bytes sample = bytes(key_sample_text);
  std::vector<std::byte> message(sample.size() + cipher.overhead_bytes());
  VARVE_TRY(cipher.encrypt(sample, sample, message));
  if (const auto current = cipher.key_name_of(message); current && current->id == key_id)
    return refuse("the cipher still encrypts with it; put a new key first, and reopen the log");
  return {};
}

// A writer with the wrong keys would leave a log that no reader has all keys for.
Result<void> try_keys(const LogImpl& log, bool unrelated) {
  const std::shared_ptr<LogCore>& core = log.core;
  const auto try_record = [&](std::uint64_t offset) {
    Reader reader = log.reader({offset}, {.visible = Visible::appended});
    return key_error_of(reader.next());
  };
  const std::uint64_t start = core->marks.start.load();
  const std::uint64_t end = core->marks.end.load();
  if (start < end) VARVE_TRY(try_record(end - 1));
  // The last record proves nothing if it is in plain text, damaged or compacted away.
  if (start < end && unrelated) VARVE_TRY(try_record(start));
  if (core->current.facts()->has_values) {
    const auto packed = read_values(*core->storage, core->log);
    if (packed) VARVE_TRY(key_error_of(unpack_values(*packed, core->options.cipher.get())));
  }
  auto state = read_checkpoint(core).value_or(std::nullopt);
  return state ? key_error_of(state->next()) : Result<void>();
}

// A checkpoint that the application stores meanwhile has the current key, and stays.
Result<void> reencrypt_checkpoint(const LogImpl& log) {
  const std::shared_ptr<LogCore>& core = log.core;
  const auto old = core->checkpoint.get();
  VARVE_TRY_ASSIGN(auto state, read_checkpoint(core));
  if (!old || !state) return {};
  const auto copy = [&](CheckpointWriter& writer) -> Result<void> {
    for (;;) {
      VARVE_TRY_ASSIGN(const Bytes piece, state->next());
      if (piece.empty()) return {};
      VARVE_TRY(writer.write(piece));
    }
  };
  bool superseded = false;
  const auto stored = log.write_checkpoint(*old, core->options.cipher.get(), copy, [&] {
    superseded = core->checkpoint.get() != old;
    return superseded ? Result<void>(Errc::invalid_argument) : Result<void>();
  });
  return stored || superseded ? Result<void>() : stored.error();
}

}  // namespace
}  // namespace detail

Result<void> detail::attach_keys(const LogAccess& writer) {
  LogCore& core = *writer.log.core;
  VARVE_TRY_ASSIGN(KeyNames listed, load_key_markers(*core.storage));
  const auto trial = [&log = writer.log](bool unrelated) { return try_keys(log, unrelated); };
  const bool encrypts = core.options.keep_encryption ? core.current.facts()->encrypted
                                                     : core.options.cipher->encrypts_new_data();
  const auto keys =
      new_shared<KeyGuard>(core.options.cipher, encrypts, core.storage, std::move(listed), trial);
  core.options.cipher = {keys, &keys->cipher()};
  return keys->verify();
}

bool detail::encrypts_appends(const Log& log) {
  return encrypting(LogAccess::impl(log).core->options.cipher) != nullptr;
}

Result<std::vector<CipherKeyName>> Log::key_names() const {
  VARVE_TRY(impl_->check_open());
  return detail::load_key_markers(*impl_->core->storage);
}

Result<std::vector<KeyUsage>> Log::key_usage() const {
  VARVE_TRY(impl_->check_open());
  VARVE_TRY(detail::check_names_keys(impl_->core->options));
  impl_->show_queued();
  return detail::find_key_usage(impl_->core);
}

Result<void> Log::retire_key(std::uint32_t id) {
  VARVE_TRY(impl_->begin_change());
  const auto alive = impl_->in_use.lock();
  Impl& log = *impl_;
  VARVE_TRY(detail::check_retirable(log, id));
  VARVE_TRY_ASSIGN(const auto all, detail::find_key_usage(log.core));
  for (const KeyUsage& usage : all) {
    if (usage.key.id != id) continue;
    if (usage.values) VARVE_TRY(impl_->renew_values());
    if (usage.checkpoint) VARVE_TRY(detail::reencrypt_checkpoint(log));
    if (!usage.offsets.empty()) VARVE_TRY(log.report_failure(detail::reencrypt(log, usage)));
  }
  // Deleted records may have that key too.
  log.core->segments.forget_below(offset_max.value);  // a mapped file is not shortened
  return log.editor->reclaimer.erase_all();
}

}  // namespace varve::inline v0
