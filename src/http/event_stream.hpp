// EventStream: the records of some partitions as server-sent events.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/read_cursor.hpp"
#include "http/context.hpp"
#include "http/failure.hpp"

namespace varve::inline v0::http {

// Ends the last id of a stream that cannot be resumed. EventSource shows a page only the events of a
// response with status 200, and stops reconnecting only at another status. So the failure is sent as
// an event, and the request that comes back with its id is refused.
inline constexpr std::string_view ended_id_suffix = ",ended";

// Offsets repeat in a re-created topic, so the id that EventSource resumes with also has a hash of the
// topic's id. It has the form of the offset of one more partition.
inline constexpr std::int64_t topic_tag_partition = INT32_MAX;
// They also repeat after a loss, so further numbers follow: this plus a partition, with 1 plus the
// epoch of that partition and of those up to the next such number.
inline constexpr std::int64_t first_epoch_partition = topic_tag_partition + 1;

// With more partitions, an id is much longer than a record. Only a page's last event then has one,
// and it has no epochs, so that it still fits into a header.
inline constexpr std::size_t exact_id_partitions_max = 128;

// The failure for a page with `lost_from`. `way` is the advice, up to the offset.
Failure loss_failure(const Page& page, std::int32_t partition, std::string_view way);

inline bool is_temporary(const Failure& failure) {
  return failure.status == 429 || failure.status == 503;
}

// The event that ends a stream, without an id.
std::string failure_event(const Failure& failure);

// The connection pulls the text in small pieces as the client reads it. A stream holds one page at
// most, which it shares with the clients at the same position. For the socket thread.
class EventStream : public std::enable_shared_from_this<EventStream> {
 public:
  struct Cursor {
    std::int32_t partition = 0;
    std::int64_t next = 0;
    bool behind = false;                         // there are records to read
    bool reading = false;                        // a page is requested
    std::int64_t end = 0;                        // of the partition, when the request arrived
    std::int32_t epoch = stream::unknown_epoch;  // of `next`
  };
  struct Setup {
    auth::Principal principal{};
    stream::TopicPtr topic{};
    stream::Isolation isolation = stream::Isolation::read_committed;
    bool whole_topic = false;  // also follows partitions that are added
    std::vector<Cursor> cursors{};
    std::optional<std::int64_t> topic_tag{};  // of the topic that `cursors` refer to
    bool unverified = false;  // tells the client that `cursors` may refer to an earlier topic
    bool follows = true;      // otherwise it ends after one page of each partition that is behind
  };

  EventStream(Context& context, Setup setup);

  // Returns the first text: the id of the starting position. `wake` is called when there is more.
  std::string start(std::function<void()> wake);

  // The next text, which may end within an event. Empty if there is none now.
  std::string pull();

  // Whether pull() has returned the last event.
  bool has_ended() const noexcept { return ended_; }
  // Whether its user has been deleted. If so, pull() ends the stream.
  bool is_revoked() const { return context_.security.is_revoked(setup_.principal); }

 private:
  void write_events(std::string& out);
  void write_id(std::string& out, std::string_view suffix = {}) const;
  void write_tagged_id(std::string& out) const;
  void check_topic();
  void request_pages();
  void request_page(std::size_t index);
  void receive(std::size_t index, const PagePtr& page);

  Context& context_;
  Setup setup_;
  std::function<void()> wake_;
  std::optional<std::size_t> catching_up_;  // the one cursor that is behind and reading
  std::size_t turn_ = 0;                    // where the search for the next such cursor begins
  std::optional<Failure> failure_;
  bool ended_ = false;
  bool has_more_ = false;  // without `follows`: a page did not reach its partition's end

  PagePtr page_;
  std::size_t page_cursor_ = 0;
  std::size_t entry_ = 0;
  std::size_t entry_sent_ = 0;  // bytes
};

}  // namespace varve::inline v0::http
