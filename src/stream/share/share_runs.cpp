#include "stream/share/share_runs.hpp"

#include <algorithm>
#include <iterator>

namespace varve::inline v0::stream {
namespace {

ShareRun cut_share_run(ShareRun run, std::int64_t begin, std::int64_t end) {
  run.begin = std::max(run.begin, begin);
  run.end = std::min(run.end, end);
  return run;
}

void append_share_run(std::vector<ShareRun>& runs, ShareRun next) {
  if (next.size() <= 0) return;
  if (!runs.empty() && runs.back().is_continued_by(next) && runs.back().lock == next.lock &&
      runs.back().held_until == next.held_until)
    runs.back().end = next.end;
  else
    runs.push_back(std::move(next));
}

// The first run that ends after `offset`.
auto share_run_at(auto& runs, std::int64_t offset) {
  return std::ranges::upper_bound(runs, offset, {}, &ShareRun::end);
}

}  // namespace

ShareRuns::ShareRuns(SharePages pages) {
  std::int64_t end = 0;
  for (auto& [base, runs] : pages) {
    for (const ShareRun& run : runs) counts_[static_cast<std::size_t>(run.state())] += run.size();
    run_count_ += runs.size();
    end = runs.back().end;
    runs.shrink_to_fit();
    index(pages_.emplace_hint(pages_.end(), base, Page{std::move(runs)}));
  }
  pages_.try_emplace(end);
}

std::uint64_t ShareRuns::memory_bytes() const {
  constexpr std::size_t stored_run_bytes = 6;
  constexpr std::size_t page_bytes = 350;
  return (run_count_ - tail().size()) * (sizeof(ShareRun) + stored_run_bytes) +
         (pages_.size() - 1) * page_bytes;
}

std::int64_t ShareRuns::base_of(std::int64_t offset) const {
  const auto next = pages_.upper_bound(offset);
  return (next == pages_.begin() ? next : std::prev(next))->first;
}

std::optional<ShareRun> ShareRuns::first(std::int64_t begin, std::int64_t end) const {
  if (begin >= end) return std::nullopt;
  for (auto page = pages_.find(base_of(begin)); page != pages_.end(); ++page) {
    const auto run = share_run_at(page->second.runs, begin);
    if (run == page->second.runs.end()) continue;
    if (run->begin >= end) break;
    return cut_share_run(*run, begin, end);
  }
  return std::nullopt;
}

std::optional<ShareRun> ShareRuns::first(ShareState state, std::int64_t begin,
                                         std::int64_t end) const {
  const std::set<std::int64_t>& bases = having_.at(static_cast<std::size_t>(state));
  if (bases.empty() || begin >= end) return std::nullopt;
  for (auto base = bases.lower_bound(base_of(begin)); base != bases.end() && *base < end; ++base) {
    const std::vector<ShareRun>& runs = pages_.at(*base).runs;
    for (auto run = share_run_at(runs, begin); run != runs.end() && run->begin < end; ++run)
      if (run->state() == state) return cut_share_run(*run, begin, end);
  }
  return std::nullopt;
}

std::optional<ShareRun> ShareRuns::next_due() const {
  if (delays_.empty()) return std::nullopt;
  const Page& page = pages_.at(delays_.begin()->second);
  return *std::ranges::find_if(page.runs, [&](const ShareRun& run) {
    return run.phase == SharePhase::delayed && run.held_until == page.due;
  });
}

void ShareRuns::replace(const ShareRun& part, bool keeps) {
  const auto page = pages_.find(base_of(part.begin));
  std::vector<ShareRun>& old = page->second.runs;
  std::vector<ShareRun> runs;
  runs.reserve(old.size() + 2);
  auto next = share_run_at(old, part.begin);
  runs.assign(std::make_move_iterator(old.begin()), std::make_move_iterator(next));
  if (next != old.end()) {
    counts_[static_cast<std::size_t>(next->state())] -= part.size();
    append_share_run(runs, cut_share_run(*next, 0, part.begin));
    next->begin = part.end;
  }
  if (keeps) {
    counts_[static_cast<std::size_t>(part.state())] += part.size();
    append_share_run(runs, part);
  }
  for (; next != old.end(); ++next) append_share_run(runs, std::move(*next));
  run_count_ = run_count_ - old.size() + runs.size();
  old = std::move(runs);
  balance(page);
}

void ShareRuns::truncate(std::int64_t end) {
  while (const auto run = first(end)) erase(*run);
  if (pages_.rbegin()->first <= end) return;
  pages_.erase(std::prev(pages_.end()));  // an empty page is in no index
  pages_.try_emplace(end);
}

// Neighbours that fit in one page are joined, so pages are about half full at worst.
void ShareRuns::balance(Iterator page) {
  std::vector<ShareRun>& runs = page->second.runs;
  const bool was_tail = is_tail(page);
  if (runs.size() > (was_tail ? tail_runs_max : page_runs_max)) {
    const auto cut = runs.end() - (was_tail ? 1 : std::ssize(runs) / 2);
    index(pages_.emplace_hint(std::next(page), cut->begin, Page{{cut, runs.end()}}));
    runs.erase(cut, runs.end());
    if (!was_tail) changed_.insert(std::next(page)->first);
  } else if (was_tail) {
    return index(page);
  }
  if (runs.empty()) return remove(page);
  if (page != pages_.begin()) {
    const auto before = std::prev(page);
    if (join_next(before)) page = before;
  }
  join_next(page);
  page->second.runs.shrink_to_fit();
  changed_.insert(page->first);
  index(page);
}

bool ShareRuns::join_next(Iterator page) {
  const auto next = std::next(page);
  std::vector<ShareRun>& runs = page->second.runs;
  const std::vector<ShareRun>& added = next->second.runs;
  if (is_tail(next) || runs.size() + added.size() > page_runs_max) return false;
  runs.insert(runs.end(), added.begin(), added.end());
  remove(next);
  return true;
}

void ShareRuns::remove(Iterator page) {
  page->second.runs.clear();
  index(page);
  changed_.insert(page->first);
  pages_.erase(page);
}

void ShareRuns::index(Iterator page) {
  auto& [base, content] = *page;
  std::array<bool, 4> has{};
  auto due = Clock::time_point::max();
  for (const ShareRun& run : content.runs) {
    has[static_cast<std::size_t>(run.state())] = true;
    if (run.phase == SharePhase::delayed) due = std::min(due, run.held_until);
  }
  for (std::size_t state = 0; state < having_.size(); ++state) {
    if (has[state])
      having_[state].insert(base);
    else
      having_[state].erase(base);
  }
  if (due == content.due) return;
  delays_.erase({std::exchange(content.due, due), base});
  if (due != Clock::time_point::max()) delays_.emplace(due, base);
}

SharePages ShareRuns::pages() const {
  SharePages copies;
  for (auto page = pages_.begin(); std::next(page) != pages_.end(); ++page)
    copies.emplace_hint(copies.end(), page->first, page->second.runs);
  return copies;
}

SharePages ShareRuns::begin_save(bool everything) {
  saving_.merge(changed_);
  changed_.clear();
  if (everything)
    for (const auto& [base, page] : pages_) saving_.insert(base);
  SharePages copies;
  for (const std::int64_t base : saving_) {
    const auto page = pages_.find(base);
    const bool exists = page != pages_.end() && !is_tail(page);
    copies.emplace_hint(copies.end(), base, exists ? page->second.runs : std::vector<ShareRun>());
  }
  return copies;
}

}  // namespace varve::inline v0::stream
