#include "stream/tiering/history_match.hpp"

#include <algorithm>
#include <tuple>

#include <fmt/format.h>

#include "varve/detail/base/try.hpp"

namespace varve::inline v0::stream {
namespace {

using Rest = HistoryMatch::Rest;

// Compares a log with one history.
class HistoryCheck {
 public:
  // The log's link vouches for the history up to `vouched`.
  HistoryCheck(tier::Archive archive, const Fingerprints& fingerprints, const LocalHistory& local,
               MatchDepth depth, Offset vouched)
      : fingerprints_(fingerprints),
        local_(local),
        depth_(depth),
        held_(archive.offsets()),
        segments_(archive.segments()),
        match_{std::move(archive), std::min(vouched, held_.end)} {
    match_.connected = vouched >= local.start;
  }

  Result<HistoryMatch> run() {
    VARVE_TRY(check_link());
    const Offset vouched = match_.agreed;
    for (const tier::ArchivedSegment& segment : segments_) {
      if (segment.offsets.end <= match_.agreed) continue;
      if (depth_ == MatchDepth::read && match_.connected && segment.offsets.begin >= local_.start)
        return match_;
      if (segment.offsets.end > local_.start) VARVE_TRY(check_object(segment));
      if (match_.rest != Rest::none) break;
    }
    if (segments_.empty()) VARVE_TRY(check_marker());
    match_.sound = match_.connected || std::ranges::none_of(segments_, [&](const auto& one) {
                     return one.offsets.end > vouched && one.offsets.begin < local_.start;
                   });
    if (!match_.sound && match_.rest == Rest::none)
      stop(Rest::differs, "nothing shows that its objects have this log's records");
    return match_;
  }

 private:
  void stop(Rest rest, std::string reason) {
    match_.rest = rest;
    match_.reason = std::move(reason);
  }

  void stop_ahead() {
    stop(Rest::ahead, fmt::format("it ends at offset {}, and the log at {}", held_.end.value,
                                  local_.stable.value));
  }

  // A stored pin may have moved over foreign objects, and lost objects can be written again.
  Result<void> check_link() {
    const auto last = std::find_if(segments_.rbegin(), segments_.rend(), [&](const auto& one) {
      return one.offsets.end <= match_.agreed;
    });
    if (last == segments_.rend() || last->offsets.end <= local_.start) return {};
    const auto found = compare(*last);
    if (!found && found.error() != varve::Errc::corrupt &&
        found.error() != varve::Errc::offset_out_of_range)
      return found.error();
    if (!found || found->unreadable || found->local_damage || !found->at) return {};
    match_.agreed = {};
    match_.connected = local_.start == Offset{};
    return {};
  }

  Result<void> check_object(const tier::ArchivedSegment& segment) {
    const Offset needed = std::max({match_.agreed, local_.start, held_.begin});
    const bool whole = segment.offsets.end <= local_.stable;
    if (segment.offsets.begin > needed && needed < local_.stable) {
      stop(Rest::differs,
           fmt::format("it lacks offsets [{}, {})", needed.value, segment.offsets.begin.value));
      return {};
    }
    if (std::max(segment.offsets.begin, local_.start) < local_.stable &&
        (whole || !match_.connected || depth_ == MatchDepth::recover)) {
      VARVE_TRY_ASSIGN(match_.difference, compare(segment));
      if (match_.difference.equal_before) connect(segment.offsets.begin);
    } else {
      match_.difference = {};
    }
    if (match_.difference.unreadable) {
      stop(Rest::differs, segment.key + " is damaged");
    } else if (match_.difference.local_damage) {
      stop(Rest::differs,
           fmt::format("the log is damaged at offset {}", match_.difference.at->value));
    } else if (match_.difference.at) {
      stop(Rest::differs,
           fmt::format("it has other records at offset {}", match_.difference.at->value));
    } else if (!whole) {
      stop_ahead();
    } else {
      connect(segment.offsets.end);
    }
    return {};
  }

  // All objects have expired. The fingerprint of the last shows whose retention that was.
  Result<void> check_marker() {
    if (held_.end <= std::max({match_.agreed, local_.start, local_.deleted})) {
      match_.agreed = held_.end;
      return {};
    }
    if (held_.end > local_.stable) {
      stop_ahead();
      return {};
    }
    for (const Fingerprint& one : fingerprints_.all()) {
      if (one.history != match_.archive.history() || one.offsets.end != held_.end) continue;
      VARVE_TRY_ASSIGN(const bool same, has_digest(one.offsets, one.digest));
      if (!same) continue;
      connect(held_.end);
      return {};
    }
    stop(Rest::differs, fmt::format("it has deleted the offsets below {}", held_.end.value));
    return {};
  }

  // A history is one line of records, so one equal batch vouches for all before it.
  void connect(Offset agreed) {
    match_.connected = true;
    match_.agreed = std::max(match_.agreed, agreed);
  }

  AbortedList aborted_in(OffsetRange offsets) const {
    return local_.aborted ? local_.aborted(offsets) : AbortedList();
  }

  Result<bool> has_digest(OffsetRange offsets, std::uint64_t digest) const {
    if (offsets.begin < local_.start || offsets.end > local_.stable) return false;
    const auto own = digest_of(local_.log, offsets, aborted_in(offsets));
    if (!own && own.error() != varve::Errc::corrupt) return own.error();
    return own && *own == digest;
  }

