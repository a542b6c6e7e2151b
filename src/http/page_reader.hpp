// PageReader: fetches records and formats them, within the server's memory for responses.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "common/worker.hpp"
#include "gateway/page_fetches.hpp"
#include "net/mailbox.hpp"
#include "net/memory_pool.hpp"
#include "stream/client/checked_fetch.hpp"

namespace varve::inline v0::http {

// Formatted records of one partition.
struct Page {
  struct Entry {
    std::int64_t offset = 0;
    std::size_t begin = 0;  // in `text`
    std::size_t size = 0;
  };
  explicit Page(std::shared_ptr<net::MemoryPool> pool) : lease(std::move(pool)) {}

  stream::Status status{};
  std::string text{};  // the records, with commas between them
  std::vector<Entry> entries{};
  std::int64_t next_offset = 0;
  std::int64_t start_offset = 0;
  std::int64_t end_offset = 0;                 // of what the isolation level shows
  std::int32_t epoch = stream::unknown_epoch;  // see CheckedFetch
  std::optional<std::int64_t> lost_from{};
  net::Lease lease;
};
using PagePtr = std::shared_ptr<const Page>;

// Adds the page's records to a JSON array that is being written.
void append_elements(std::string& array, const Page& page);

// Appends a record in the form of `varve read --json` with its partition.
void format_record(std::string& out, const RecordView& record, std::int32_t partition);

struct PageRequest {
  stream::TopicPartition from{};
  std::int64_t offset = 0;
  stream::Isolation isolation = stream::Isolation::read_committed;
  bool wait = false;  // for records to arrive; the page may still be empty
  std::size_t records_max = std::numeric_limits<std::size_t>::max();
  // Runs on the reader's thread or on one of the broker, even after the server has stopped. It
  // skips a record by appending nothing.
  std::function<void(std::string& out, const RecordView&, std::int32_t partition)> format =
      format_record;
  std::int64_t end = std::numeric_limits<std::int64_t>::max();  // no record at or after it is read
  std::int32_t epoch = stream::unknown_epoch;                   // of `offset`
};

// For the socket thread. Callbacks run there, later, and must not throw.
class PageReader {
 public:
  using Done = std::function<void(const PagePtr&)>;

  PageReader(stream::Service& service, std::shared_ptr<net::Mailbox> mailbox,
             std::shared_ptr<net::MemoryPool> memory);

  // A page has about 512 KiB at most, less when memory is short, but at least one record.
  void read(PageRequest request, Done done);

  // The same for requests with the default limit and format. Clients at the same position share one
  // fetch and one page, so a record is read and formatted once for all that tail its partition.
  void read_shared(const stream::Uuid& topic, PageRequest request, Done done);

  // Starts reads that had to wait. Call it when memory may have been released.
  void resume();

  void stop() { worker_.stop(); }

 private:
  struct Read {
    PageRequest request;
    Done done;
    gateway::PageFetches fetches;
    std::shared_ptr<Page> page;
    bool counted = false;  // in `running_`
  };
  using Position =
      std::tuple<stream::Uuid, std::int32_t, std::int64_t, std::int32_t, stream::Isolation, bool>;

  void start(const std::shared_ptr<Read>& read);
  void receive(const std::shared_ptr<Read>& read, stream::CheckedFetch checked);
  void proceed(const std::shared_ptr<Read>& read, bool has_room);
  void restart(const std::shared_ptr<Read>& read);
  void finish(Read& read);

  stream::Service& service_;
  const std::shared_ptr<net::Mailbox> mailbox_;
  const std::shared_ptr<net::MemoryPool> memory_;
  std::deque<std::shared_ptr<Read>> queue_;
  std::size_t running_ = 0;  // not counting reads that wait for records
  std::map<Position, std::vector<Done>> shared_;
  common::Worker worker_{"varve-http-read"};
};

}  // namespace varve::inline v0::http
