// Memory that runs out at any allocation of the node's thread, also of the engine.
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "net/pending.hpp"
#include "raft/consensus/libraft/api.hpp"
#include "raft/node/mesh.hpp"
#include "script.hpp"
#include "support/certificates.hpp"
#include "support/shortage.hpp"
#include "trio.hpp"

// What asio has its memory from.
extern "C" void* aligned_alloc(std::size_t alignment, std::size_t size) {
  void* memory = nullptr;
  if (varve::test::out_of_memory()) return nullptr;
  return posix_memalign(&memory, std::max(alignment, sizeof(void*)), size) == 0 ? memory : nullptr;
}

namespace varve::test {
namespace {

// While it lives the engine runs out of memory with everybody else.
class EngineToo {
 public:
  EngineToo() {
    heap_.malloc = [](void*, std::size_t size) {
      return out_of_memory() ? nullptr : std::malloc(size);
    };
    heap_.free = [](void*, void* memory) { std::free(memory); };
    heap_.calloc = [](void*, std::size_t count, std::size_t size) {
      return out_of_memory() ? nullptr : std::calloc(count, size);
    };
    heap_.realloc = [](void*, void* memory, std::size_t size) {
      return out_of_memory() ? nullptr : std::realloc(memory, size);
    };
    raft_heap_set(&heap_);
  }
  EngineToo(const EngineToo&) = delete;
  EngineToo& operator=(const EngineToo&) = delete;
  ~EngineToo() { raft_heap_set_default(); }

