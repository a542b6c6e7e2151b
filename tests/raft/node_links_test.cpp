// The pulses between two nodes, when they are lost, late or repeated.
#include "raft/consensus/node_links.hpp"

#include <fstream>
#include <iterator>

#include "raft/protocol/envelope.hpp"
#include "support/catch.hpp"
#include "support/paths.hpp"

namespace varve::test {
namespace {

using raft::NodeLinks;

struct LinkEnd final : NodeLinks::Sleeper {
  void start(std::uint64_t random) {
    links.emplace(NodeLinks::Ports{[this] { return now_ms; },
                                   [this](const auto&, auto pulse) { sent = std::move(pulse); }},
                  100, random);
  }
  void wake() noexcept override {
    woke = true;
    links->detach("peer", "log");
  }

  std::uint64_t now_ms = 1000;
  std::optional<NodeLinks> links;
  std::vector<std::byte> sent;  // at the last tick
  bool woke = false;
};

// Each end has a sleeper.
struct LinkedPair {
  LinkedPair() {
    a.start(1000);
    b.start(2000);
    REQUIRE_FALSE(a.links->stamp("peer"));
    pass(5);
    for (LinkEnd* end : {&a, &b}) {
      REQUIRE(end->links->stamp("peer"));
      end->links->attach("peer", "log", *end);
    }
  }
  void pass(int ticks, bool a_is_heard = true) {
    for (; ticks > 0; --ticks) {
      for (LinkEnd* end : {&a, &b}) {
        end->now_ms += 10;
        end->sent.clear();
        end->links->tick();
      }
      if (a_is_heard) b.links->receive("peer", a.sent);
      a.links->receive("peer", b.sent);
    }
  }

  LinkEnd a, b;
};

TEST_CASE("node links: a link that fails one way wakes both ends", "[raft][sleep]") {
  LinkedPair pair;
  pair.pass(500);
  pair.pass(8, false);
  CHECK_FALSE((pair.a.woke || pair.b.woke));
  pair.pass(3, false);
  CHECK((pair.a.woke && pair.b.woke));
  pair.pass(30, false);
  CHECK_FALSE(pair.a.links->stamp("peer"));
  pair.pass(5);
  CHECK(pair.a.links->stamp("peer"));
}

TEST_CASE("node links: a notice is repeated, and outdates earlier stamps", "[raft][sleep]") {
  LinkedPair pair;
  const raft::LinkStamp stamp = *pair.a.links->stamp("peer");
  const std::vector<std::byte> earlier = pair.a.sent;
  pair.a.wake();
  pair.pass(3, false);
  CHECK(pair.b.links->is_current("peer", stamp));
  pair.pass(1);
  CHECK(pair.b.woke);
  pair.b.links->receive("peer", earlier);
  CHECK_FALSE(pair.b.links->is_current("peer", stamp));
  pair.pass(3);
  CHECK(pair.a.sent.size() == earlier.size());
}

TEST_CASE("node links: a restart is noticed before the timeout", "[raft][sleep]") {
  LinkedPair pair;
  const raft::LinkStamp stamp = *pair.a.links->stamp("peer");
  const std::vector<std::byte> earlier = pair.a.sent;
  pair.a.start(3000);
  pair.pass(2);
  CHECK(pair.b.woke);
  pair.pass(5);
  pair.b.links->receive("peer", earlier);
  CHECK_FALSE(pair.b.links->is_current("peer", stamp));
}

TEST_CASE("node links: pulses end when no replica needs them", "[raft][sleep]") {
  LinkedPair pair;
  pair.a.wake();
  pair.pass(300);
  CHECK(pair.a.sent.empty());
  CHECK(pair.b.sent.empty());
}

TEST_CASE("node links: truncated pulses and other versions are ignored", "[raft][sleep]") {
  LinkedPair pair;
  const auto pulse = raft::encode(raft::Pulse{.stamp = {7, 7, 7}});
  for (std::size_t size = 0; size < pulse.size(); ++size)
    pair.b.links->receive("peer", Bytes(pulse).first(size));
  pair.b.links->receive("peer", raft::encode(raft::Pulse{2, {7, 7, 7}}));
  CHECK_FALSE(pair.b.woke);
  pair.b.links->receive("peer", pulse);
  CHECK(pair.b.woke);
}

TEST_CASE("node links: the messages of version 1 keep their bytes", "[raft][sleep]") {
  std::string hex;
  for (const auto& message : {raft::encode(raft::Envelope{raft::Kind::pulse}),
                              raft::encode(raft::Pulse{1, {2, 3, 4}, 5, true, {"log"}}),
                              raft::encode_message(raft::Sleep{1, 2, {3, 4, 5}}),
                              raft::encode_message(raft::Asleep{1, 2, {3, 4, 5}})}) {
    constexpr std::string_view digits = "0123456789abcdef";
    for (const std::byte one : message) {
      const auto byte = std::to_integer<std::size_t>(one);
      hex += {digits[byte / 16], digits[byte % 16]};
    }
    hex += '\n';
  }
  std::ifstream golden(tests_dir / "raft/golden/sleep_v1.txt");
  CHECK(hex == std::string(std::istreambuf_iterator<char>(golden), {}));
}

}  // namespace
}  // namespace varve::test
