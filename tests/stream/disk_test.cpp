#include <fstream>

#include "stream/backup/backup_messages.hpp"
#include "stream/disk_suite.hpp"
#include "support/temp_dir.hpp"
#include "varve/faulty_storage.hpp"

namespace varve::stream {
namespace {

// A device of 64 MiB that another program uses too.
struct SharedDevice final : Volume {
  std::string describe() const override { return "shared"; }
  Result<std::shared_ptr<StorageBackend>> open(std::string_view folder, bool create) override {
    auto opened = inner->open(folder, create);
    if (!opened || !folder.starts_with("_backup")) return opened;
    if (delays_backups) {
      ++delayed;
      delays_backups.wait(true);
    }
    return has_links ? *opened : std::make_shared<FaultyStorage>(*opened);
  }
  Result<void> remove(std::string_view folder) override { return inner->remove(folder); }
  std::optional<std::uint64_t> used_bytes() const override { return inner->used_bytes(); }
  std::optional<std::filesystem::space_info> disk_space() const override {
    const std::uint64_t left =
        std::min(left_max.load(), 2 * suite::disk_limit - used_bytes().value());
    return std::filesystem::space_info{2 * suite::disk_limit, left, left};
  }

  std::shared_ptr<Volume> inner = make_memory_volume();
  std::atomic<std::uint64_t> left_max{UINT64_MAX};
  bool has_links = true;
  std::atomic<bool> delays_backups{false};  // opening the folder of their temporary files
  std::atomic<int> delayed{0};
};

struct LocalDisk final : suite::DiskRig {
  std::shared_ptr<EventNames> names = std::make_shared<EventNames>();
  std::optional<Broker> broker;

  explicit LocalDisk(const DiskLimits& limits,
                     std::shared_ptr<Volume> volume = make_memory_volume()) {
    volumes.push_back(std::move(volume));
    restart(limits);
  }
  void restart(const DiskLimits& limits) {
    broker.reset();
    broker.emplace(
        Broker::open(volumes[0], {.logger = names, .environment = clock, .disk = limits}).value());
  }
  Service& service() override { return *broker->service(); }
  std::vector<Service*> nodes() override { return {&service()}; }
  int events(const std::string& name) override { return names->count(name); }

