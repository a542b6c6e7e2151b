// Script: a replica whose peers, disk and clock are the test, to tell what happens to it one thing
// after the other.
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "raft/consensus/members.hpp"
#include "raft/consensus/replica.hpp"
#include "support/log_tools.hpp"
#include "support/lone_replicator.hpp"
#include "varve/detail/store/batch_packer.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::test {

using namespace raft;

// One of three replicas; the others are 2 and 3, and may be copies only.
class Script final : public ReplicaHost {
 public:
  explicit Script(Rules without = {}, std::size_t window = ReplicaSettings{}.window_entries,
                  MemberRole others = MemberRole::voter)
      : without_(without), window_(window) {
    open();
    self = replica->id();
    founders = {{self, "self", MemberRole::voter}, {2, "second", others}, {3, "third", others}};
    REQUIRE(replica->bootstrap(founders));
    group = replica->group();
    REQUIRE(replica->start());
    finish_storing();
  }
  ~Script() override {
    jobs_.clear();
    replica.reset();  // it calls end_catch_up()
  }

  void restart() {
    replica.reset();
    jobs_.clear();
    log.reset();
    open();
    REQUIRE(replica->start());
  }

  // It comes back with an empty disk: somebody new, that others have taken in.
  void lose_disk() {
    replica.reset();
    jobs_.clear();
    log.reset();
    storage = std::make_shared<FaultyStorage>(make_memory_storage());
    open();
    self = replica->id();
    REQUIRE(replica->start());
  }

  // Starts on `disk` as NodeControl::found() does.
  void found_on(std::shared_ptr<FaultyStorage> disk) {
    replica.reset();
    jobs_.clear();
    log.reset();
    storage = std::move(disk);
    open(self);
    if (replica->is_new()) REQUIRE(replica->bootstrap(founders, /*is_invited=*/true));
    REQUIRE(replica->start());
  }

  std::uint64_t now_ms() override { return now; }
  std::uint64_t random() override { return 20; }
  bool send(const Member& to, std::vector<std::byte> message) override {
    if (refuses && refuses(message)) return false;
    sent.emplace_back(to.id, std::move(message));
    return true;
  }
  void run(std::function<void()> work, std::function<void()> done, bool) override {
    jobs_.emplace_back(std::move(work), std::move(done));
  }
  void keep(std::function<void()> work, std::function<void()> done) override {
    if (keeps_later) return run(std::move(work), std::move(done), false);
    work();
    done();
  }

  void remind_soon() override { awaits_reminder = true; }
  bool omits_notices() noexcept override { return busy; }
  void remind() {
    if (std::exchange(awaits_reminder, false)) replica->on_reminder();
  }

  CacheOwner* cache_owner() noexcept override { return cache; }
  std::uint64_t term_floor() override { return floor; }
  Result<void> before_reset(Offset /*committed*/, Offset end) override {
    reset_end = end;
    return allows_reset ? Result<void>() : Errc::no_space;
  }
  bool begin_catch_up() override { return catch_ups_left > 0 && --catch_ups_left >= 0; }
  void end_catch_up() noexcept override { ++catch_ups_left; }

  void handle(std::uint64_t from, Message message) {
    const auto bytes = encode_message(std::move(message));
    replica->receive(from, from == 2 ? "second" : "third", group, bytes);
  }
  void store_next() {
    auto [work, done] = std::move(jobs_.front());
    jobs_.pop_front();
    work();
    done();
  }
  void finish_storing() {
    while (!jobs_.empty()) store_next();
  }
  // Replica 3 votes for this one.
  std::uint64_t be_elected() {
    pass(500);
    handle(3, VoteResult{replica->term(), true, 1});
    const std::uint64_t term = last<RequestVote>(3)->term;
    handle(3, VoteResult{term, true, 2});
    REQUIRE(replica->leads());
    return term;
  }
  void pass(std::uint64_t milliseconds) {
    for (const std::uint64_t end = now + milliseconds; now < end; now += 10) replica->tick();
  }

  // Has it append a record. Nullopt: there is no answer yet.
  using Answer = std::shared_ptr<std::optional<Result<OffsetRange>>>;
  Answer append(std::string_view value, Ack ack = Ack::quorum) {
    const auto answer = std::make_shared<std::optional<Result<OffsetRange>>>();
    std::vector<Replica::Proposal> proposals;
    proposals.push_back(proposal(value, ack, answer));
    replica->append(std::move(proposals));
    return answer;
  }
  Replica::Proposal proposal(std::string_view value, Ack ack, Answer answer) const {
    const Record record{.value = bytes(value)};
    const detail::RecordSize size = detail::measure(record);
    detail::BatchPacker packer;
    packer.pack_stored({&record, 1}, {&size, 1}, size.total, static_cast<std::int64_t>(now));
    return {EntryBuffer({{}, 1, packer.check(), packer.body()}), ack,
            [answer](Result<OffsetRange> range) { answer->emplace(std::move(range)); }};
  }

  // The last message of that kind to somebody.
  template <class Kind>
  std::optional<Kind> last(std::uint64_t to) const {
    for (auto one = sent.rbegin(); one != sent.rend(); ++one) {
      const auto message = decode_message(one->second);
      REQUIRE(message);
      if (one->first == to && message->holds<Kind>()) return message->get<Kind>();
    }
    return std::nullopt;
  }

  // Entries without a meaning, of that term.
  static std::vector<WireEntry> entries(std::uint64_t term, std::size_t count) {
    static constexpr std::byte zeros[8]{};
    return std::vector<WireEntry>(count, {term, entry_barrier, zeros});
  }

  std::uint64_t now = 1000;
  bool keeps_later = false;              // what is promised: when it has stored what came before
  std::function<bool(Bytes)> refuses{};  // to send a message
  CacheOwner* cache = nullptr;
  bool awaits_reminder = false;
  bool busy = false;
  int catch_ups_left = 1;
  bool allows_reset = true;
  std::optional<Offset> reset_end;  // of the last before_reset()
  std::uint64_t floor = 0;
  std::uint64_t self = 0;
  std::uint64_t group = 0;  // of the others
  Members founders;
  std::vector<std::pair<std::uint64_t, std::vector<std::byte>>> sent;
  std::shared_ptr<FaultyStorage> storage = std::make_shared<FaultyStorage>(make_memory_storage());
  Options options = small_log();  // from the next restart on
  bool forwards = false;          // likewise
  std::shared_ptr<LoneReplicator> replicator;
  std::optional<Log> log;
  std::unique_ptr<Replica> replica;

 private:
  void open(std::uint64_t given_id = 0) {
    replicator = std::make_shared<LoneReplicator>();
    options.replicator = replicator;
    log = open_log(storage, options);
    ReplicaSettings settings;
    settings.address = "self";
    settings.forwards = forwards;
    settings.without = without_;
    settings.window_entries = window_;
    replica = std::make_unique<Replica>(*this, replicator->log(), settings);
    REQUIRE(replica->open(given_id));
  }

  const Rules without_{};
  const std::size_t window_;
  std::deque<std::pair<std::function<void()>, std::function<void()>>> jobs_;
};

}  // namespace varve::test
