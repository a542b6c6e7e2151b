// How a node divides its memory and its file descriptors.
#include <fstream>

#include "stream/base/memory_limit.hpp"
#include "stream/base/memory_shares.hpp"
#include "stream/capacity_suite.hpp"
#include "support/temp_dir.hpp"

namespace varve::stream {
namespace {

std::optional<std::uint64_t> cgroup_limit_with(const std::map<std::string, std::string>& files) {
  const test::TempDir root;
  for (const auto& [name, text] : files) {
    std::filesystem::create_directories((root.path() / name).parent_path());
    std::ofstream(root.path() / name) << text << '\n';
  }
  return cgroup_memory_limit(root.path());
}

TEST_CASE("capacity: the lowest limit of a version 2 cgroup and its ancestors counts") {
  std::map<std::string, std::string> files{
      {"proc/self/mountinfo", "30 2 0:26 / /cg rw shared:4 - cgroup2 cgroup2 rw,nsdelegate"},
      {"proc/self/cgroup", "0::/pod/cri:main"},
      {"cg/pod/cri:main/memory.max", "max"},
      {"cg/other/memory.max", "1"}};
  CHECK_FALSE(cgroup_limit_with(files));
  files["cg/pod/memory.max"] = "5000";
  CHECK(cgroup_limit_with(files) == 5000u);
  files["cg/pod/cri:main/memory.high"] = "4000";
  CHECK(cgroup_limit_with(files) == 4000u);
  files["proc/self/cgroup"] = "0::/";  // in a cgroup namespace
  files["cg/memory.max"] = "6000";
  CHECK(cgroup_limit_with(files) == 6000u);
  files["proc/self/cgroup"] = "0::/../outside";
  CHECK_FALSE(cgroup_limit_with(files));
  files["proc/self/mountinfo"] = "\\ - cgroup2 ";
  CHECK_FALSE(cgroup_limit_with(files));
  CHECK_FALSE(cgroup_limit_with({}));
}

TEST_CASE("capacity: a container's version 1 cgroup is the root of its mount") {
  std::map<std::string, std::string> files{
      {"proc/self/mountinfo",
       "31 2 0:27 / /cg/unified rw - cgroup2 cgroup2 rw\n"
       "32 2 0:28 /box/a\\134x2db /cg/memory ro - cgroup cgroup rw,cpu,memory"},
      {"proc/self/cgroup", "5:pids:/\n4:cpu,memory:/box/a\\x2db\n0::/"},
      {"cg/memory/memory.limit_in_bytes", "9223372036854771712"}};
  CHECK_FALSE(cgroup_limit_with(files));
  files["cg/memory/memory.stat"] = "cache 1\nhierarchical_memory_limit 7000";
  CHECK(cgroup_limit_with(files) == 7000u);
  files["cg/memory/memory.limit_in_bytes"] = "3000";
  CHECK(cgroup_limit_with(files) == 3000u);
}

TEST_CASE("capacity: the memory sizes the budgets that are not set") {
  Rig rig([](BrokerOptions& options) {
    options.memory_bytes = 64u << 20;
    options.transactions.memory_bytes = 100u << 20;
  });
  const BrokerOptions& sized = rig.service().options();
  CHECK(sized.groups.memory_bytes == 8u << 20);
  CHECK(sized.transactions.producer_memory_bytes == 4u << 20);
  CHECK(sized.transactions.memory_bytes == 100u << 20);
  const auto server_budget = [&](std::size_t bytes, std::size_t message_bytes) {
    size_server_budget(bytes, sized, 128, message_bytes);
    return bytes;
  };
  CHECK(server_budget(0, 0) == 4u << 20);
  CHECK(server_budget(0, 16u << 20) == 16u << 20);
  CHECK(server_budget(1u << 30, 0) == 1u << 30);
  const auto refused = rig.broker->create_topic("t", {.partitions = 257});
  REQUIRE_FALSE(refused);
  CHECK(refused.error().message().find("broker.memory_bytes") != std::string::npos);
  CHECK(Rig().service().options().memory_bytes == default_memory_bytes());
}

TEST_CASE("capacity: a full node refuses partitions, and keeps its own under a lower limit") {
  Rig rig([](BrokerOptions& options) { options.node_partitions_max = 4; });
  suite::check_full_node(rig);
  CHECK(rig.service().counters().partition_refusals == 5);
  rig.options.node_partitions_max = 1;
  rig.restart();
  CHECK(rig.produce(batch_of({"b"}), {"t", 3}).status.ok());
  CHECK(code_of(rig.broker->create_topic("more")) == Errc::policy_violation);
}

TEST_CASE("capacity: no setting admits more partitions than the kernel can map") {
  std::uint64_t mappings = 0;
  std::ifstream("/proc/sys/vm/max_map_count") >> mappings;
  const test::TempDir directory;
  BrokerOptions options;
  options.node_partitions_max = 1'000'000;
  const Broker broker = Broker::open(directory.path(), options).value();
  CHECK(3 * broker.service()->counters().node_partitions_max < mappings);
}

TEST_CASE("capacity: partitions and connections never claim the same descriptors") {
  Rig rig([](BrokerOptions& options) { options.descriptors_max = 1024; });
  std::vector<std::shared_ptr<void>> connections;
  const auto connect_all = [&] {
    while (!rig.service().direct().has_excess_connections())
      connections.push_back(rig.service().direct().count_connection());
    connections.pop_back();
    return connections.size();
  };
  CHECK(connect_all() == 512);
  CHECK(code_of(rig.broker->create_topic("t", {.partitions = 97})) == Errc::policy_violation);
  rig.create("t", 96);
  connections.clear();
  rig.create("u", 96);
  CHECK(code_of(rig.broker->create_topic("v")) == Errc::policy_violation);
  CHECK(connect_all() == 128);
}

}  // namespace
}  // namespace varve::stream
