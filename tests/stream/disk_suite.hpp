// Rules for disk space that hold on a single node and in a cluster.
#pragma once

#include <algorithm>

#include "stream/partition/partition.hpp"
#include "stream/topic_suite.hpp"
#include "stream/transactional_client.hpp"

namespace varve::stream::suite {

inline constexpr std::uint64_t disk_limit = 32u << 20;
// About 15 MiB are left for records.
inline constexpr DiskLimits small_disk{disk_limit, WhenFull::refuse, disk_limit / 2};
inline constexpr DiskLimits evicting_disk{disk_limit, WhenFull::delete_oldest, disk_limit / 2};

struct DiskRig : ServiceCalls {
  virtual std::vector<Service*> nodes() = 0;
  virtual int events(const std::string& name) = 0;

  std::vector<std::shared_ptr<Volume>> volumes;
  std::shared_ptr<TestClock> clock = std::make_shared<TestClock>();
  const Buffer quarter_mib = batch_of({std::string(250'000, 'x')});

  std::uint64_t used() const {
    std::uint64_t most = 0;
    for (const auto& volume : volumes) most = std::max(most, volume->used_bytes().value());
    return most;
  }

  // Whether every replica of the topic's first partition has more than one segment.
  bool has_rolled(const std::string& topic) {
    const std::string folder =
        Partition::folder_name({topic, 0}, service().catalog().topic(topic)->id);
    const auto is_segment = [](const FileEntry& file) {
      return file.name.starts_with('0') && file.name.ends_with(".log");
    };
    return std::ranges::all_of(volumes, [&](const auto& volume) {
      const auto storage = volume->open(folder, false);
      return storage && std::ranges::count_if((*storage)->list().value(), is_segment) > 1;
    });
  }

  // Asks the leader, so that a refusal is not retried.
  Status offer(const Buffer& batch, const TopicPartition& to = {"t", 0}) {
    Status status;
    REQUIRE(comes_true([&] {
      return std::ranges::any_of(nodes(), [&](Service* node) {
        status = wait_for<ProduceResult>([&](const Done<ProduceResult>& done) {
                   node->direct().produce(make_produce_request(to, batch, Ack::disk), done);
                 }).status;
        return status.ok() || status.code == Errc::storage_error;
      });
    }));
    return status;
  }

  void write_mib(int count, const std::string& topic = "t") {
    for (int i = 0; i < 4 * count; ++i) {
      REQUIRE(comes_true([&] { return offer(quarter_mib, {topic, 0}).ok(); }));
      clock->advance(1ms);
    }
  }

  // Writes until most nodes are full and a batch is refused. Returns how many were stored.
  int fill(std::int32_t partitions = 1) {
    int stored = 0;
    REQUIRE(comes_true([&] {
      while (offer(quarter_mib, {"t", stored % partitions}).ok()) REQUIRE(++stored < 128);
      const auto is_full = [](Service* node) { return node->counters().disk_full == 1; };
      return 2 * std::ranges::count_if(nodes(), is_full) > std::ssize(nodes());
    }));
    return stored;
  }

  // Writes to "t" until a hold of that kind refuses it.
  void write_until_held_by(HoldKind kind) {
    const std::string named = "a hold of the kind " + std::string(rule_of(kind).name);
    REQUIRE(
        comes_true([&] { return offer(quarter_mib).message.find(named) != std::string::npos; }));
  }
};

inline void check_full_disk(DiskRig& rig) {
  rig.create();
  TransactionalClient client(rig, "id");
  client.write("first");
  const int stored = rig.fill();
  CHECK(stored > 40);
  CHECK(rig.offer(rig.quarter_mib).message.find("disk.bytes_max") != std::string::npos);
  CHECK(rig.events("disk_space_low") > 0);
  CHECK(rig.events("disk_full") > 0);

  client.commit_offset(1);
  CHECK(client.end(true) == Errc::none);
  CHECK(rig.commit({"other"}, 2) == Errc::none);
  CHECK(std::ssize(rig.read()) > stored);
  CHECK(rig.used() <= disk_limit);
}

inline void check_disk_remedies(DiskRig& rig) {
  constexpr std::int32_t partitions = 4;
  rig.create("t", partitions);
  rig.create("other");
  const auto has_space = [&] {
    REQUIRE(comes_true([&] { return rig.used() < 11u << 20; }));
    rig.write_mib(1, "other");
  };
  rig.fill(partitions);
  for (std::int32_t i = 0; i < partitions; ++i)
    REQUIRE(rig.ask(DeleteRecords{{"t", i}, -1}).status.code == Errc::none);
  has_space();

  rig.fill(partitions);
  REQUIRE(alter(rig, {{"retention.bytes", ConfigOp::set, "100000"}}) == Errc::none);
  has_space();

  REQUIRE(alter(rig, {{"retention.bytes", ConfigOp::set, "-1"}}) == Errc::none);
  rig.fill(partitions);
  REQUIRE(rig.call<Status>(&Catalog::delete_topic, "t").ok());
  has_space();
}

// Without a limit for the directory.
inline void check_retention_bounds_space(DiskRig& rig) {
  rig.create("early", 1, {{"retention.bytes", "1000000"}});
  rig.create();
  rig.write_mib(1);
  REQUIRE(alter(rig, {{"retention.bytes", ConfigOp::set, "1000000"}}) == Errc::none);
  rig.write_mib(1);
  // A follower learns of the limit later, and would put all records into its first segment.
  REQUIRE(comes_true([&] { return rig.has_rolled("t"); }));
  rig.write_mib(7);
  rig.write_mib(8, "early");
  CHECK(comes_true([&] { return rig.used() < 8u << 20; }));
  CHECK(rig.offset(ListOffset::earliest).offset <= 32);  // four batches make up the limit
  CHECK_FALSE(rig.fetch(32).batches.empty());
}

inline void check_eviction(DiskRig& rig) {
  const auto start = [&](const char* topic) {
    return rig.offset(ListOffset::earliest, {topic, 0}).offset;
  };
  rig.create("state", 1, {{"cleanup.policy", "compact,delete"}});
  for (const char* topic : {"t", "old", "new"}) rig.create(topic);
  TransactionalClient open(rig, "id");
  open.write("open");
  for (const char* topic : {"state", "t", "old"}) rig.write_mib(1, topic);
  REQUIRE(rig.commit({"g"}, 1) == Errc::none);
  CHECK(rig.events("disk_records_deleted") == 0);

  rig.write_mib(20, "new");
  CHECK(comes_true([&] { return start("old") == 4 && start("new") > 0; }));
  CHECK(start("new") < 72);
  CHECK(start("state") == 0);
  CHECK(start("t") == 0);
  CHECK(rig.committed("g").offset == 1);
  CHECK(rig.events("disk_records_deleted") >= 2);
  CHECK(rig.used() <= disk_limit);
}

}  // namespace varve::stream::suite
