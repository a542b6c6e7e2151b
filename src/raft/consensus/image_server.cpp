#include "raft/consensus/image_server.hpp"

#include <algorithm>
#include <optional>
#include <utility>

namespace varve::inline v0::raft {

void ImageServer::receive(const Member& from, const FetchImage& message) {
  const auto found = transfers_.find(from.id);
  if (found == transfers_.end()) {
    if (message.image == 0) begin(from, message.least_index);
    return;
  }
  const std::shared_ptr<Transfer> transfer = found->second;
  if (transfer->reading) return;
  ImagePart& head = transfer->head;
  if (message.image == 0) {
    // Mapping a large log can outlast the receiver's patience, so its next attempt reuses it.
    if (head.part != 0 || head.end.index < message.least_index)
      return begin(from, message.least_index);
    context_.outbox.send_encoded(from, transfer->reply);
    return;
  }
  if (message.image != head.image) return;
  transfer->used_ms = context_.host.now_ms();
  if (message.part == head.part) {
    context_.outbox.send_encoded(from, transfer->reply);
  } else if (message.part == head.part + 1 && !transfer->finished) {
    ++head.part;
    read_part(from, transfer);
  }
}

void ImageServer::begin(const Member& to, std::uint64_t least_index) {
  if (!engine_.running() || context_.membership.empty() || !engine_.find(to.id)) return;
  // After a restart the checkpoint can be ahead of the engine, which may need the receiver to
  // commit again. Its records are committed all the same.
  const auto covered =
      context_.tail.first_reaching(context_.log.checkpoint_offset().value_or(Offset{}).value);
  if (!covered) return;
  const std::uint64_t index = std::max(context_.tail.committed(), *covered);
  if (index == 0 || index < least_index || engine_.stored() < index) return;
  const Tail::Entry& last = *context_.tail.find(index);
  const Configuration* const known = context_.membership.as_of(index);
  const Configuration& configuration = known != nullptr ? *known : context_.membership.oldest();
  const auto transfer = std::make_shared<Transfer>();
  transfer->head.image = context_.host.random() | 1;
  transfer->head.term = engine_.term();
  transfer->head.end = {index, last.end_offset, last.term, configuration.index,
                        configuration.members};
  transfer->head.end.readers = context_.readers_at(index);
  transfer->needed = {index, {last.end_offset}};
  transfers_.insert_or_assign(to.id, transfer);
  hold_entries();
  read_part(to, transfer);
}

void ImageServer::read_part(const Member& to, const std::shared_ptr<Transfer>& transfer) {
  transfer->reading = true;
  context_.host.run(
      [this, transfer, reply = transfer->head]() mutable {
        transfer->reply.clear();
        if (!transfer->image) {
          auto image = context_.log.image({reply.end.index, {reply.end.offset}});
          if (!image) return;
          transfer->image = *std::move(image);
        }
        const auto data = transfer->image->next(context_.settings.fetched_bytes);
        transfer->finished = reply.last = transfer->image->done();
        if (!data || reply.last) transfer->image.reset();  // unmapping can take long
        if (!data) return;
        reply.data = *data;
        transfer->reply = encode_message(std::move(reply));
      },
      [this, transfer, to] {
        transfer->reading = false;
        transfer->used_ms = context_.host.now_ms();
        if (!transfer->reply.empty()) {
          context_.outbox.send_encoded(to, transfer->reply);
          return;
        }
        transfers_.erase(to.id);  // the scrubber deals with damage
        hold_entries();
      },
      true);
}

void ImageServer::on_fetch(const Member& from, const Fetch& message) {
  const auto found = transfers_.find(from.id);
  if (found == transfers_.end() || message.index <= found->second->needed.index) return;
  found->second->needed = {message.index, {message.offset}};
  found->second->used_ms = context_.host.now_ms();
  hold_entries();
}

void ImageServer::on_throttled(std::uint64_t member) {
  if (const auto found = transfers_.find(member); found != transfers_.end())
    found->second->used_ms = context_.host.now_ms();
}

void ImageServer::tick() {
  if (transfers_.empty()) return;
  const std::uint64_t now_ms = context_.host.now_ms();
  const auto expired = std::erase_if(transfers_, [&](const auto& one) {
    return !one.second->reading && now_ms - one.second->used_ms > context_.settings.image_idle_ms;
  });
  if (expired > 0) hold_entries();
}

void ImageServer::hold_entries() {
  std::optional<ReplicaPoint> lowest;
  for (const auto& one : transfers_)
    if (!lowest || one.second->needed.index < lowest->index) lowest = one.second->needed;
  context_.state.hold_entries(lowest);
}

}  // namespace varve::inline v0::raft
