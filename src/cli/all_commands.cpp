// The program with every command of this build.
#include <vector>

#include "client/commands.hpp"
#include "commands.hpp"
#include "manual.hpp"
#include "program.hpp"

namespace varve::cli {
namespace {

#ifndef VARVE_CLI_TIER
void add_unavailable_archive(Command& varve) {
  varve.add_unavailable_command("archive", "Keep a log's history in an object store",
                                "-DVARVE_WITH_TIER=ON");
}
#endif

#ifndef VARVE_CLI_CLIENT
void add_unavailable_broker_clients(Command& varve) {
  for (const char* name : {"produce", "consume", "search", "topic", "group", "queue", "acl", "user",
                           "quota", "transaction", "health", "disk", "profile"})
    varve.add_unavailable_command(
        name, "Client of a broker",
        "-DVARVE_WITH_COMPRESS=ON -DVARVE_WITH_STREAM=ON -DVARVE_WITH_AUTH=ON "
        "-DVARVE_WITH_KAFKA=ON");
}
#endif

#ifndef VARVE_CLI_CLUSTER
void add_unavailable_cluster_clients(Command& varve) {
  for (const char* name : {"node", "partition"})
    varve.add_unavailable_command(name, "Client of a cluster",
                                  "-DVARVE_WITH_KAFKA=ON -DVARVE_WITH_CLUSTER=ON");
}
#endif

// The help lists them in this order, after log_commands().
constexpr CommandEntry further_commands[] = {
#ifdef VARVE_CLI_TIER
    {"archive", add_archive_commands},
#else
    {"", add_unavailable_archive},
#endif
    {"bench", add_bench_command},      {"serve", add_serve_command},
#ifdef VARVE_CLI_CLIENT
    {"produce", add_produce_command},  {"consume", add_consume_command},
    {"search", add_search_command},    {"topic", add_topic_commands},
    {"group", add_group_commands},     {"queue", add_queue_commands},
    {"acl", add_acl_commands},         {"user", add_user_commands},
    {"quota", add_quota_commands},     {"transaction", add_transaction_commands},
    {"health", add_health_command},    {"disk", add_disk_command},
    {"profile", add_profile_commands},
#else
    {"", add_unavailable_broker_clients},
#endif
#ifdef VARVE_CLI_CLUSTER
    {"node", add_node_commands},       {"partition", add_partition_commands},
#else
    {"", add_unavailable_cluster_clients},
#endif
#ifdef VARVE_CLI_RAFT
    {"cluster", add_cluster_commands},
#endif
    {"", add_manual_commands},  // they describe all others
};

}  // namespace

int varve_run_command(int argc, char** argv) {
  std::vector<CommandEntry> entries = log_commands();
  for (const CommandEntry& entry : further_commands) entries.push_back(entry);
  if (const CommandEntry* const named = named_entry(entries, argc, argv)) entries = {*named};
  return static_cast<int>(run_entries(entries, argc, argv));
}

}  // namespace varve::cli
