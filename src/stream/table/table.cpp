#include "stream/table/table.hpp"

#include <utility>

#include "stream/base/disk_budget.hpp"
#include "stream/base/invariant.hpp"
#include "stream/base/missing_folder.hpp"
#include "stream/base/outcomes.hpp"
#include "stream/format/wire.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/system_error.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

std::string registry_key(const std::string& folder) { return "folder/" + folder; }

}  // namespace

Result<void> Table::open(bool create) {
  const std::lock_guard lock(io_mutex_);
  if (registry_ != nullptr && registry_->get(registry_key(folder_)))
    VARVE_TRY(require_folder(*context_.volume, folder_));
  auto opened = open_log(create);
  if (makes_room(opened)) opened = open_log(create);
  if (opened && log_) opened = replay();
  if (opened || opened.error() != varve::Errc::corrupt) return opened;
  return detail::advised(opened.error(),
                         "; restore " + folder_ + " from a backup, or run `varve salvage` on it",
                         detail::Advice::restore);
}

// Whether something that had this result is worth another attempt.
bool Table::makes_room(const Result<void>& result) {
  return !result && result.error() == varve::Errc::no_space &&
         context_.reserve.release(*context_.volume);
}

Result<void> Table::open_log(bool create) {
  auto storage = context_.volume->open(folder_, create);
  if (!storage) {
    if (!create && detail::is_missing(storage.error())) return {};
    return storage.error();
  }
  Options options = table_log_options(context_);
  // A table without a registry identifies the directory, and must open whatever else is damaged.
  if (registry_ != nullptr) {
    VARVE_TRY_ASSIGN(options.journal, context_.journal.get(context_));
  }
  VARVE_TRY_ASSIGN(log_, Log::open(*std::move(storage), std::move(options)));
  // After a kill, the last records may be in the page cache only.
  return log_->sync();
}

Result<void> Table::replay() {
  Reader reader = log_->reader(log_->start_offset());
  const std::lock_guard lock(mutex_);
  for (const RecordView& record : reader) {
    if (to_checkpoint(record)) continue;
    if (!record.key) return undecodable();
    const KeyValue change = to_change(record);
    log_bytes_ += change_bytes(change);
    values_.apply(change);
  }
  return reader.status();
}

Result<void> Table::close() {
  const std::lock_guard lock(io_mutex_);
  closed_ = true;
  auto log = std::exchange(log_, std::nullopt);
  return log ? log->close() : Result<void>();
}

Error Table::undecodable() const { return undecodable_table(context_, folder_); }

Errc Table::refusal() const {
  return context_.closed || offline_ ? Errc::coordinator_not_available : Errc::none;
}

void Table::go_offline(std::string_view violated_rule) {
  offline_ = true;
  offline_finding_.set(
      {{checks::offline,
        "the state in " + folder_ + " contradicts itself, so its requests are refused",
        "restart the broker, and report invariant_violated in its log as a bug"}});
  (void)check_invariant(context_, folder_, false, violated_rule);
}

std::optional<std::string> Table::get(std::string_view key) const {
  const std::lock_guard lock(mutex_);
  return values_.get(key);
}

Table::Changes Table::scan(std::string_view prefix) const {
  const std::lock_guard lock(mutex_);
  return values_.scan(prefix);
}

void Table::enqueue(Changes changes, Done<Status> done) {
  const std::lock_guard lock(mutex_);
  queue_.push_back({std::move(changes), std::move(done)});
}

void Table::kick() {
  {
    const std::lock_guard lock(mutex_);
    if (queue_.empty() || std::exchange(draining_, true)) return;
  }
  context_.executor.post_flush([this] { drain(); });
}

Status Table::write_now(Changes changes, Reserve reserve) {
  Write one{std::move(changes), nullptr, reserve};
  commit({&one, 1});
  return one.status;
}

void Table::drain() {
  std::vector<Write> writes;
  {
    const std::lock_guard lock(mutex_);
    writes.swap(queue_);
  }
  if (!detail::guarded([&] { commit(writes); })) {
    const std::lock_guard lock(io_mutex_);
    failed_ = true;
    for (Write& one : writes) one.status.code = Errc::storage_error;
  }
  for (Write& one : writes)
    if (one.done) (void)detail::guarded([&] { one.done(std::move(one.status)); });
  {
    const std::lock_guard lock(mutex_);
    draining_ = false;
  }
  kick();
}

