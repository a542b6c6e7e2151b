#include "raft/consensus/fetch_server.hpp"

#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

namespace varve::inline v0::raft {
namespace {

// The last committed entry when the request arrived.
struct FetchLimit {
  std::uint64_t index = 0;
  std::uint64_t term = 0;
  Configuration configuration{};
  ReaderTable readers{};
};

// Whether the log has more than its entries, which a replica that skips to its start would miss.
bool takes_image(const ReplicaLog& log) { return log.is_compacted() || log.checkpoint_offset(); }

// Returns an encoded Forgotten or Compacted. It gives the position after the log's first entry, because the
// epoch before that entry is unknown. If no committed entry is left, it gives the start.
std::vector<std::byte> describe_start(const ReplicaLog& log, const FetchLimit& limit) {
  const bool took_image = takes_image(log);
  const auto start = log.start();
  if (!start || start->index > limit.index) return {};
  ReplicaPoint begin = *start;
  std::uint64_t term = limit.term;
  if (begin.index < limit.index) {
    const auto read = log.read(begin, 1);
    if (!read || read->entries.empty()) return {};
    begin = read->end;
    term = read->entries.back().epoch.value;
  }
  Forgotten reply{begin.index,
                  begin.offset.value,
                  term,
                  limit.configuration.index,
                  limit.configuration.members,
                  begin.time.time_since_epoch().count(),
                  {},
                  limit.readers};
  constexpr std::size_t described_bytes = 64u << 10;
  if (const auto next = log.read(begin, described_bytes))
    for (const ReplicaEntry& entry : next->entries)
      if (reply.index + reply.next.size() < limit.index)
        reply.next.push_back({entry.epoch.value, entry.records});
  if (took_image || takes_image(log)) return encode_message(Compacted{std::move(reply)});
  return encode_message(std::move(reply));
}

// Returns the encoded reply; empty if there is nothing to send. Blocks.
std::vector<std::byte> read_for(const ReplicaLog& log, const Fetch& message,
                                const FetchLimit& limit, std::size_t bytes_max) {
  Fetched fetched{message.index, message.offset, {}};
  std::vector<std::shared_ptr<const void>> pinned;  // what the entries borrow from
  std::size_t bytes = 0;
  bool one_by_one = false;  // one of the next entries is damaged
  for (ReplicaPoint at{message.index, {message.offset}};
       at.index < limit.index && bytes < bytes_max;) {
    const auto read = log.read(at, one_by_one ? 1 : bytes_max - bytes);
    if (!read && read.error() == Errc::corrupt && !std::exchange(one_by_one, true)) continue;
    if (!read && read.error() == Errc::offset_out_of_range && fetched.entries.empty())
      return describe_start(log, limit);
    if (!read || read->entries.empty()) break;
    for (const ReplicaEntry& entry : read->entries) {
      const bool fits = fetched.entries.empty() || bytes + entry.body.size() <= bytes_max;
      if (at.index + 1 > limit.index || !fits) return encode_message(std::move(fetched));
      ++at.index;
      fetched.entries.push_back({entry.epoch.value, entry.records, entry.check, entry.body});
      bytes += entry.body.size();
    }
    at.offset = read->end.offset;
    pinned.push_back(read->pinned);
  }
  if (fetched.entries.empty()) return {};
  return encode_message(std::move(fetched));
}

}  // namespace

void FetchServer::receive(const Member& from, const Fetch& message) {
  constexpr std::size_t reads_max = 4;
  if (!engine_.running() || context_.membership.empty() || reading_ == reads_max) return;
  const Tail& tail = context_.tail;
  if (engine_.leads() && message.index == tail.last_index()) {
    context_.outbox.send(from, Ended{engine_.term(), message.index});
    return;
  }
  ++reading_;
  const FetchLimit limit{tail.committed(), tail.find(tail.committed())->term,
                         context_.membership.oldest(), context_.readers_at(tail.committed())};
  const auto reply = std::make_shared<std::vector<std::byte>>();
  context_.host.run(
      [this, reply, limit, message] {
        *reply = read_for(context_.log, message, limit, context_.settings.fetched_bytes);
      },
      [this, reply, from] {
        --reading_;
        if (!reply->empty()) context_.outbox.send_encoded(from, std::move(*reply));
      },
      true);
}

}  // namespace varve::inline v0::raft
