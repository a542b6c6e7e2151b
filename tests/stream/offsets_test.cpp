// Committed offsets: the order of commits, and logs that have become shorter.
#include "stream/group/group_offsets.hpp"
#include "stream/transactional_client.hpp"
#include "varve/journal.hpp"
#include "varve/log.hpp"
#include "varve/stream/codec.hpp"

namespace varve::stream {
namespace {

std::string folder_of_t(Rig& rig) {
  return "t-0." + to_text(rig.service().catalog().topic("t")->id);
}

// Leaves the broker closed, with the first `kept` of the records "a" to "e". The group "g" has
// committed offset 4, and "behind" offset 1.
void lose_records(Rig& rig, std::uint64_t kept, bool clean_stop) {
  for (const char* value : {"a", "b", "c", "d", "e"}) rig.produce(batch_of({value}));
  REQUIRE(rig.commit({"g"}, 4) == Errc::none);
  REQUIRE(rig.commit({"behind"}, 1) == Errc::none);
  const std::string folder = folder_of_t(rig);
  if (!clean_stop) rig.volume->lose_power();
  rig.broker.reset();
  rig.volume->restore_power({0, 0.0});
  if (kept == 0) {
    rig.volume->remove(folder).value();
    rig.volume->open(folder, true).value();
    return;
  }
  const auto journal = Journal::open(rig.volume->folder("_journal")).value();
  Log::open(rig.volume->folder(folder),
            {.segment_bytes = 65536, .codecs = {batch_codec()}, .journal = journal})
      .value()
      .truncate_suffix({kept})
      .value();
}

TEST_CASE("offsets: one beyond a shortened log moves to its end before the log grows") {
  const std::int64_t kept = GENERATE(0, 2);
  const bool clean_stop = GENERATE(true, false);
  const auto events = std::make_shared<EventNames>();
  Rig rig([&](BrokerOptions& options) { options.logger = events; });
  rig.create();
  lose_records(rig, static_cast<std::uint64_t>(kept), clean_stop);
  rig.restart();
  CHECK(rig.produce(batch_of(Strings(10, "new"))).base_offset == kept);
  rig.cut_power();
  CHECK(rig.committed("g").offset == kept);
  CHECK(rig.committed("behind").offset == std::min<std::int64_t>(kept, 1));
  CHECK(events->count("group_rewound") == (kept == 0 ? 2 : 1));
}

TEST_CASE("offsets: a shortened log takes no records while its groups cannot be rewound") {
  Rig rig;
  rig.create();
  lose_records(rig, 2, false);
  rig.volume->folder("t-0")->inject({.times = 1'000'000});
  rig.restart();
  rig.volume->folder("_groups")->inject({.ops = {StorageOp::sync}, .times = 1'000'000});
  rig.volume->folder("t-0")->clear_faults();
  const auto append = [&] { return rig.produce(batch_of(Strings(10, "new"))).status; };
  CHECK(comes_true([&] {
    const Status status = append();
    return status.ok() || status.message.find("rewinding") != std::string::npos;
  }));
  CHECK(append().code == Errc::storage_error);
  rig.volume->clear_faults();
  REQUIRE(comes_true([&] { return append().ok(); }));
  CHECK(rig.read().size() == 12);
  CHECK(rig.committed("g").offset == 2);
}

TEST_CASE("offsets: a commit that has failed makes a rewind write, until a write succeeds") {
  const GroupKey key{GroupKey::Kind::offset, "g", {"t", 0}};
  const RewindOffsets request{key.partition, Uuid{1}, 2};
  GroupOffsets offsets;
  const auto current =
      GENERATE(true, false) ? std::optional(StoredOffset{Uuid{1}, 2}) : std::nullopt;
  offsets.apply(key, current);
  offsets.begin_write({{key.encode(), StoredOffset{Uuid{1}, 5}.encode()}});
  CHECK(offsets.end_write(false).empty());
  offsets.begin_write({});  // a barrier undoes nothing
  offsets.end_write(true);
  CHECK(offsets.rewind("g", {key.partition, Uuid{1}, 5}).empty());

  const Store::Changes undo = offsets.rewind("g", request);
  REQUIRE(undo.size() == 1);
  CHECK(undo[0].key == key.encode());
  CHECK(undo[0].value == (current ? std::optional(current->encode()) : std::nullopt));
  offsets.begin_write(undo);
  offsets.end_write(true);
  CHECK(offsets.rewind("g", request).empty());
}

TEST_CASE("offsets: one in an open transaction is rewound too") {
  Rig rig;
  rig.create();
  rig.produce(batch_of({"x", "y", "z"}));
  TransactionalClient client(rig, "id");
  client.commit_offset(3);
  const std::string folder = folder_of_t(rig);
  rig.broker.reset();
  rig.volume->remove(folder).value();
  rig.volume->open(folder, true).value();
  rig.restart();
  rig.produce(batch_of(Strings(10, "new")));
  CHECK(client.end(true) == Errc::none);
  CHECK(rig.committed("g").offset == 0);
}

TEST_CASE("offsets: one that was committed beyond the end stays there") {
  Rig rig;
  rig.create();
  if (GENERATE(true, false)) rig.produce(batch_of({"a"}));
  REQUIRE(rig.commit({"g"}, 42) == Errc::none);
  rig.restart();
  CHECK(rig.committed("g").offset == 42);
}

TEST_CASE("offsets: of two transactions, the one that sent its offset later wins") {
  Rig rig;
  rig.create();
  TransactionalClient earlier(rig, "earlier");
  TransactionalClient later(rig, "later");
  earlier.commit_offset(20);
  later.commit_offset(10);
  if (GENERATE(true, false)) rig.restart();
  const bool later_commits = GENERATE(true, false);
  const bool later_ends_first = GENERATE(true, false);
  if (later_ends_first) REQUIRE(later.end(later_commits) == Errc::none);
  REQUIRE(earlier.end(true) == Errc::none);
  if (!later_ends_first) REQUIRE(later.end(later_commits) == Errc::none);
  CHECK(rig.committed("g").offset == (later_commits ? 10 : 20));
}

TEST_CASE("offsets: writes in progress count for a transaction's end and for a rewind") {
  const TopicPartition partition{"t", 0};
  const GroupKey plain{GroupKey::Kind::offset, "g", partition};
  GroupOffsets offsets;
  offsets.apply({GroupKey::Kind::pending_offset, "g", partition, 7}, StoredOffset{Uuid{1}, 10});
  CHECK(offsets.can_complete(7));
  Store::Changes changes;
  offsets.commit(plain, {Uuid{1}, 20}, changes);
  offsets.begin_write(changes);
  CHECK_FALSE(offsets.can_complete(7));
  CHECK(offsets.can_complete(8));

  const Store::Changes rewound = offsets.rewind("g", {partition, Uuid{1}, 5});
  REQUIRE(rewound.size() == 2);
  CHECK(rewound[0].key == plain.encode());
  CHECK(StoredOffset::decode(rewound[0].value.value()).value().offset == 5);
  CHECK_FALSE(rewound[1].value);  // the transaction's offset stays superseded
  CHECK(offsets.rewind("g", {partition, Uuid{2}, 5}).empty());
}

}  // namespace
}  // namespace varve::stream