void Table::commit(std::span<Write> writes) {
  const std::lock_guard io(io_mutex_);
  bool appended = false;
  std::optional<Error> unsynced;
  for (Write& one : writes) {
    if (one.changes.empty()) continue;
    auto written = write_one(one.changes, appended);
    if (one.reserve == Reserve::use && makes_room(written))
      written = write_one(one.changes, appended);
    if (!written && written.error() == varve::Errc::no_space) context_.disk->request_measurement();
    if (!written) one.status = to_status(written.error());
    appended = appended || written.has_value();
  }
  if (auto synced = appended ? log_->sync() : Result<void>(); !synced) {
    failed_ = true;
    unsynced = synced.error();
  }
  for (Write& one : writes) {
    if (unsynced && one.status.ok()) doubt(one.changes);
    if (unsynced && !one.changes.empty()) one.status = to_status(*unsynced);
    const bool has_failed = one.status.code == Errc::storage_error;
    if (has_failed) ++context_.counters.storage_errors;
    // Most replies of the coordinator have no room for the cause.
    if (has_failed || (one.status.ok() && !one.changes.empty()))
      context_.outcomes->note({.name = writes_name_, .failing = checks::offline}, FindingScope(),
                              one.status);
    if (!one.status.ok()) continue;
    const std::lock_guard lock(mutex_);
    for (const KeyValue& change : one.changes) values_.apply(change);
  }
  // A failure loses nothing, and the next write tries again.
  if (appended && !failed_ && values_.needs_rewrite(log_bytes_)) (void)rewrite();
}

Result<void> Table::write_one(const Changes& changes, bool follows_others) {
  // Reopening would discard the writes that are appended but not applied yet.
  if (!follows_others) VARVE_TRY(make_writable());
  auto appended = append(changes);
  if (!appended && failed_) doubt(changes);
  return appended;
}

void Table::doubt(const Changes& failed) {
  std::vector<std::string>& keys = doubtful_.emplace_back();
  for (const KeyValue& change : failed) keys.push_back(change.key);
}

// Each in one batch, because a crash during the rewrite would undo only a part of a write.
Result<void> Table::undo_doubtful() {
  for (const std::vector<std::string>& keys : doubtful_) {
    Changes undo;
    for (const std::string& key : keys) undo.push_back({key, values_.get(key)});
    auto appended = undo.empty() ? Result<void>() : append(undo);
    if (!appended && to_status(appended.error()).code != Errc::message_too_large) return appended;
  }
  return {};
}

// A failed write may have reached the disk. Rewriting the table from memory undoes it.
Result<void> Table::make_writable() {
  if (closed_) return closed_status().error();
  if (failed_) log_.reset();
  if (!log_) VARVE_TRY(open_log(true));
  if (failed_) VARVE_TRY(undo_doubtful());
  if (failed_) VARVE_TRY(rewrite());
  failed_ = false;
  doubtful_.clear();
  if (registry_ == nullptr || registry_->get(registry_key(folder_))) return {};
  return registry_->write_now({{registry_key(folder_), WireWriter::versioned().take()}}).result();
}

Result<void> Table::append(std::span<const KeyValue> changes) {
  auto appended = log_->append(to_records(changes), {.ack = Ack::os});
  if (appended) {
    for (const KeyValue& change : changes) log_bytes_ += change_bytes(change);
    return {};
  }
  if (appended.error() == varve::Errc::batch_too_large)
    return Error(Errc::message_too_large, "one change of the broker's state is limited to 8 MiB");
  failed_ = failed_ || !detail::is_transient(appended.error());
  return appended.error();
}

Result<void> Table::rewrite() {
  const Offset begin = log_->end_offset();
  std::string key;
  for (Changes chunk; !(chunk = values_.next_chunk(key)).empty();) VARVE_TRY(append(chunk));
  VARVE_TRY(log_->sync());
  VARVE_TRY(log_->truncate_prefix(begin));
  log_bytes_ = values_.live_bytes();
  return {};
}

}  // namespace varve::inline v0::stream