 private:
  struct raft_heap heap_ {};
};

TEST_CASE("out of memory: whoever asked has an answer", "[raft][memory]") {
  const net::Pending<int> pending;
  { const auto dropped = pending.answer(); }
  CHECK(fails_with(pending.get(), std::errc::not_enough_memory));
}

// Has each allocation of `what` fail in turn, at a replica that leads, and checks what became of
// it.
void run_short(const std::function<std::function<void()>(Script&)>& prepare,
               const std::function<void(Script&)>& check) {
  const EngineToo engine;
  for (std::uint64_t after = 0;; ++after) {
    CAPTURE(after);
    Script script;
    const std::uint64_t term = script.be_elected();
    script.finish_storing();
    script.handle(3, AppendResult{term, 0, 2});
    const std::function<void()> what = prepare(script);
    Shortage shortage(after, 1);
    try {
      what();
    } catch (const std::bad_alloc&) {
    }
    const bool struck = shortage.struck();
    shortage.end();
    script.replica->tick();
    script.finish_storing();
    check(script);
    if (struck) continue;
    CHECK(after > 10);
    CHECK_FALSE(script.replica->failure());
    return;
  }
}

TEST_CASE("out of memory: appends get the offsets that they have, or an error", "[raft][memory]") {
  std::vector<Script::Answer> answers;
  run_short(
      [&](Script& script) {
        answers.clear();
        const auto proposals = std::make_shared<std::vector<Replica::Proposal>>();
        for (int i = 0; i < 12; ++i) {
          answers.push_back(std::make_shared<std::optional<Result<OffsetRange>>>());
          proposals->push_back(script.proposal(std::to_string(i), Ack::quorum, answers.back()));
        }
        return [&script, proposals] { script.replica->append(std::move(*proposals)); };
      },
      [&](Script& script) {
        const Replica& replica = *script.replica;
        script.handle(3, AppendResult{replica.term(), 0, replica.tail().last_index()});
        for (std::size_t i = 0; i < answers.size(); ++i) {
          const auto& answer = *answers[i];
          // Who was not answered is known to be forgotten, for nobody has the question any more.
          REQUIRE((answer || answers[i].use_count() == 1));
          if (!answer || !*answer) continue;
          Reader reader = script.log->reader((*answer)->begin);
          REQUIRE(text(*reader.next().value()->value) == std::to_string(i));
        }
      });
}

TEST_CASE("out of memory: a follower stores what it says, or fails", "[raft][memory]") {
  const auto handle = [](Script& script, std::uint64_t term) {
    script.handle(2, AppendEntries{term, 2, term - 1, 2, Script::entries(term, 12)});
  };
  std::uint64_t term = 0;
  run_short(
      [&](Script& script) {
        term = script.replica->term() + 1;
        return [&] { handle(script, term); };
      },
      [&](Script& script) {
        handle(script, term);  // again, for messages may get lost
        script.finish_storing();
        if (script.replica->failure()) return;
        REQUIRE(script.last<AppendResult>(2)->last_index == 14);
        REQUIRE(script.log->end_offset() == Offset{0});
        REQUIRE(script.replica->stored() == 14);
      });
}

TEST_CASE("out of memory: what a follower did not take up it does not acknowledge",
          "[raft][memory]") {
  const EngineToo engine;
  int dropped = 0;
  bool struck = true;
  for (std::uint64_t after = 0; struck; ++after) {
    CAPTURE(after);
    Script script;
    script.handle(2, AppendEntries{2, 1, 1, 1, Script::entries(2, 3)});
    script.finish_storing();
    Shortage shortage(after, 1);
    bool heard = true;
    try {
      script.handle(3, AppendEntries{3, 1, 1, 1, Script::entries(3, 3)});
    } catch (const std::bad_alloc&) {
      heard = false;  // a node would give up the replica
    }
    struck = shortage.struck();
    shortage.end();
    if (!heard || script.replica->failure()) continue;
    script.handle(3, AppendEntries{3, 1, 1, 1, {}});  // a heartbeat that is late
    script.finish_storing();
    if (script.replica->tail().term_of(4) == 3) continue;
    CHECK(script.last<AppendResult>(3)->last_index == 1);
    ++dropped;
  }
  CHECK(dropped > 0);
}

TEST_CASE("out of memory: who asks for a change of members has an answer", "[raft][memory]") {
  const auto id = GENERATE(3u, 4u);  // a member that is to vote no more, and a new one
  std::vector<std::shared_ptr<bool>> answers;
  run_short(
      [&](Script& script) {
        return [&] {
          const Member member{id, id == 3 ? "third" : "fourth", MemberRole::standby};
          const auto& answer = answers.emplace_back(std::make_shared<bool>());
          script.replica->add(member, [answer](const Result<void>&) { *answer = true; });
          script.finish_storing();
          script.handle(3, AppendResult{script.replica->term(), 0, 3});
        };
      },
      [](const Script&) {});
  for (const auto& answer : answers) CHECK((*answer || answer.use_count() == 1));
}

TEST_CASE("out of memory: a node ends all the same", "[raft][memory]") {
  bool struck = true;
  for (std::uint64_t after = 0; struck; ++after) {
    CAPTURE(after);
    Machine machine;
    machine.start();
    Shortage shortage(after, 1);
    machine.stop();
    struck = shortage.struck();
  }
}

// One end of a connection, all within this thread.
struct End {
  End(asio::io_context& io, const raft::NodeOptions& options)
      : mesh(io, options,
             [this](const auto&, const auto&, Bytes said, const auto&) { heard = said.size(); }) {
    REQUIRE(mesh.listen());
  }
  ~End() { mesh.close(); }
  std::size_t heard = 0;
  raft::Mesh mesh;
};

TEST_CASE("out of memory: nodes hear each other once there is some again", "[raft][memory]") {
  const auto [connected, encrypted] =
      GENERATE(std::pair(true, false), std::pair(false, false), std::pair(false, true));  // by TLS
  const Authority authority;
  raft::NodeOptions options;
  if (encrypted) options.tls = authority.issue("IP:127.0.0.1");
  bool struck = true;
  for (std::uint64_t after = 0; struck; after += encrypted ? 23 : 1) {
    CAPTURE(connected, encrypted, after);
    asio::io_context io{1};
    End from(io, options), to(io, options);
    std::size_t said = 0;
    const auto say = [&] {
      try {
        from.mesh.send(to.mesh.address(), {raft::Kind::replica, "a log", 1, 2},
                       std::vector<std::byte>(++said));
        io.restart();
        io.poll();
        from.mesh.tick();
        to.mesh.tick();
      } catch (const std::exception&) {  // as a node: it goes on
      }
    };
    const auto gets_through = [&] {
      const std::size_t before = said;
      return comes_true([&] {
        say();
        return to.heard > before;
      });
    };
    if (connected) REQUIRE(gets_through());
    Shortage shortage(after, 1);
    // A handshake takes a while.
    const int polls = encrypted ? 50'000 : 40;
    for (int i = 0; i < polls && !shortage.struck() && (!encrypted || to.heard == 0); ++i) {
      say();
      if (!connected) std::this_thread::sleep_for(std::chrono::microseconds(100));
    }
    struck = shortage.struck();
    shortage.end();
    REQUIRE(gets_through());
  }
}

}  // namespace
}  // namespace varve::test