  // As far as the log has the object's offsets.
  Result<LogDifference> compare(const tier::ArchivedSegment& segment) const {
    if (const auto digest = fingerprints_.digest(segment)) {
      VARVE_TRY_ASSIGN(const bool same, has_digest(segment.offsets, *digest));
      if (same) return LogDifference{.equal_before = true};
    }
    const auto loaded = match_.archive.load(segment.offsets.end - 1);
    if (!loaded && loaded.error() != varve::Errc::corrupt) return loaded.error();
    const auto theirs = loaded ? decode_aborted((*loaded)->attachment) : std::nullopt;
    if (!theirs) return LogDifference{.unreadable = true};
    const OffsetRange both{std::max(segment.offsets.begin, local_.start),
                           std::min(segment.offsets.end, local_.stable)};
    auto found = compare_logs(local_.log, aborted_in(both), (*loaded)->log,
                              local_.aborted ? *theirs : AbortedList(), both);
    if (found && found->unreadable) match_.archive.evict(segment);
    return found;
  }

  const Fingerprints& fingerprints_;
  const LocalHistory& local_;
  const MatchDepth depth_;
  const OffsetRange held_;
  const std::vector<tier::ArchivedSegment> segments_;
  HistoryMatch match_;
};

// A log that was copied from the leader's may have no record in common with the archive. That
// leader had verified what it deleted, so some history reaches the log's start.
bool may_precede(const HistoryMatch& match, const LocalHistory& local, bool only_history) {
  const bool was_reset =
      local.link.history && local.start > std::max(local.link.verified, local.deleted);
  if (local.link.history && !was_reset && local.link.verified != Offset{}) return false;
  const auto segments = match.archive.segments();
  if (was_reset && only_history) {
    return !match.difference.at || std::ranges::none_of(segments, [&](const auto& one) {
      return one.offsets.begin < local.start && local.start < one.offsets.end;
    });
  }
  return !match.difference.at && match.archive.offsets().end >= local.start;
}

void assume_connected(HistoryMatch& match, const LocalHistory& local) {
  const Offset end = match.archive.offsets().end;
  match.connected = match.sound = true;
  match.agreed = std::max(match.agreed, std::min(local.start, end));
  if (end <= local.start) match.rest = Rest::none;
}

// While a deletion is being undone, the old history still agrees further than the new one.
bool is_uploaded_again(const tier::Archive& old, const HistoryMatch& match,
                       const LocalHistory& local) {
  return match.newest && match.connected && match.rest != Rest::differs &&
         local.begins_before(old) && !local.begins_before(match.archive);
}

Result<HistoryMatch> choose_history(const tier::Archive& archive, const Fingerprints& fingerprints,
                                    const LocalHistory& local, MatchDepth depth) {
  const ArchiveLink& link = local.link;
  const auto linked = link.history && fingerprints.accepts_origin(link.origin)
                          ? archive.select(*link.history)
                          : Result<tier::Archive>(varve::Errc::invalid_argument);
  std::vector<tier::ArchiveHistory> histories = (linked ? *linked : archive).histories();
  std::reverse(histories.begin(), histories.end());
  const std::uint64_t newest = histories.front().id;
  // Abandoned histories are downloaded only if neither the newest nor the log's own fits.
  const auto others = std::stable_partition(
      histories.begin(), histories.end(),
      [&](const auto& one) { return one.id == newest || one.id == link.history; });

  std::optional<HistoryMatch> best;
  std::optional<HistoryMatch> assumed;
  const auto rank = [](const HistoryMatch& one) {
    return std::tuple(one.connected, one.agreed, one.rest != Rest::differs);
  };
  for (auto one = histories.begin(); one != histories.end(); ++one) {
    if (one == others && best->connected && best->rest != Rest::differs) break;
    const Offset vouched =
        linked ? std::min({link.verified, one->shared_end, local.stable}) : Offset{};
    VARVE_TRY_ASSIGN(tier::Archive selected, archive.select(one->id));
    if (best && is_uploaded_again(selected, *best, local)) continue;
    VARVE_TRY_ASSIGN(HistoryMatch match,
                     HistoryCheck(std::move(selected), fingerprints, local, depth, vouched).run());
    match.newest = one->id == newest;
    // Each leader forks, so an earlier history can fit as well and end sooner.
    if (depth == MatchDepth::recover && match.newest && match.goes_beyond(local.log)) return match;
    const bool compatible = linked ? one->shared_end >= link.verified : !link.history;
    if (!match.connected && !assumed && compatible &&
        may_precede(match, local, histories.size() == 1))
      assume_connected(assumed.emplace(match), local);
    if (!best || rank(match) > rank(*best)) best.emplace(std::move(match));
  }
  HistoryMatch& chosen = assumed && !best->connected ? *assumed : *best;
  chosen.expected = link.history && link.verified != Offset{} && local.start > local.deleted;
  return chosen;
}

}  // namespace

Result<HistoryMatch> match_history(const tier::Archive& archive, const Fingerprints& fingerprints,
                                   const LocalHistory& local, MatchDepth depth) {
  auto match = choose_history(archive, fingerprints, local, depth);
  if (!match && local.log.start_offset() != local.start) return varve::Errc::closed;
  return match;
}

}  // namespace varve::inline v0::stream
