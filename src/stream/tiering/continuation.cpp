#include "stream/tiering/continuation.hpp"

#include <algorithm>
#include <map>

#include <fmt/format.h>

#include "stream/tiering/history_match.hpp"
#include "varve/compress/codecs.hpp"
#include "varve/detail/base/error_facts.hpp"
#include "varve/detail/base/try.hpp"
#include "varve/stream/codec.hpp"

namespace varve::inline v0::stream {

Result<tier::Archive> open_archive(const TierContext& context, const std::string& folder,
                                   std::shared_ptr<tier::Cache> cache, std::stop_token stop) {
  tier::ArchiveOptions options{
      .prefix = archive_prefix(folder), .cache = std::move(cache), .stop = std::move(stop)};
  options.codecs = compress::all_codecs();
  options.codecs.push_back(batch_codec());
  options.cipher = context.broker.options.cipher;
  return tier::Archive::open(context.store, std::move(options));
}

// A check can cost a download. One broker wrote all archives, so among those that list the same keys
// the one that was written last stands for the others.
Result<void> check_archive_keys(const TierContext& context,
                                const std::vector<std::string>& folders) {
  std::map<std::vector<CipherKeyName>, std::pair<Timestamp, std::string>> newest;
  for (const std::string& folder : folders) {
    VARVE_TRY_ASSIGN(const auto archive, open_archive(context, folder, nullptr, {}));
    const auto segments = archive.segments();
    auto& chosen = newest[archive.key_names()];
    const Timestamp written = segments.empty() ? Timestamp::min() : segments.back().last_append;
    if (chosen.second.empty() || chosen.first < written) chosen = {written, folder};
  }
  for (const auto& entry : newest) {
    VARVE_TRY_ASSIGN(const auto archive, open_archive(context, entry.second.second, nullptr, {}));
    VARVE_TRY(archive.check_keys());
    // Retention may have left no record to decrypt.
    if (!entry.first.empty() && !context.broker.options.cipher)
      return detail::make_error(
          varve::Errc::unsupported_format,
          "the archive of " + entry.second.second +
              " is encrypted, but no key was given; pass the broker's key file",
          {.cause = detail::Cause::key});
  }
  return {};
}

Result<std::optional<Continuation>> find_continuation(const TierContext& context,
                                                      const tier::Archive& archive,
                                                      const std::string& folder,
                                                      const Log* survivor) {
  std::optional<Continuation> none;
  VARVE_TRY_ASSIGN(const auto fingerprints,
                   Fingerprints::list(*context.store, folder, context.stop.get_token()));
  if (survivor == nullptr) {
    if (archive.offsets().end == Offset{}) return none;
    return std::optional(
        Continuation{folder, archive.offsets().end, archive.history(), fingerprints.origin()});
  }
  VARVE_TRY_ASSIGN(const auto link, read_link(*survivor));
  // The keys of its history went when its records expired, so nothing is left to compare.
  if (link && !archive.select(link->history.value_or(0)) &&
      archive.offsets().begin >= survivor->end_offset() &&
      archive.offsets().end > survivor->end_offset())
    return std::optional(Continuation{folder, archive.offsets().end, archive.history(),
                                      fingerprints.origin(), false});
  const LocalHistory local{.log = *survivor,
                           .start = survivor->start_offset(),
                           .stable = survivor->end_offset(),
                           .link = link.value_or(ArchiveLink())};
  VARVE_TRY_ASSIGN(const HistoryMatch match,
                   match_history(archive, fingerprints, local, MatchDepth::recover));
  if (!match.goes_beyond(*survivor)) return none;
  const OffsetRange held = match.archive.offsets();
  const bool compared = held.begin <= std::max(local.start, local.link.verified);
  return std::optional(Continuation{folder, held.end, match.archive.history(),
                                    fingerprints.origin(),
                                    compared && !match.overwrites(*survivor)});
}

Result<void> create_continuation(const TierContext& context, const std::string& folder,
                                 const Continuation& after) {
  VARVE_TRY_ASSIGN(auto storage, context.broker.volume->open(folder, true));
  Options options;
  options.epoch = CopyEpoch::next;
  options.first_offset = after.end;
  options.reserve_bytes = 16u << 10;
  options.background = Background::manual;
  options.environment = context.broker.options.environment;
  VARVE_TRY_ASSIGN(Log log, Log::open(std::move(storage), std::move(options)));
  if (log.end_offset() != after.end) {
    return Error(varve::Errc::invalid_argument,
                 fmt::format("{} already has a log for {}; rebuild into an empty directory",
                             context.broker.volume->describe(), folder));
  }
  VARVE_TRY(store_link(log, {after.history, after.origin, after.end}));
  return log.close();
}

}  // namespace varve::inline v0::stream
