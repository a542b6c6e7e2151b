#include "append_turns.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "codecs.hpp"
#include "varve/detail/base/dry_run.hpp"
#include "varve/file_storage.hpp"

namespace varve::cli {
namespace {

// A new turn costs several syncs, so a short pause of the input does not end one.
constexpr std::chrono::milliseconds input_pause{100};
constexpr std::chrono::milliseconds long_turn{500};

}  // namespace

Result<void> AppendTurns::start() {
  Options unused;  // flags that contradict each other must not create the directory
  if (auto obeyed = obey({}, unused); !obeyed) return obeyed;
  auto opened = open(std::nullopt);
  return !opened && opened.error() == Errc::locked && command_.open_timeout ? Result<void>()
                                                                            : opened;
}

// A command that has let another writer in does not fail for that, unless it was given a limit.
Result<void> AppendTurns::take() {
  if (log_) return {};
  return open(command_.open_timeout.value_or(std::chrono::milliseconds::max()));
}

Result<void> AppendTurns::end() {
  if (!log_) return {};
  do_upkeep();
  Result<void> closed = log_->close();
  log_.reset();
  return closed;
}

Result<void> AppendTurns::rest(bool has_appended) {
  if (!log_) return {};
  // As in the background, a failure that matters also fails the next append or close().
  if (does_own_chores_) (void)log_->tick();
  if (reads_file_) return {};  // it has an end, and its records stay together
  const Clock::time_point now = Clock::now();
  if (has_appended) idle_at_ = now + input_pause;
  if (now >= idle_at_) return end();
  if (now < look_at_) return {};
  look_at_ = now + input_pause;
  return has_waiting_writer() ? end() : Result<void>();
}

int AppendTurns::input_timeout_ms() const {
  if (!log_) return -1;
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(idle_at_ - Clock::now());
  return static_cast<int>(std::clamp(left, {}, input_pause).count());
}

// A segment must have room for them. Damage to a batch costs all its records, so it is large only
// where compression gains by that.
std::size_t AppendTurns::batch_bytes() const {
  const std::size_t most = command_.compression.codec ? 128 * 1024 : 4 * 1024;
  return std::min<std::size_t>(most, sizes_.segment_bytes / 4);
}

Result<void> AppendTurns::open(OpenTimeout timeout) {
  Options options;
  options.create = !had_turn_;  // a log that was moved away is not replaced by an empty one
  options.compression = command_.compression;
  options.codecs = all_codecs();  // for compaction
  options.cipher = command_.cipher;
  options.keep_encryption = !command_.encrypt;
  options.file_mode = command_.file_mode;
  Clock::time_point tell_at = Clock::now() + std::chrono::seconds(10);
  const auto meanwhile = [&] {
    if (stop_.requested()) stop_.die_of_it();
    if (command_.open_timeout || Clock::now() < tell_at) return;
    tell_at = Clock::time_point::max();
    complain("waiting for the log's other writer to finish; --open-timeout limits the wait");
  };
  Result<Log> log = open_to_change(command_.directory, std::move(options), timeout,
                                   std::bind_front(&AppendTurns::obey, this), meanwhile);
  if (!log) return log.error();
  // Neither lock out the log's other writers, nor store in plain text what came with a key.
  if (command_.cipher && command_.cipher->encrypts_new_data() && !detail::encrypts_appends(*log))
    return Error(Errc::invalid_argument,
                 command_.directory.string() +
                     " is not encrypted; leave out --key-file, or add --encrypt to encrypt it "
                     "from now on");
  if (command_.segment_bytes) {
    StoredSettings settings = detail::stored_settings(*log);
    settings.segment_bytes = sizes_.segment_bytes;
    if (auto stored = detail::store_settings(*log, settings); !stored) return stored;
  }
  log_ = *std::move(log);
  had_turn_ = true;
  do_upkeep();  // new records must not keep an old segment alive
  idle_at_ = Clock::now() + input_pause;
  look_at_ = Clock::now() + long_turn;
  return {};
}

Result<void> AppendTurns::obey(StoredSettings settings, Options& options) {
  settings.segment_bytes = command_.segment_bytes.value_or(settings.segment_bytes);
  Result<void> obeyed = obey_all(settings, options);
  if (obeyed) obeyed = detail::resolve_options(options);
  if (!obeyed) return obeyed;
  // Input from a file never lets the command idle, and it waits for each sync anyway. Waking the log's
  // threads would then only cost time. And a full log without threads compacts within the append.
  does_own_chores_ = (command_.ack == Ack::disk && reads_file_) ||
                     (options.compaction && options.log_bytes_max != 0);
  if (does_own_chores_) options.background = Background::manual;
  has_upkeep_ = options.retention.bytes != 0 || options.retention.age.count() != 0 ||
                options.segment_age.count() != 0 || options.delete_consumed || options.compaction;
  sizes_.segment_bytes = options.segment_bytes;
  sizes_.is_fixed = false;
  if (options.batch_bytes_max && !command_.input.max_record_bytes) return {};
  sizes_.is_fixed = command_.segment_bytes || options.log_bytes_max != 0 ||
                    options.segment_bytes != StoredSettings{}.segment_bytes;
  return fit_records(options);
}

// Lets the log accept every record that the input accepts, unless its segments rule that out.
Result<void> AppendTurns::fit_records(Options& options) const {
  constexpr std::size_t page = 4096;
  constexpr std::size_t encoding_bytes = page;  // lengths and times; a segment has a header, too
  const std::size_t batch = std::max(command_.input.record_limit() + encoding_bytes, batch_bytes());
  const std::size_t segment = (batch / page + 3) * page;
  if (segment > options.segment_bytes && sizes_.is_fixed) {
    if (!command_.input.max_record_bytes) return {};
    return Error(Errc::invalid_argument,
                 fmt::format("--max-record-bytes {} needs --segment-bytes {} or more",
                             command_.input.record_limit(), segment));
  }
  options.segment_bytes = std::max(options.segment_bytes, static_cast<std::uint32_t>(segment));
  options.batch_bytes_max = static_cast<std::uint32_t>(batch);
  return {};
}

// A log with threads does that itself. A failure that costs records also fails an append or close().
void AppendTurns::do_upkeep() {
  if (!does_own_chores_ || !has_upkeep_) return;
  if (const Result<void> done = log_->tick(); !done && done.error() != Errc::no_space)
    complain("warning: retention or compaction has failed: " + explain(done.error()));
}

// If it cannot tell, the turn ends, and the next opening reports what is wrong.
bool AppendTurns::has_waiting_writer() const {
  const auto storage = open_file_storage(command_.directory, /*create=*/false);
  if (!storage) return true;
  const auto turn = (*storage)->queue_for_lock();
  return !turn.has_value() || (*turn && !(*turn)->has_come().value_or(false));
}

}  // namespace varve::cli
