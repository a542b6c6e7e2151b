#include "http/event_stream.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "json/json_writer.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::size_t piece_bytes = 16 << 10;
constexpr std::string_view restart_advice = "start a new stream without Last-Event-ID";

Failure page_failure(const Page& page, const EventStream::Cursor& cursor) {
  if (page.lost_from)
    return loss_failure(
        page, cursor.partition,
        "start a new stream of the partition without Last-Event-ID, and with from=");
  if (page.status.code != stream::Errc::offset_out_of_range) return read_failure(page.status);
  return outside_partition(cursor.next, {cursor.partition, page.start_offset, page.end_offset}, {},
                           restart_advice);
}

std::string unverified_event(const stream::TopicMetadata& topic) {
  const Json data = {{"message",
                      "Last-Event-ID does not identify the topic; if it was created again, records "
                      "are skipped; pass topic_id to prevent that"},
                     {"topic_id", stream::to_text(topic.id)}};
  return "event: unverified\ndata: " + to_line(data) + '\n';
}

}  // namespace

Failure loss_failure(const Page& page, std::int32_t partition, std::string_view way) {
  Failure failure(
      {page.status.code, fmt::format("partition {}: {}", partition, page.status.message)});
  failure.bounds = {partition, page.start_offset, page.end_offset};
  failure.advise(fmt::format("to go on, {}{}", way, page.lost_from.value_or(0)));
  return failure;
}

std::string failure_event(const Failure& failure) {
  Json data = failure.to_json();
  data["retry"] = is_temporary(failure);
  return "retry: 1000\nevent: failure\ndata: " + to_line(data) + '\n';
}

EventStream::EventStream(Context& context, Setup setup)
    : context_(context), setup_(std::move(setup)) {
  if (setup_.topic_tag && *setup_.topic_tag != gateway::tag_of(*setup_.topic))
    failure_.emplace(404, "unknown_topic", "the topic was deleted and created again")
        .advise(restart_advice);
}

std::string EventStream::start(std::function<void()> wake) {
  wake_ = std::move(wake);
  std::string out;
  write_id(out);
  out += setup_.unverified ? unverified_event(*setup_.topic) : "\n";
  write_tagged_id(out);
  return out;
}

std::string EventStream::pull() {
  std::string out;
  if (page_) write_events(out);
  if (page_ || ended_) return out;
  if (!failure_) check_topic();
  if (!failure_) {
    request_pages();
    ended_ = !setup_.follows && std::ranges::none_of(setup_.cursors, &Cursor::reading);
    if (!ended_) return out;
    write_id(out);
    out += "event: end\ndata: " + to_line(Json{{"more", has_more_}}) + '\n';
    write_tagged_id(out);
    return out;
  }
  ended_ = true;
  const bool can_resume = failure_->status != 404 && failure_->status != 416;
  write_id(out, can_resume ? std::string_view() : ended_id_suffix);
  out += failure_event(*failure_);
  if (can_resume) write_tagged_id(out);
  return out;
}

void EventStream::write_events(std::string& out) {
  Cursor& cursor = setup_.cursors[page_cursor_];
  const std::vector<Page::Entry>& entries = page_->entries;
  cursor.epoch = page_->epoch;
  out.reserve(std::min(page_->lease.bytes(), piece_bytes + piece_bytes / 16));
  while (entry_ < entries.size()) {
    if (out.size() >= piece_bytes) return;
    const Page::Entry& entry = entries[entry_];
    const bool has_id =
        setup_.cursors.size() <= exact_id_partitions_max || entry_ + 1 == entries.size();
    if (entry_sent_ == 0) {
      cursor.next = entry.offset + 1;
      if (has_id) write_id(out);
      out += "data: ";
    }
    const std::string_view piece = std::string_view(page_->text)
                                       .substr(entry.begin, entry.size)
                                       .substr(entry_sent_, piece_bytes);
    out += piece;
    entry_sent_ += piece.size();
    if (entry_sent_ < entry.size) return;
    out += "\n\n";
    if (has_id) write_tagged_id(out);
    entry_sent_ = 0;
    ++entry_;
  }
  const bool moved = !entries.empty() || page_->next_offset > cursor.next;
  cursor.next = page_->next_offset;
  cursor.behind = moved && cursor.next < page_->end_offset;
  if (!setup_.follows && std::exchange(cursor.behind, false)) has_more_ = true;
  page_ = nullptr;
  entry_ = 0;
}

