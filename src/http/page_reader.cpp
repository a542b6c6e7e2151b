#include "http/page_reader.hpp"

#include <algorithm>
#include <utility>

#include "json/json_writer.hpp"
#include "stream/format/batch.hpp"
#include "stream/format/records.hpp"
#include "varve/detail/base/guard.hpp"

namespace varve::inline v0::http {
namespace {

constexpr std::size_t running_reads_max = 4;
constexpr std::size_t page_bytes = 512 << 10;
constexpr std::size_t small_page_bytes = 32 << 10;
constexpr std::size_t light_fetch_bytes = 64 << 10;
// Also how long the fetch of a client that has left stays in the broker.
constexpr std::chrono::seconds tail_wait{10};

std::int64_t visible_end(const PageRequest& request, const stream::FetchedPartition& fetched) {
  return request.isolation == stream::Isolation::read_committed ? fetched.last_stable_offset
                                                                : fetched.high_watermark;
}

bool has_leader(const stream::Service& service, const stream::TopicPartition& of) {
  const stream::TopicPtr topic = service.catalog().topic(of.topic);
  const auto index = static_cast<std::size_t>(of.partition);
  return !topic || index >= topic->partitions.size() || topic->partitions[index].leader >= 0;
}

// Whether formatting takes so little time that the broker's thread, which has the records in its
// cache, may do it.
bool is_light(const stream::FetchedPartition& fetched) {
  if (fetched.size_bytes() > light_fetch_bytes) return false;
  for (Bytes rest = fetched.batches; !rest.empty();) {
    const auto header = stream::parse_batch_header(rest);
    if (!header || header->codec() != 0) return false;
    rest = rest.subspan(header->size);
  }
  return true;
}

// About its memory.
std::size_t weight_of(const Page& page) {
  const std::size_t commas = page.entries.empty() ? 0 : page.entries.size() - 1;
  return page.text.size() - commas + 2 * sizeof(Page::Entry) * page.entries.size();
}

void add_record(Page& page, const PageRequest& request, const RecordView& record) {
  const std::size_t before = page.text.size();
  if (before > 0) page.text += ',';
  const std::size_t begin = page.text.size();
  request.format(page.text, record, request.from.partition);
  const std::size_t size = page.text.size() - begin;
  if (size == 0) return page.text.resize(before);
  page.entries.push_back({static_cast<std::int64_t>(record.offset.value), begin, size});
}

// Returns whether the page has room for the records after these.
bool fill_page(Page& page, const PageRequest& request, stream::FetchedPartition fetched,
               std::size_t bytes_max) {
  page.status = std::move(fetched.status);
  page.start_offset = fetched.log_start_offset;
  page.end_offset = visible_end(request, fetched);
  page.text.reserve(std::min(page.text.size() + 2 * fetched.size_bytes(), bytes_max));
  stream::FetchedRecords records(std::move(fetched), page.next_offset);
  while (page.entries.size() < request.records_max && weight_of(page) < bytes_max) {
    const auto next = records.next();
    if (!next.has_value()) {
      // The records before the damage are delivered first.
      if (page.entries.empty()) page.status = stream::to_status(next.error());
      return false;
    }
    page.next_offset = std::min(records.next_offset(), request.end);
    const std::optional<RecordView>& record = *next;
    if (!record) return page.next_offset < std::min(page.end_offset, request.end);
    if (static_cast<std::int64_t>(record->offset.value) >= request.end) return false;
    add_record(page, request, *record);
  }
  return false;
}

// The same within the memory that there is.
bool extend_page(Page& page, const PageRequest& request, stream::CheckedFetch checked,
                 const net::MemoryPool& memory) {
  page.epoch = checked.epoch;
  page.lost_from = checked.lost_from;
  const std::size_t limit = memory.used() < memory.limit() / 2 ? page_bytes : small_page_bytes;
  bool has_room = false;
  const auto fill = [&] {
    has_room = fill_page(page, request, std::move(checked.fetched), limit);
    page.text.shrink_to_fit();
    page.lease.add(weight_of(page) - page.lease.bytes());
  };
  if (!detail::guarded(fill)) page.status = {stream::Errc::unknown_server_error, "out of memory"};
  return has_room && page.status.ok();
}

// Archived records are being downloaded.
bool awaits_download(const PageRequest& request, const gateway::PageFetches& fetches,
                     const stream::FetchedPartition& fetched) {
  return !request.wait && !fetches.has_result() && fetched.status.ok() && fetched.batches.empty() &&
         request.offset < visible_end(request, fetched);
}

}  // namespace

void append_elements(std::string& array, const Page& page) {
  if (!page.text.empty() && !array.ends_with('[')) array += ',';
  array += page.text;
}

void format_record(std::string& out, const RecordView& record, std::int32_t partition) {
  out += '{';
  json_form::write_fields(out, record);
  json_form::write_integer(out, R"(,"partition":)", partition);
  out += '}';
}

PageReader::PageReader(stream::Service& service, std::shared_ptr<net::Mailbox> mailbox,
                       std::shared_ptr<net::MemoryPool> memory)
    : service_(service), mailbox_(std::move(mailbox)), memory_(std::move(memory)) {}

void PageReader::read(PageRequest request, Done done) {
  auto page = std::make_shared<Page>(memory_);
  page->next_offset = request.offset;
  page->epoch = request.epoch;
  queue_.push_back(std::make_shared<Read>(Read{std::move(request), std::move(done),
                                               gateway::PageFetches(page_bytes), std::move(page)}));
  resume();
}

void PageReader::read_shared(const stream::Uuid& topic, PageRequest request, Done done) {
  const Position position{topic,         request.from.partition, request.offset,
                          request.epoch, request.isolation,      request.wait};
  std::vector<Done>& waiting = shared_[position];
  waiting.push_back(std::move(done));
  if (waiting.size() > 1) return;
  read(std::move(request), [this, position](const PagePtr& page) {
    const auto served = shared_.extract(position);
    for (const Done& one : served.mapped()) one(page);
  });
}

void PageReader::resume() {
  while (!queue_.empty() && running_ < running_reads_max && !memory_->exhausted()) {
    start(queue_.front());
    queue_.pop_front();
  }
}

// The broker may call back after the server is gone. The mailbox is closed then.
void PageReader::start(const std::shared_ptr<Read>& read) {
  const PageRequest& request = read->request;
  // A read that waits for an election must not hold up other partitions.
  read->counted = !request.wait && has_leader(service_, request.from);
  const std::int32_t bytes =
      read->fetches.next_bytes(request.records_max - read->page->entries.size());
  const auto fetched = [this, mailbox = mailbox_, memory = memory_,
                        read](std::vector<stream::CheckedFetch> result) {
    stream::CheckedFetch& one = result.front();
    if (!is_light(one.fetched) || awaits_download(read->request, read->fetches, one.fetched))
      return mailbox->post(
          [this, read, one = std::move(one)]() mutable { receive(read, std::move(one)); });
    const bool has_room = read->fetches.accept(one.fetched) &&
                          extend_page(*read->page, read->request, std::move(one), *memory);
    mailbox->post([this, read, has_room] { proceed(read, has_room); });
  };
  stream::fetch_checked(service_,
                        {.partitions = {{request.from, read->page->next_offset, bytes}},
                         .isolation = request.isolation,
                         .wait = request.wait ? tail_wait : stream::Millis(0)},
                        {read->page->epoch}, fetched);
  if (read->counted) ++running_;
}

void PageReader::receive(const std::shared_ptr<Read>& read, stream::CheckedFetch checked) {
  // Waiting for a download must not hold up other reads.
  if (awaits_download(read->request, read->fetches, checked.fetched)) {
    read->request.wait = true;
    read->fetches = gateway::PageFetches(page_bytes);
    return restart(read);
  }
  if (!read->fetches.accept(checked.fetched)) return finish(*read);
  worker_.run([this, read, checked = std::move(checked)]() mutable {
    detail::guarded([&] {
      const bool has_room = extend_page(*read->page, read->request, std::move(checked), *memory_);
      mailbox_->post([this, read, has_room] { proceed(read, has_room); });
    });
  });
}

void PageReader::proceed(const std::shared_ptr<Read>& read, bool has_room) {
  if (!has_room || !read->fetches.may_continue()) return finish(*read);
  read->request.wait = false;
  restart(read);
}

void PageReader::restart(const std::shared_ptr<Read>& read) {
  if (read->counted) --running_;
  start(read);
  resume();
}

// The page is moved out, because its memory must not stay leased while a callback keeps the read.
void PageReader::finish(Read& read) {
  if (read.counted) --running_;
  read.done(std::exchange(read.page, nullptr));
  resume();
}

}  // namespace varve::inline v0::http
