// What replicas and nodes say to each other, and what a replica keeps of itself: any bytes. What
// decodes encodes to the same bytes again, and no length makes anybody take more memory than was
// sent.
//
// The first byte says what the others are taken for.
#include <array>
#include <cstdint>
#include <cstdlib>
#include <new>
#include <string>
#include <utility>
#include <vector>

#include "fuzz/fuzz.hpp"
#include "raft/consensus/members.hpp"
#include "raft/consensus/replica.hpp"
#include "raft/protocol/envelope.hpp"
#include "raft/protocol/messages.hpp"

namespace {

std::size_t allocated = 0;

}  // namespace

// Not inline: gcc 12 would take malloc and free, seen through only one of a pair, for a mismatch.
[[gnu::noinline]] void* operator new(std::size_t size) {
  allocated += size;
  if (void* memory = std::malloc(size != 0 ? size : 1)) return memory;
  throw std::bad_alloc();
}
void* operator new(std::size_t size, const std::nothrow_t&) noexcept {  // libFuzzer's
  return std::malloc(size != 0 ? size : 1);
}
[[gnu::noinline]] void operator delete(void* memory) noexcept { std::free(memory); }
[[gnu::noinline]] void operator delete(void* memory, std::size_t) noexcept { std::free(memory); }

namespace varve {
namespace {

using namespace raft;
using fuzz::Buffer;
using fuzz::must;

bool same(Bytes a, Bytes b) { return std::equal(a.begin(), a.end(), b.begin(), b.end()); }

// What is taken while a message is decoded: the greatest element has some hundred bytes, of which
// twenty are sent, and a list that grows is copied.
class Allowance {
 public:
  explicit Allowance(Bytes sent) : most_(allocated + 64 * sent.size() + 1024) {}
  ~Allowance() { must(allocated <= most_, "no more memory is taken than was sent"); }

 private:
  std::size_t most_;
};

void check_message(Bytes bytes) {
  std::optional<Message> message;
  {
    const Allowance allowance(bytes);
    message = decode_message(bytes);
  }
  if (!message) return;
  const Buffer known = encode_message(*std::move(message));  // without unknown fields
  must(known.size() <= bytes.size() && same(known, bytes.first(known.size())),
       "what decodes encodes to the same");
}

template <class T>
void check(Bytes bytes) {
  T value;
  Decoder decoder(bytes);
  {
    const Allowance allowance(bytes);
    decoder(value);
  }
  if (!decoder.done()) return;
  const Buffer encoded = encode(value);
  if constexpr (std::is_same_v<T, Answer>) {  // a time below zero stands for none
    Answer again;
    Decoder second(encoded);
    second(again);
    must(second.done() && same(encode(again), encoded), "what decodes keeps its meaning");
  } else {
    must(same(encoded, bytes), "what decodes encodes to the same");
  }
}

// Entries of another's log that are to say who the members are.
void check_change(Bytes body) {
  const Allowance allowance(body);
  const auto members = decode_change(body);
  if (!members) return;
  std::size_t addresses = 0;
  for (const Member& member : *members) addresses += member.address.size();
  must(members->size() * 10 + addresses <= body.size(), "members are only those that are told");
}

constexpr std::array<void (*)(Bytes), 11> checks{
    check_message, check<Envelope>, check<Hello>,          check<Refusal>,
    check<Meet>,   check<Join>,     check<Leader>,         check<Ask>,
    check<Answer>, check_change,    check<PersistentState>};

template <class T>
Buffer encoded(T value) {
  return encode(std::move(value));
}

}  // namespace

std::map<std::string, Buffer> fuzz::seeds() {
  const Members members{{7, "a:1", MemberRole::voter}, {8, "[::1]:2", MemberRole::standby}};
  const Bytes body = bytes("some bytes");
  const std::vector<Message> messages{
      AppendEntries{3, 9, 2, 8, {{3, 1, body}, {3, 2, {}}}},
      AppendResult{3, 0, 11},
      RequestVote{4, 11, 3, false, true},
      VoteResult{4, true, 1},
      InstallSnapshot{4, 900, 3, 1, members},
      TimeoutNow{4, 11, 3},
      Fetch{10, 20},
      Fetched{10, 20, {{3, 2, 77, body}, {3, 0, 0, body}}},
      Confirm{4, 1},
      Confirmed{4, 1},
      Forgotten{90, 180, 3, 1, members, 5, {{3, 1}}},
      Ended{4, 11},
      ChangeReader{ChangeReader::Kind::open, "w", 5, 0, 1, 0, 0, 0, {7, 8}},
      AskReader{1, "w"},
      ReaderReport{1, true, true, {2, 1, {{"w", 1, 7, 5, 1, 9}}}}};
  std::map<std::string, Buffer> seeds;
  const auto add = [&](std::uint8_t kind, const std::string& name, const Buffer& content) {
    Buffer& seed = seeds["seed-" + name];
    put_number(seed, kind);
    put_bytes(seed, content);
  };
  for (const Message& message : messages)
    add(0, "message-" + std::to_string(message.index()), encode_message(message));

  Answer answer;
  answer.text = "none";
  answer.status.leader = "a:1";
  answer.status.members = {{"7", "a:1", true, true, 0, std::chrono::milliseconds(3), true},
                           {"8", "b:1", false}};
  answer.status.failure = Error(std::make_error_code(std::errc::io_error), "b:1");
  // As libraft writes it, after the kind of entry.
  Buffer change(8);
  change[0] = std::byte{entry_change};
  put_number(change, std::uint8_t{1});
  put_number(change, std::uint64_t{1});
  put_number(change, std::uint64_t{7});
  put_bytes(change, bytes(std::string_view("a:1\0\1", 5)));
  PersistentState state;
  state.id = 7;
  state.members = members;
  Ask ask;
  ask.request = Request::remove;
  std::uint8_t kind = 0;
  add(++kind, "envelope", encoded(Envelope{Kind::replica, "orders", 7, 8}));
  add(++kind, "hello", encoded(Hello{protocol_version, "varve", "a:1"}));
  add(++kind, "refusal", encoded(Refusal{"why"}));
  add(++kind, "meet", encoded(Meet{7, false, true, true, members}));
  add(++kind, "join", encoded(Join{members.front()}));
  add(++kind, "leader", encoded(Leader{"a:1"}));
  add(++kind, "ask", encoded(ask));
  add(++kind, "answer", encoded(answer));
  add(++kind, "change", change);
  add(++kind, "state", encoded(state));
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  fuzz::Input input(fuzz::input_bytes(data, size));
  const auto kind = input.number<std::uint8_t>();
  checks[kind % checks.size()](input.rest());
  return 0;
}