void EventStream::write_id(std::string& out, std::string_view suffix) const {
  std::string_view before = "id: ";
  for (const Cursor& cursor : setup_.cursors) {
    json_form::write_integer(out, std::exchange(before, ","), cursor.partition);
    json_form::write_integer(out, ":", cursor.next);
  }
  out.append(suffix) += '\n';
}

// A block without data changes where EventSource resumes, but not the ids that its program sees.
void EventStream::write_tagged_id(std::string& out) const {
  if (!setup_.topic_tag) return;
  std::string suffix = fmt::format(",{}:{}", topic_tag_partition, *setup_.topic_tag);
  if (setup_.cursors.size() <= exact_id_partitions_max) {
    std::int32_t epoch = stream::unknown_epoch;
    for (const Cursor& cursor : setup_.cursors) {
      if (std::exchange(epoch, cursor.epoch) == cursor.epoch) continue;
      json_form::write_integer(suffix, ",", first_epoch_partition + cursor.partition);
      json_form::write_integer(suffix, ":", std::int64_t{epoch} + 1);
    }
  }
  write_id(out, suffix);
  out += '\n';
}

void EventStream::check_topic() {
  const std::string& name = setup_.topic->name;
  const stream::TopicPtr topic = context_.service->catalog().topic(name);
  if (context_.service->is_closed()) {
    failure_.emplace(stream::Status{stream::Errc::broker_not_available});
  } else if (is_revoked()) {
    failure_.emplace(401, "unauthenticated", "the user was deleted");
  } else if (!context_.security.allows(setup_.principal, auth::Operation::read,
                                       auth::ResourceType::topic, name)) {
    failure_.emplace(403, "access_denied", "the permission to read the topic was removed");
  } else if (!topic || topic->id != setup_.topic->id) {
    failure_.emplace(404, "unknown_topic", "the topic was deleted");
  } else if (setup_.whole_topic) {
    while (setup_.cursors.size() < topic->partitions.size())
      setup_.cursors.push_back({static_cast<std::int32_t>(setup_.cursors.size()), 0, true});
  }
}

// All partitions at their end wait together. Those that are behind take turns.
void EventStream::request_pages() {
  const std::size_t count = setup_.cursors.size();
  for (std::size_t step = 0; step < count; ++step) {
    const std::size_t index = (turn_ + step) % count;
    const Cursor& cursor = setup_.cursors[index];
    if (cursor.reading || (cursor.behind ? catching_up_.has_value() : !setup_.follows)) continue;
    if (cursor.behind) catching_up_ = index;
    request_page(index);
  }
  if (catching_up_) turn_ = *catching_up_ + 1;
}

void EventStream::request_page(std::size_t index) {
  Cursor& cursor = setup_.cursors[index];
  cursor.reading = true;
  PageRequest request{
      {setup_.topic->name, cursor.partition}, cursor.next, setup_.isolation, !cursor.behind};
  request.epoch = cursor.epoch;
  context_.pages->read_shared(setup_.topic->id, std::move(request),
                              [weak = weak_from_this(), index](const PagePtr& page) {
                                if (const auto self = weak.lock())
                                  detail::guarded([&] { self->receive(index, page); });
                              });
}

void EventStream::receive(std::size_t index, const PagePtr& page) {
  Cursor& cursor = setup_.cursors[index];
  cursor.reading = false;
  if (catching_up_ == index) catching_up_.reset();
  if (!failure_) check_topic();
  if (!failure_ && !page->status.ok()) failure_ = page_failure(*page, setup_.cursors[index]);
  if (!failure_ && !page_) {
    page_ = page;
    page_cursor_ = index;
  } else if (!page->entries.empty()) {
    setup_.cursors[index].behind = true;  // read again when its turn comes
  }
  wake_();
}

}  // namespace varve::inline v0::http
