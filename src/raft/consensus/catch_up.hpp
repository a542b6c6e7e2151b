// CatchUp: copies committed entries from another replica's log, when the leader no longer has them
// in memory or the entries that a restart reads are damaged.
//
// The engine is stopped meanwhile. Fetched entries are committed, so the persistent state follows
// them one by one. Other local entries were acknowledged and may be committed too, so they stay
// until a fetched entry conflicts with them. An interrupted catch-up therefore loses nothing.
// Where the entries are compacted or replaced by a checkpoint, ImageCopy replaces the whole log.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "raft/consensus/engine_lifecycle.hpp"
#include "raft/consensus/image_copy.hpp"
#include "raft/consensus/raft_engine.hpp"
#include "raft/consensus/scrubber.hpp"

namespace varve::inline v0::raft {

// Makes the log end at the committed position of `state`. It then holds the entries in `first`, an
// encoded Fetched, if they lead to that position, and otherwise none. Blocks; can be repeated.
Result<void> reset_log(ReplicaHost& host, ReplicaLog& log, const PersistentState& state,
                       Bytes first);

class CatchUp {
 public:
  CatchUp(const ReplicaContext& context, RaftEngine& engine, Scrubber& scrubber,
          EngineLifecycle& lifecycle)
      : context_(context),
        state_(context.state),
        engine_(engine),
        scrubber_(scrubber),
        lifecycle_(lifecycle),
        copy_(context, [this](bool installed) { on_copied(installed); }) {}
  CatchUp(const CatchUp&) = delete;
  CatchUp& operator=(const CatchUp&) = delete;
  ~CatchUp() { finish(); }

  bool active() const noexcept { return session_ != nullptr; }
  // Starts to replace the entries up to the scrubber's damaged one. The engine is stopped.
  void replace_damaged();
  const std::optional<Error>& image_error() const noexcept { return copy_.space_error(); }
  bool lacks_space() const noexcept { return session_ && session_->lacks_space; }
  // Ends the catch-up, if any, and returns its source.
  Member finish() noexcept;

  void tick();
  void receive(const Member& from, const InstallSnapshot& message);
  void receive(const Member& from, const Fetched& message);  // with valid entries
  void receive(const Member& from, const Forgotten& message);
  void receive(const Member& from, const Compacted& message);
  void receive(const Member& from, const ImagePart& message) { copy_.receive(from, message); }
  void receive(const Member& from, const Ended& message);
  // AppendEntries has arrived. Requires active().
  void on_leader_message(const Member& from, std::uint64_t term);
  // Any message has arrived. Its sender becomes the source if there is none.
  void on_message(const Member& from);
  // The pending request waits for a rate limit.
  void on_throttled();

 private:
  struct Arrived {
    std::vector<std::vector<std::byte>> messages{};
    std::vector<FetchedEntry> entries{};  // borrow from the messages
    std::size_t bytes = 0;
  };
  // The source's log starts after the end of this one. Forgotten describes the position after the
  // source's first entry, so that entry is fetched separately before this log is reset.
  struct Reset {
    std::uint64_t source = 0;
    std::uint64_t first_index = 0;  // of the position before the first entry
    Forgotten after{};
    int repeats = 0;  // of the same Forgotten in reply
  };
  struct Session {
    Member source{};    // the leader; id 0: not known
    Member answered{};  // the sender of the last entries
    InstallSnapshot target{};
    bool budgeted = false;     // ReplicaHost::end_catch_up is owed
    bool busy = false;         // a job or an image copy is running
    bool storing = false;      // that job stores fetched entries
    bool lacks_space = false;  // the last such job found the disk full
    Arrived arrived{};         // not yet given to a job
    ReplicaPoint next{};       // after those
    bool asked = false;        // for the entries at `next`
    std::uint64_t asked_ms = 0;
    std::uint64_t asked_others = 0;       // times since then
    std::uint64_t bytes_since_flush = 0;  // of the state
    std::optional<Reset> reset{};
    std::vector<std::byte> first{};  // an encoded Fetched: what the log starts with after the reset
  };
  struct StoreJob {
    Arrived arrived{};                      // no entries: the log ends at `base`
    std::uint64_t base = 0;                 // the index before them
    std::size_t known = 0;                  // how many of them the log already has
    std::optional<ReplicaPoint> damaged{};  // the position of the next one, if it is damaged here
    Result<void> result{};
    std::size_t repaired = 0;  // entries
  };

  bool damaged() const noexcept { return scrubber_.damage().has_value(); }
  bool takes_fetched() const noexcept { return session_ && !session_->busy && !state_->begins; }
  void report_alive(const Member& leader, std::uint64_t term);
  void fetch();
  void fetch_ahead();
  void ask_for_next();
  void wait_for_fetched();
  bool may_skip_to(const Member& from, const Forgotten& start) const noexcept;
  void skip_deleted(const Member& from, const Forgotten& message, bool compacted);
  void stop_engine();
  void repair_by_image();
  void copy_image(const Member& source, std::uint64_t least_index);
  void on_copied(bool installed);
  void ask_for_first(const Member& from);
  void stage_first(const Fetched& message);
  void continue_at(const Forgotten& position, bool resets);
  void begin_reset();
  void store_fetched();
  Result<void> write(StoreJob& job) const;
  void note_stored(StoreJob& job);
  void note_fetched(const std::vector<FetchedEntry>& entries);
  void rejoin();

  const ReplicaContext& context_;
  StateStore& state_;
  RaftEngine& engine_;
  Scrubber& scrubber_;
  EngineLifecycle& lifecycle_;
  ImageCopy copy_;
  std::unique_ptr<Session> session_;
};

}  // namespace varve::inline v0::raft
