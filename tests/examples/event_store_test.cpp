// Gives examples/event_sourced.cpp each kind of unknown outcome.
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <iostream>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <sstream>
#include <stdexcept>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "support/log_tools.hpp"
#include "varve/varve.hpp"

namespace varve::test::event_store {

#include "event_store.inc"

namespace {

using Events = std::vector<std::string>;

Events events_in(const std::shared_ptr<StorageBackend>& storage) {
  const Log log = open_log(storage, read_only());
  Events events;
  Reader reader = log.reader({0});
  for (const RecordView& record : reader)
    events.push_back(std::string(text(*record.key)) + ' ' + std::string(text(*record.value)));
  REQUIRE(reader.status());
  return events;
}

// What becomes of an append that reports Errc::indeterminate.
enum class Fate { committed, dropped, committed_before_the_next };

// The only replica of a log. Its appends meet the given fates, and later ones succeed.
class UncertainReplicator final : public Replicator {
 public:
  Result<void> start(ReplicaLog& log) override {
    log_ = &log;
    return {};
  }
  void stop() noexcept override {}
  Result<Offset> read_barrier(std::chrono::milliseconds) override { return log_->end().offset; }
  Replication status() const override { return {.role = Replication::Role::leader}; }

  Result<OffsetRange> append(const ReplicaEntry& batch, Ack) override {
    if (late_) commit(*std::exchange(late_, std::nullopt)).value();
    return commit({batch, std::string(text(batch.body)), log_->end().offset});
  }

  void append_if(const ReplicaEntry& batch, const AppendOptions& options,
                 const SubmitHandler& done) override {
    if (late_) commit(*std::exchange(late_, std::nullopt)).value();
    const Proposal proposal{batch, std::string(text(batch.body)), options.expected_end.value()};
    if (fates.empty()) return done(commit(proposal));
    if (fates.front() == Fate::committed) commit(proposal).value();
    if (fates.front() == Fate::committed_before_the_next) late_ = proposal;
    fates.pop_front();
    done(Error(Errc::indeterminate));
  }

  std::deque<Fate> fates;

 private:
  struct Proposal {
    ReplicaEntry entry;
    std::string body;
    Offset expected_end;
  };

  Result<OffsetRange> commit(const Proposal& proposal) {
    if (proposal.expected_end != log_->end().offset) return Errc::conflict;
    ReplicaEntry entry = proposal.entry;
    entry.epoch = Epoch{1};
    entry.body = bytes(proposal.body);
    REQUIRE(log_->append({&entry, 1}));
    REQUIRE(log_->sync());
    log_->commit(log_->end().offset);
    return OffsetRange{proposal.expected_end, log_->end().offset};
  }

  ReplicaLog* log_ = nullptr;
  std::optional<Proposal> late_;
};

struct Service {
  std::string run(const std::string& line) {
    return execute(parse(line), bank, [this] {
      ++opened;
      if (before_open) before_open();
      return open_log(disk, options);
    });
  }

  std::shared_ptr<FaultyStorage> disk = std::make_shared<FaultyStorage>(make_memory_storage());
  Options options = small_log();
  std::function<void()> before_open{};
  int opened = 0;
  std::optional<Bank> bank{};
};

TEST_CASE("event store: a command with an indeterminate append is stored once", "[examples]") {
  const auto replicator = std::make_shared<UncertainReplicator>();
  Service service;
  service.options.replicator = replicator;
  REQUIRE(service.run("c1 ada 0 100") == "stored");
  replicator->fates = {Fate::dropped,
                       GENERATE(Fate::committed, Fate::dropped, Fate::committed_before_the_next)};
  CHECK(service.run("c2 ada 1 -30 grace 0 30") == "stored");
  CHECK(replicator->fates.empty());
  CHECK(service.run("c3 ada 2 1") == "stored");
  service.bank.reset();
  CHECK(events_in(service.disk) ==
        Events{"ada 1 100 c1", "ada 2 -30 c2", "grace 1 30 c2", "ada 3 1 c3"});
}

TEST_CASE("event store: a rival makes a command stale only by changing its account", "[examples]") {
  const auto replicator = std::make_shared<UncertainReplicator>();
  Service service;
  service.options.replicator = replicator;
  REQUIRE(service.run("c1 ada 0 100") == "stored");
  replicator->fates = {Fate::committed_before_the_next};
  REQUIRE(fails_with(service.bank->attempt(parse("rival ada 1 -70")), Errc::indeterminate));
  Events expected{"ada 1 100 c1", "ada 2 -70 rival"};
  SECTION("the same account") { CHECK(service.run("c2 ada 1 -70") == "stale"); }
  SECTION("another account") {
    CHECK(service.run("c2 grace 0 5") == "stored");
    expected.emplace_back("grace 1 5 c2");
  }
  service.bank.reset();
  CHECK(events_in(service.disk) == expected);
}

TEST_CASE("event store: a command whose sync failed is stored once and durably", "[examples]") {
  // Before the log is reopened: nothing, or a power loss that drops or keeps the unsynced bytes.
  const auto cut = GENERATE(std::optional<PowerCut>(), PowerCut{.keep = 0}, PowerCut{.keep = 1});
  Service service;
  REQUIRE(service.run("c1 ada 0 100") == "stored");
  service.disk->inject({.ops = {StorageOp::sync}, .name = ".log"});
  if (cut) service.before_open = [&] { service.disk->cut_power(*cut).value(); };
  CHECK(service.run("c2 ada 1 -30 grace 0 30") == "stored");
  CHECK(service.opened == 2);

  const auto medium = make_memory_storage();
  REQUIRE(service.disk->copy_medium({.keep = 0}, *medium));
  CHECK(events_in(medium) == Events{"ada 1 100 c1", "ada 2 -30 c2", "grace 1 30 c2"});
}

TEST_CASE("event store: a refused command stores nothing", "[examples]") {
  Service service;
  CHECK(service.run("c1 ada 0 100 ada 1 -10 ") == "stored");
  CHECK(service.run("c2 grace 0 91 ada 2 -91") == "overdrawn");
  CHECK(service.run("c3 grace 0 5 ada 1 -5") == "stale");
  CHECK(service.run("c4 ada 2 1 ada 2 1") == "stale");
  CHECK_THROWS_AS(service.run("c5 ada 2 1 grace"), std::invalid_argument);
  CHECK_THROWS_AS(service.run("c6"), std::invalid_argument);
  service.bank.reset();
  CHECK(events_in(service.disk) == Events{"ada 1 100 c1", "ada 2 -10 c1"});
}

TEST_CASE("event store: a skipped version stops the replay", "[examples]") {
  Log log = open_log(make_memory_storage());
  varve::Batch events;
  REQUIRE(log.append(events.add("ada", "1 100 c1").add("ada", "3 5 c3")));
  Bank bank(std::move(log));
  for (int i = 0; i < 2; ++i) CHECK(fails_with(bank.attempt(parse("c4 ada 1 1")), Errc::corrupt));
}

}  // namespace
}  // namespace varve::test::event_store
