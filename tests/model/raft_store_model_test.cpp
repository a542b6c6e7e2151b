// Compares the store of docs/library/raft-store.md with a model, through crashes inside its calls
// and its recovery, I/O errors and a full disk. VARVE_TEST_SECONDS keeps drawing seeds for that long.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <functional>
#include <iostream>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "support/crash_copies.hpp"
#include "support/log_files.hpp"
#include "support/log_tools.hpp"
#include "support/small_disk.hpp"
#include "support/sweep.hpp"
#include "varve/varve.hpp"

namespace varve::test::raft_store {

#include "raft_store.inc"

namespace {

using Number = RaftStore::Number;

struct State {
  Number next() const { return first + entries.size(); }
  void end_at(Number index) {
    entries.resize(index - first);
    durable = std::min(durable, index);
  }
  void start_at(Number index) {
    entries.erase(entries.begin(),
                  entries.begin() + static_cast<std::ptrdiff_t>(std::min(index, next()) - first));
    first = index;
    durable = std::max(durable, index);
  }

  // `lossy`: the store may lack the entries that were not durable.
  bool is_in(const RaftStore& store, bool lossy) const {
    const Number end = store.next();
    if (store.first() != first || end > next() || end < (lossy ? durable : next())) return false;
    for (Number index = first; index < end; ++index) {
      const RaftStore::Entry& entry = entries[index - first];
      if (store.entry(index) != entry || store.term_at(index) != entry.first) return false;
    }
    return store.vote() == vote && store.term_at(first - 1) == 0 && store.term_at(end) == 0;
  }

  Number first = 1;
  Number durable = 1;  // the entries below it are
  std::vector<RaftStore::Entry> entries{};
  std::string vote{};
};

class Life {
 public:
  explicit Life(std::uint64_t seed) : random_(seed) { recover(); }

  void step() {
    if (random_.one_in(40)) term_ % 2 == 0 ? small_->fill() : small_->overdraw(32u << 10);
    if (random_.one_in(8)) small_->empty();
    const bool breaks = random_.one_in(30);
    if (breaks) disk_->inject({.after = random_.below(25), .half_done = random_.one_in(2)});
    const bool crashes = breaks || random_.one_in(8);
    if (crashes) crash_at(random_.below(random_.one_in(2) ? 8 : 60));
    const std::optional<Error> error = try_call();
    disk_->on_call({});
    disk_->clear_faults();
    INFO((error ? error->message() : "no error"));
    REQUIRE((!error || breaks || *error == Errc::no_space));
    if (!error && !crashed_) possible_ = {possible_.back()};
    if (!crashes) return error ? settle(/*lossy=*/false) : void();
    if (!crashed_) crash();
    lossy_ = lossy_ || breaks;  // a failed sync may lose as much as a power loss
    recover();
  }

 private:
  std::optional<Error> try_call() {
    try {
      call();
      return std::nullopt;
    } catch (const Exception& thrown) {
      return thrown.error();
    }
  }

  // Each state that the next call may leave is announced before it.
  State& announce() { return possible_.emplace_back(possible_.back()); }

  void call() {
    const State now = possible_.back();
    const Number some = random_.between(now.first, now.next());
    const Number kind = random_.below(20);
    UNSCOPED_INFO("call " << kind << " at " << some << " in " << now.first << ".." << now.next());
    if (kind < 2) return vote();
    if (kind < 4) return overwrite(random_.one_in(3) ? some : std::max(some + 3, now.next()) - 3);
    if (kind == 4) return compact(random_.one_in(6) ? now.next() + 5 : random_.below(some) + 1);
    if (kind == 5 && random_.one_in(2)) return restart(random_.between(1, now.next() + 20));
    if (kind < 9) return flush();
    const RaftStore::Entry entry = next_entry();
    announce().entries.push_back(entry);
    const Number stored = store_->append(entry.first, entry.second);
    REQUIRE(stored == now.next());
  }

  RaftStore::Entry next_entry() {
    if (random_.one_in(6)) ++term_;
    return {term_, random_.text(random_.below(random_.one_in(3) ? 6000 : 100))};
  }

  void vote() {
    const std::string state = random_.text(random_.below(random_.one_in(10) ? 9000 : 900));
    announce().vote = state;
    store_->vote(state);
  }

