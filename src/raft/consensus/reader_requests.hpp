// ReaderRequests: opens, commits and removes named readers for the users at this replica.
//
// A request is repeated, at any leader, until this replica's committed table shows its outcome. So
// it needs no reply and outlasts a change of leader.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "raft/consensus/reader_keeper.hpp"

namespace varve::inline v0::raft {

// See Replicator::open_reader for the results. A name has one request at a time.
class ReaderRequests {
 public:
  ReaderRequests(const ReplicaContext& context, const RaftEngine& engine,
                 const LeaderTracker& leaders, ReaderKeeper& keeper,
                 std::function<void(Done<Offset>)> read_barrier) noexcept
      : context_(context),
        engine_(engine),
        leaders_(leaders),
        keeper_(keeper),
        read_barrier_(std::move(read_barrier)) {}

  void open(const std::string& name, Offset start, Done<Offset> done);
  void open_at_start(const std::string& name, Done<OpenedReader> done);
  void commit(const std::string& name, Offset offset, Done<Offset> done);
  void remove(const std::string& name, Done<Offset> done);
  void close(const std::string& name) { users_.erase(name); }

  void receive(const Member& from, const AskReader& message);
  void receive(const Member& from, const ReaderReport& message);

  // Notes whether a leader is known. Call it after each event.
  void watch_leader();

  bool empty() const noexcept { return requests_.empty(); }
  // Sends, completes and expires requests. Call it after each event, unless empty().
  void advance();
  void fail(const Error& error);

 private:
  struct User {
    ChangeReader commit{};   // its last, which may have no sequence yet
    std::uint64_t term = 0;  // of its last success
    bool has_added_name = false;
  };
  // The members' replies to AskReader.
  struct Poll {
    std::uint64_t nonce = 0;
    std::uint64_t since_ms = 0;
    std::uint64_t owner = 0;  // of the name when they were asked
    bool is_current = false;  // the leader is among them
    std::map<std::uint64_t, bool> in_use{};
  };
  struct Request {
    ChangeReader change{};
    Done<Offset> done{};
    std::uint64_t since_ms = 0;
    std::optional<Poll> poll{};  // to open or remove, until the name is found unused
    std::uint64_t row_id = 0;    // as the poll found it
    bool was_sent = false;
    std::uint64_t send_at_ms = 0;
    std::uint64_t sent_to = 0;  // the leader then
    // Whether a read barrier has passed, and the outcome of the one that is under way.
    bool is_confirmed = false;
    std::shared_ptr<std::optional<bool>> barrier{};
  };
  // Nullopt: the request goes on.
  using Step = std::optional<Result<Offset>>;

  void add(ChangeReader change, Done<Offset> done);
  void start_poll(Request& request);
  void reply(const Member& to, const AskReader& message, bool is_current);
  bool has_working_user(const std::string& name) const;
  bool is_opening(const std::string& name) const;
  Step advance(Request& request);
  Step check_commit(const Request& request);
  Step confirm_leader(Request& request);
  Step check_poll(Request& request);
  Step end_poll(Request& request, const Members& members);
  Step check_change(Request& request);
  Step resume(const ChangeReader& open, const ReaderRow& row, bool is_new);
  Step expire(const Request& request) const;
  bool is_refused(const Request& request) const;
  void send(Request& request);

  const ReplicaContext& context_;
  const RaftEngine& engine_;
  const LeaderTracker& leaders_;
  ReaderKeeper& keeper_;
  const std::function<void(Done<Offset>)> read_barrier_;
  std::map<std::string, User> users_;
  std::list<Request> requests_;
  std::optional<std::uint64_t> leaderless_since_ms_{};  // only while there are users
};

}  // namespace varve::inline v0::raft