  Errc back_up(BackupAction action, const std::string& name) {
    const TopicPartition id{name, 0};
    const BackupStep step{
        action,
        {id, service().catalog().topic(name)->id, 0, offset(ListOffset::latest, id).offset}};
    return ask(PartitionBackup{id, encode_backup(step)}).status.code;
  }
  // It has no bytes if there is none.
  Hold held(HoldKind kind) {
    const auto report =
        wait_for<DiskReport>([&](const auto& done) { service().direct().describe_disk(done); });
    const auto found = std::ranges::find(report.holds, kind, &Hold::kind);
    return found == report.holds.end() ? Hold() : *found;
  }
  auto findings(std::string_view check) {
    return std::ranges::count(service().direct().own_findings(), check, &Finding::check);
  }
};

TEST_CASE("disk: a full directory refuses records, but not commits", "[stream][disk]") {
  LocalDisk rig(suite::small_disk);
  suite::check_full_disk(rig);
}

TEST_CASE("disk: each remedy frees a full directory", "[stream][disk]") {
  LocalDisk rig(suite::small_disk);
  suite::check_disk_remedies(rig);
}

TEST_CASE("disk: a full directory takes records under a higher limit", "[stream][disk]") {
  LocalDisk rig(suite::small_disk);
  rig.create();
  rig.fill();
  CHECK(rig.offer(rig.quarter_mib).message.ends_with("raise the limit"));
  rig.restart({2 * suite::disk_limit});
  rig.write_mib(4);
}

TEST_CASE("disk: retention.bytes bounds the files", "[stream][disk]") {
  LocalDisk rig({});
  suite::check_retention_bounds_space(rig);
}

TEST_CASE("disk: the oldest records go first, and state stays", "[stream][disk]") {
  LocalDisk rig(suite::evicting_disk);
  suite::check_eviction(rig);
}

TEST_CASE("disk: deletion waits for a backup of the oldest records, up to a bound",
          "[stream][disk]") {
  LocalDisk rig(suite::evicting_disk);
  for (const char* topic : {"old", "t"}) rig.create(topic);
  rig.write_mib(1, "old");
  REQUIRE(rig.back_up(BackupAction::hold, "old") == Errc::none);
  rig.write_mib(20);
  CHECK(rig.offset(ListOffset::earliest, {"old", 0}).offset == 4);
  CHECK(rig.names->count("backup_yielded") == 1);
  CHECK(rig.back_up(BackupAction::prepare, "old") == backup_state_lost);
}

TEST_CASE("disk: a backup yields to retention before the disk is full", "[stream][disk]") {
  LocalDisk rig(suite::small_disk);
  rig.create("t", 1, {{"retention.bytes", "1000000"}});
  rig.write_mib(1);
  REQUIRE(rig.back_up(BackupAction::hold, "t") == Errc::none);
  rig.write_mib(6);
  CHECK(rig.offset(ListOffset::earliest).offset == 0);
  CHECK(rig.held(HoldKind::backup).bytes > 6'000'000);
  CHECK(rig.findings("backup-yielded") == 0);

  rig.write_mib(20);
  CHECK(rig.findings("backup-yielded") == 1);
  REQUIRE(rig.back_up(BackupAction::renew, "t") == Errc::none);
  CHECK(rig.held(HoldKind::backup).bytes == 0);
  REQUIRE(rig.back_up(BackupAction::release, "t") == Errc::none);
  CHECK(rig.findings("backup-yielded") == 0);
}

TEST_CASE("disk: a backup of a compacted topic yields before it has sealed a segment",
          "[stream][disk]") {
  const auto device = std::make_shared<SharedDevice>();
  LocalDisk rig({}, device);
  const bool deletes = GENERATE(true, false);
  rig.create("t", 1, {{"cleanup.policy", deletes ? "compact,delete" : "compact"}});
  rig.write_mib(1);
  REQUIRE(rig.back_up(BackupAction::hold, "t") == Errc::none);
  device->left_max = deletes ? 12u << 20 : 0;  // the reserve is 8 MiB
  CHECK(comes_true([&] { return rig.findings("backup-yielded") == 1; }));
  CHECK(rig.events("disk_full") == (deletes ? 0 : 1));
}

TEST_CASE("disk: a backup's copy is listed with the bytes that no partition shares",
          "[stream][disk]") {
  const auto device = std::make_shared<SharedDevice>();
  device->has_links = GENERATE(true, false);
  LocalDisk rig({}, device);
  rig.create("t", 1, {{"segment.bytes", "1048576"}});
  rig.write_mib(5);
  CHECK(rig.held(HoldKind::backup_copy).bytes == 0);
  REQUIRE(rig.back_up(BackupAction::prepare, "t") == Errc::none);
  const Hold hold = rig.held(HoldKind::backup_copy);
  CHECK(hold.owner.starts_with("backup "));
  CHECK(hold.topic == "t");
  CHECK(hold.age.has_value());
  CHECK(hold.bytes > (device->has_links ? 200'000 : 5'000'000));
  CHECK(hold.bytes < (device->has_links ? 1'500'000 : 6'000'000));

  REQUIRE(rig.ask(DeleteRecords{{"t", 0}, -1}).status.ok());
  CHECK(comes_true([&] { return rig.held(HoldKind::backup_copy).bytes > 5'000'000; }));
  REQUIRE(rig.back_up(BackupAction::release, "t") == Errc::none);
  CHECK(rig.held(HoldKind::backup_copy).bytes == 0);
}

TEST_CASE("disk: a backup waits if its copy would take the producers' space", "[stream][disk]") {
  const auto device = std::make_shared<SharedDevice>();
  device->has_links = GENERATE(true, false);
  LocalDisk rig({}, device);
  rig.create("t", 1, {{"segment.bytes", "1048576"}});
  rig.write_mib(22);
  CHECK(rig.back_up(BackupAction::prepare, "t") ==
        (device->has_links ? Errc::none : Errc::request_timed_out));
  CHECK(rig.held(HoldKind::backup_copy).bytes < 1'500'000);
}

TEST_CASE("disk: a backup that waits for space goes on when some is freed", "[stream][disk]") {
  const auto device = std::make_shared<SharedDevice>();
  device->has_links = false;
  LocalDisk rig({}, device);
  rig.create();
  rig.write_mib(5);
  device->left_max = 16u << 20;  // the reserve is 8 MiB
  rig.restart({});
  CHECK(rig.back_up(BackupAction::prepare, "t") == Errc::request_timed_out);
  device->left_max = UINT64_MAX;
  CHECK(comes_true([&] { return rig.back_up(BackupAction::prepare, "t") == Errc::none; }));
}

TEST_CASE("disk: callers share one listing of the holds, and syncs go on", "[stream][disk]") {
  constexpr int callers = 40;
  const auto device = std::make_shared<SharedDevice>();
  std::atomic<int> answered{0};
  LocalDisk rig({}, device);
  rig.create();
  rig.write_mib(1);
  REQUIRE(rig.back_up(BackupAction::prepare, "t") == Errc::none);
  // A failed check can end the test, so none comes before the workers are released.
  device->delays_backups = true;
  bool has_begun = true;
  for (int i = 0; i < callers; ++i) {
    rig.service().direct().describe_disk([&](const DiskReport&) { ++answered; });
    has_begun = has_begun && comes_true([&] { return device->delayed > 0; });
  }
  std::atomic<bool> is_synced{false};
  rig.service().direct().produce(make_produce_request({"t", 0}, rig.quarter_mib, Ack::disk),
                                 [&](const ProduceResult&) { is_synced = true; });
  const bool has_synced_meanwhile = comes_true([&] { return is_synced.load(); });
  const int listings = device->delayed;
  device->delays_backups = false;
  device->delays_backups.notify_all();
  REQUIRE(comes_true([&] { return answered == callers && is_synced; }));
  CHECK(has_begun);
  CHECK(has_synced_meanwhile);
  CHECK(listings == 1);
}

TEST_CASE("disk: an open transaction is listed, and never yields", "[stream][disk]") {
  LocalDisk rig(suite::evicting_disk);
  rig.create();
  TransactionalClient client(rig, "id");
  client.write("open");
  rig.clock->advance(5s);
  rig.write_until_held_by(HoldKind::transaction);
  // Another topic takes the rest, and keeps it.
  rig.create("state", 1, {{"cleanup.policy", "compact"}});
  std::string refusal;
  REQUIRE(comes_true([&] {
    refusal = rig.offer(rig.quarter_mib, {"state", 0}).message;
    return refusal.find("a hold of the kind transaction") != std::string::npos;
  }));
  const Hold hold = rig.held(HoldKind::transaction);
  CHECK(hold.topic == "t");
  CHECK(hold.owner.starts_with("producer "));
  CHECK(hold.bytes == rig.held(HoldKind::retention).bytes);
  CHECK(hold.age == Millis(5000));
  CHECK(comes_true([&] { return rig.findings("disk-held") == 1; }));
  CHECK(refusal.find(hold.owner) == std::string::npos);
  CHECK(rig.offset(ListOffset::earliest).offset == 0);
  REQUIRE(client.end(true) == Errc::none);
  CHECK(comes_true([&] { return rig.findings("disk-held") == 0; }));
}

TEST_CASE("disk: a deletion under a backup's hold is durable, and frees space later",
          "[stream][disk]") {
  LocalDisk rig({});
  rig.create("t", 1, {{"segment.bytes", "1048576"}});
  rig.write_mib(4);
  REQUIRE(rig.back_up(BackupAction::hold, "t") == Errc::none);
  CHECK(rig.ask(DeleteRecords{{"t", 0}, 15}).offset == 15);
  CHECK(rig.fetch(0).status.code == Errc::offset_out_of_range);
  CHECK(rig.held(HoldKind::retention).bytes > 4'000'000);
  SECTION("the backup ends") { REQUIRE(rig.back_up(BackupAction::release, "t") == Errc::none); }
  SECTION("the broker restarts") {
    const Uuid id = rig.service().catalog().topic("t")->id;
    rig.broker.reset();
    const auto folder = rig.volumes[0]->open(Partition::folder_name({"t", 0}, id), false).value();
    // Release 0.3 knows only the log's own start.
    CHECK(Log::open(folder, {.access = Access::read_only}).value().start_offset() == Offset{15});
    rig.restart({});
  }
  CHECK(rig.offset(ListOffset::earliest).offset == 15);
  CHECK(rig.held(HoldKind::retention).bytes < 2'000'000);
}

TEST_CASE("disk: a backup's temporary files do not count", "[stream][disk]") {
  const test::TempDir directory;
  const bool in_memory = GENERATE(true, false);
  LocalDisk rig(suite::small_disk,
                in_memory ? make_memory_volume() : open_file_volume(directory.path()).value());
  const std::string topic = "_backup.0";
  rig.create(topic);
  rig.write_mib(6, topic);
  const std::uint64_t before = rig.used();
  CHECK(before > 6'000'000);
  REQUIRE(rig.back_up(BackupAction::prepare, topic) == Errc::none);
  CHECK(rig.used() < before + 3'000'000);
}

TEST_CASE("disk: the folder of snapshots stays open until it is replaced", "[stream][disk]") {
  const test::TempDir directory;
  const std::filesystem::path path = directory.path() / "_producers";
  const auto volume = open_file_volume(directory.path()).value();
  const auto open = [&] { return volume->open("_producers", false); };
  std::filesystem::create_directory(path);
  CHECK(open().value() == open().value());
  std::filesystem::remove(path);
  CHECK_FALSE(open());
  std::filesystem::create_directory(path);
  REQUIRE(open().value()->open("file", OpenMode::create));
  CHECK(std::filesystem::exists(path / "file"));
}

TEST_CASE("disk: only the broker's files count, and each of them once", "[stream][disk]") {
  namespace fs = std::filesystem;
  const test::TempDir directory;
  const fs::path& root = directory.path();
  const auto volume = open_file_volume(root).value();
  const std::string partition = ".t-0." + std::string(22, 'A');
  const std::string segment = "/00000000000000000000.log";
  const auto used_mib = [&] { return volume->used_bytes().value() >> 20; };
  const auto write_mib = [&](const std::string& name) {
    fs::create_directories((root / name).parent_path());
    std::ofstream(root / name) << std::string(1u << 20, 'x');
  };
  write_mib(partition + segment);
  const Strings foreign{"core",
                        ".snapshots/1/" + partition + segment,
                        "_mine" + segment,
                        "_producers/notes",
                        partition + ".bak" + segment,
                        partition + segment + ".gz",
                        partition + "/.snap" + segment};
  std::ranges::for_each(foreign, write_mib);
  CHECK(used_mib() == 1);

  fs::copy(root / partition, root / "_retired.1.t",
           fs::copy_options::recursive | fs::copy_options::create_hard_links);
  CHECK(used_mib() == 1);
  fs::remove_all(root / partition);
  CHECK(used_mib() == 1);

  const Strings own{"_kept.1.t" + segment, "_journal/spare.log", "_reserve/space",
                    "_times/" + partition, partition + ".new.empty" + segment};
  std::ranges::for_each(own, write_mib);
  CHECK(used_mib() == 6);
}

TEST_CASE("disk: another program that fills the volume costs no records", "[stream][disk]") {
  const auto device = std::make_shared<SharedDevice>();
  LocalDisk rig(suite::evicting_disk, device);
  rig.create();
  rig.write_mib(2);
  const auto reserve = device->open("_reserve", false).value();
  const auto reserved_mib = [&] { return reserve->stat("space").value().size >> 20; };
  REQUIRE(reserved_mib() == 2);
  device->left_max = 0;
  REQUIRE(comes_true([&] { return reserved_mib() == 1; }));
  CHECK(rig.offer(rig.quarter_mib).message.find("disk.reserve_bytes") != std::string::npos);
  device->left_max = UINT64_MAX;
  rig.write_mib(1);
  CHECK(rig.read().size() == 12);
  CHECK(comes_true([&] { return reserved_mib() == 2; }));
}

TEST_CASE("disk: a full volume takes records when space is added", "[stream][disk]") {
  const auto device = std::make_shared<SharedDevice>();
  LocalDisk rig({}, device);
  rig.create();
  device->left_max = 0;
  CHECK(comes_true([&] { return rig.offer(batch_of({"a"})).message.ends_with("add space"); }));
  device->left_max = UINT64_MAX;
  rig.write_mib(1);
}

TEST_CASE("disk: a directory above a new limit keeps its producers' order", "[stream][disk]") {
  const test::TempDir directory;
  LocalDisk rig({}, open_file_volume(directory.path()).value());
  rig.create();
  TransactionalClient client(rig, "id");
  client.write("open");
  const Buffer stored = batch_of({"a"}, {{}, rig.init(), 0});
  REQUIRE(rig.produce(stored).base_offset == 1);
  rig.write_mib(24);

  rig.restart(suite::small_disk);
  CHECK(client.end(true) == Errc::none);
  CHECK(rig.produce(stored).base_offset == 1);
  const ProducerId late = rig.init();
  CHECK(rig.produce(batch_of({"b"}, {{}, late, 0})).status.code == Errc::storage_error);
  REQUIRE(rig.ask(DeleteRecords{{"t", 0}, -1}).status.ok());
  rig.write_mib(1);
  CHECK(rig.produce(batch_of({"c"}, {{}, late, 1})).status.code ==
        Errc::out_of_order_sequence_number);
  CHECK(rig.produce(batch_of({"b"}, {{}, late, 0})).status.ok());
}

TEST_CASE("disk: a batch above the size of a new segment survives a power cut", "[stream][disk]") {
  Rig rig([](BrokerOptions& options) {
    options.topic_defaults = {{"max.message.bytes", "3000000"}};
  });
  rig.create();
  const Strings values{std::string(1'100'000, 'a'), std::string(1'500'000, 'b'), "c"};
  REQUIRE(rig.produce(batch_of({values[0]})).status.ok());
  REQUIRE(suite::alter(rig, {{"retention.bytes", ConfigOp::set, "4000000"}}) == Errc::none);
  REQUIRE(rig.produce(batch_of({values[1]})).status.ok());
  REQUIRE(rig.produce(batch_of({values[2]})).status.ok());
  rig.cut_power();
  CHECK((rig.read() == values));
}

TEST_CASE("disk: limits that cannot work are refused", "[stream][disk]") {
  const auto is_refused = [](const std::shared_ptr<Volume>& volume, const DiskLimits& limits) {
    const auto opened = Broker::open(volume, {.disk = limits});
    return !opened && opened.error() == varve::Errc::invalid_argument;
  };
  for (const DiskLimits& limits :
       {DiskLimits{1u << 20}, DiskLimits{0, WhenFull::delete_oldest},
        DiskLimits{.reserve_bytes = 1},
        DiskLimits{suite::disk_limit, WhenFull::refuse, suite::disk_limit}})
    CHECK(is_refused(make_memory_volume(), limits));
  CHECK(is_refused(std::make_shared<FaultyVolume>(), suite::small_disk));
}

}  // namespace
}  // namespace varve::stream
