// Moves the offsets that are beyond the end of a log back to that end.
#include <utility>

#include "stream/group/group_coordinator.hpp"

namespace varve::inline v0::stream {

void GroupCoordinator::handle(const RewindOffsets& request, Done<Errc> done) {
  rewind(request, [done = std::move(done)](const Status& status) {
    done(status.ok() ? Errc::none : Errc::coordinator_not_available);
  });
}

void GroupCoordinator::rewind(const RewindOffsets& request, Done<Status> done) {
  rewind_from(request, std::nullopt, std::move(done));
}

// A member would keep its position in memory and commit it again, so it has to join anew. Packed
// groups take further rounds from the name `from` on, because they may not all fit in memory.
void GroupCoordinator::rewind_from(const RewindOffsets& request,
                                   const std::optional<std::string>& from, Done<Status> done) {
  Deferred after;
  const std::lock_guard lock(mutex_);
  if (from) pack_unused(after);
  if (auto next = unpack_beyond(request, from.value_or(""))) {
    done = [this, request, next = std::move(next), last = std::move(done)](const Status& round) {
      if (!round.ok()) return last(round);
      if (const Errc error = table_.refusal(); error != Errc::none) return last({error});
      table_.write({}, [this, request, next, last](const Status& barrier) {
        barrier.ok() ? rewind_from(request, next, last) : last(barrier);
      });
    };
  }
  const bool stops_readers = !from && request.loss == RewindOffsets::Loss::certain;
  std::vector<std::pair<Iterator, Store::Changes>> affected;
  for (auto entry = entries_.begin(); entry != entries_.end(); ++entry) {
    AnyGroup& group = entry->second.group;
    Store::Changes changes = entry->second.offsets.rewind(entry->first, request);
    const auto topics = stops_readers ? group.subscribed_topics() : std::nullopt;
    if (changes.empty() && !(topics && topics->contains(request.partition.topic))) continue;
    group.evict_members({Clock::now(), after});
    changed(entry, after);
    if (!changes.empty()) affected.emplace_back(entry, std::move(changes));
  }
  if (affected.empty()) return after.reply(done, Status());
  const Gather<Status> written(affected.size(),
                               [done](const auto& results) { done(first_failure(results)); });
  std::size_t index = 0;
  for (auto& [entry, changes] : affected) {
    auto report = [this, request, group = entry->first,
                   slot = written.slot(index++)](Status status) {
      if (status.ok()) {
        context_.log(LogLevel::warn, "group_rewound",
                     {{"group", group},
                      {"topic", request.partition.topic},
                      {"partition", std::int64_t{request.partition.partition}},
                      {"offset", request.end}});
      }
      slot(std::move(status));
    };
    write(entry, std::move(changes), std::move(report), after);
  }
}

}  // namespace varve::inline v0::stream
