// ShareSessions: what the ShareFetch requests of a server's clients leave out, and their order.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "stream/api/service.hpp"

namespace varve::inline v0::stream {
class ShareSession;
}  // namespace varve::inline v0::stream

namespace varve::inline v0::kafka {

struct Session;

// Any connection may continue a session, which ends with the one that opened it. Only size() may be
// called outside the socket thread.
class ShareSessions {
 public:
  using Key = std::pair<std::string, std::string>;  // group and member
  static constexpr std::int32_t opening_epoch = 0;
  static constexpr std::int32_t closing_epoch = -1;

  struct Step {
    Key key{};
    std::int32_t epoch = opening_epoch;
    std::vector<stream::ShareId> added{};
    std::vector<stream::ShareId> removed{};
  };
  struct Current {
    stream::Status status{};
    std::shared_ptr<stream::ShareSession> session{};  // after the closing epoch, close() it
    std::vector<stream::ShareId> partitions{};
  };

  // `service` must reach the coordinator on any node.
  explicit ShareSessions(stream::Service& service) : service_(service) {}

  Current advance(const Step& step, const Session& connection, std::size_t sessions_max);
  void disconnected(const Session& connection);
  // From now on, sessions outlast their connections until interrupt_all().
  void begin_stop() noexcept { is_stopping_ = true; }
  // Returns the records of all sessions to their groups, and blocks until that is stored, or for
  // `timeout`. Call it after the socket thread has ended.
  void interrupt_all(std::chrono::milliseconds timeout);
  std::uint64_t size() const noexcept { return size_; }

 private:
  struct Entry {
    std::shared_ptr<stream::ShareSession> session{};
    const Session* owner = nullptr;
    std::int32_t next_epoch = opening_epoch;
    std::set<stream::ShareId> partitions{};
  };
  using Entries = std::map<Key, Entry>;

  Entries::iterator open(const Key& key, const Session& connection);
  std::shared_ptr<stream::ShareSession> erase(Entries::iterator entry);

  stream::Service& service_;
  Entries entries_;
  std::map<const Session*, std::set<Key>> by_owner_;
  std::size_t partition_count_ = 0;
  bool is_stopping_ = false;
  std::atomic<std::uint64_t> size_{0};
};

}  // namespace varve::inline v0::kafka
