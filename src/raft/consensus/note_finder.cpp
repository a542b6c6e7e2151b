#include "raft/consensus/note_finder.hpp"

#include <algorithm>
#include <utility>

#include "raft/consensus/entries.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::raft {

void NoteFinder::find(Done<Note> done) {
  const std::uint64_t top = std::max(context_.tail.committed(), searched_);
  run(std::make_shared<Search>(Search{searched_, top, top, top, {top}}), std::move(done));
}

// Each job is short, because closing the log waits for it.
void NoteFinder::run(const std::shared_ptr<Search>& search, Done<Note> done) {
  if (!search->outcome) return done(search->outcome.error());
  if (!search->is_done()) {
    return context_.host.run([this, search] { search->outcome = search->advance(context_.log); },
                             [this, search, done = std::move(done)] { run(search, done); }, true);
  }
  if (search->top > searched_) {
    searched_ = search->top;
    if (search->found) last_ = *search->found;
  }
  done(last_);
}

Result<void> NoteFinder::Search::advance(const ReplicaLog& log) {
  constexpr std::uint64_t first_window_entries = 16;
  constexpr std::size_t read_bytes = 1u << 20;
  if (next.index >= window_end) {
    VARVE_TRY_ASSIGN(const ReplicaPoint start, log.start());
    if (start.index >= window_begin) {
      found.emplace();
      return {};
    }
    const std::uint64_t left = window_begin - std::max(floor, start.index);
    window_end = window_begin;
    window_begin -= std::min(left, std::max(first_window_entries, top - window_begin));
    next = {window_begin};
  }
  auto read = log.read(next, read_bytes);
  if (!read && read.error() == Errc::corrupt) read = log.read(next, 1);
  if (!read && read.error() == Errc::corrupt) {
    found.emplace();
    ++next.index;
    return {};
  }
  if (!read) return read.error();
  if (read->entries.empty())
    return Error(Errc::offset_out_of_range, "committed entries are not stored here yet");
  for (const ReplicaEntry& entry : read->entries) {
    if (++next.index > window_end) break;
    if (const auto content = note_in(entry)) found = Note{entry.epoch, std::string(text(*content))};
  }
  next = read->end;
  return {};
}

}  // namespace varve::inline v0::raft