  void overwrite(Number index) {
    const RaftStore::Entry entry = next_entry();
    announce().end_at(index);
    announce().entries.push_back(entry);
    const Number stored = store_->overwrite(index, entry.first, entry.second);
    REQUIRE(stored == index);
  }

  void compact(Number start) {
    if (start > possible_.back().first) announce().start_at(start);
    store_->compact(start - 1);
  }

  void restart(Number index) {
    State& next = announce();
    next = {index, index, {}, next.vote};
    store_->restart(index);
  }

  void flush() {
    State& next = announce();
    next.durable = next.next();
    store_->flush();
    REQUIRE(store_->last_durable() == next.next() - 1);
  }

  void crash() {
    const bool kills = random_.one_in(2);
    lossy_ = lossy_ || !kills;
    crashed_ = kills ? disk_->copy_after_kill(make_memory_storage()).value()
                     : copy_after_power_loss(*disk_, {random_.bits(), random_.fraction()});
  }

  void crash_at(std::uint64_t calls) {
    disk_->on_call([this, calls](StorageOp, std::string_view) mutable {
      if (calls-- == 0) crash();
    });
  }

  // Opens what the crash has left, and may crash again meanwhile.
  void recover() {
    while (crashed_) {
      store_.reset();
      disk_ = std::exchange(crashed_, nullptr);
      small_ = std::make_shared<SmallDisk>(disk_, 4u << 20);
      if (random_.one_in(3)) crash_at(random_.below(80));
      Options options = small_options(random_.bits());
      options.first_offset = {1};
      store_.emplace(open_log(small_, options));
      (void)store_->vote();
      disk_->on_call({});
    }
    settle(std::exchange(lossy_, false));
    possible_.back().durable = store_->next();
  }

  // The store must be in a possible state, and must keep that from now on.
  void settle(bool lossy) {
    const auto found = std::ranges::find_if(
        possible_, [&](const State& state) { return state.is_in(*store_, lossy); });
    INFO("the store has " << store_->first() << ".." << store_->next());
    REQUIRE((found != possible_.end()));
    possible_ = {*found};
    possible_.back().end_at(store_->next());
  }

  Random random_;
  Number term_ = 1;
  std::vector<State> possible_{State()};
  FaultyDisk crashed_ = make_faulty_disk();
  bool lossy_ = false;
  FaultyDisk disk_;
  std::shared_ptr<SmallDisk> small_;
  std::optional<RaftStore> store_;
};

TEST_CASE("raft store: it keeps what it acknowledged through crashes", "[model]") {
  const char* const seconds = ::secure_getenv("VARVE_TEST_SECONDS");
  const auto until = std::chrono::steady_clock::now() +
                     std::chrono::seconds(seconds != nullptr ? std::stoi(seconds) : 0);
  do {
    for (const std::uint64_t seed : fresh_seeds(swept(60))) {
      Life life(seed);
      for (int step = 0; step < 400; ++step) {
        CAPTURE(seed, step);
        life.step();
      }
    }
  } while (std::chrono::steady_clock::now() < until);
}

TEST_CASE("raft store: a damaged entry is an error until it is replaced", "[model]") {
  const auto disk = make_memory_storage();
  Options options = small_log();
  options.first_offset = {1};
  {
    RaftStore store(open_log(disk, options));
    for (Number index = 1; index <= 30; ++index) {
      store.append(1 + index / 3, "<" + std::to_string(index) + ">" + std::string(1000, '.'));
      store.flush();
    }
  }
  Files files = copy_files(*disk);
  for (auto& [name, file] : files)
    if (const std::size_t at = text(file).find("<15>"); at != std::string::npos)
      flip_bit(file, 8 * at);
  const auto damaged = memory_with(files);
  if (GENERATE(false, true)) REQUIRE(salvage(*damaged));

  bool flushed = false;
  std::optional<RaftStore> opened(open_log(damaged, options));
  RaftStore& store = *opened;
  CHECK((store.term_at(14) == 5 && store.term_at(16) == 6 && store.next() == 31));
  CHECK_THROWS_AS(store.term_at(15), Exception);
  CHECK_THROWS_AS(store.entry(15), Exception);
  store.overwrite(15, 12, "again");
  CHECK((store.term_at(15) == 12 && store.entry(15).second == "again" && store.next() == 16));

  store.append(12, "last");
  store.flush([&](const Result<void>& synced) { flushed = synced.has_value(); });
  opened.reset();
  CHECK(flushed);
}

}  // namespace
}  // namespace varve::test::raft_store
