// The commands that connect to a broker.
#pragma once

#include "../command_line.hpp"

namespace varve::cli {

void add_produce_command(Command& varve);
void add_consume_command(Command& varve);
void add_search_command(Command& varve);
void add_topic_commands(Command& varve);
void add_topic_trim_command(Command& topic);
void add_group_commands(Command& varve);
void add_queue_commands(Command& varve);
void add_queue_work_command(Command& queue);
void add_acl_commands(Command& varve);
void add_user_commands(Command& varve);
void add_quota_commands(Command& varve);
void add_transaction_commands(Command& varve);
void add_health_command(Command& varve);
void add_disk_command(Command& varve);
void add_profile_commands(Command& varve);
void add_node_commands(Command& varve);
void add_partition_commands(Command& varve);

inline void add_client_commands(Command& varve) {
#ifdef VARVE_CLI_CLIENT
  add_produce_command(varve);
  add_consume_command(varve);
  add_search_command(varve);
  add_topic_commands(varve);
  add_group_commands(varve);
  add_queue_commands(varve);
  add_acl_commands(varve);
  add_user_commands(varve);
  add_quota_commands(varve);
  add_transaction_commands(varve);
  add_health_command(varve);
  add_disk_command(varve);
  add_profile_commands(varve);
#else
  for (const char* name : {"produce", "consume", "search", "topic", "group", "queue", "acl", "user",
                           "quota", "transaction", "health", "disk", "profile"})
    varve.add_unavailable_command(
        name, "Client of a broker",
        "-DVARVE_WITH_COMPRESS=ON -DVARVE_WITH_STREAM=ON -DVARVE_WITH_AUTH=ON "
        "-DVARVE_WITH_KAFKA=ON");
#endif
#ifdef VARVE_CLI_CLUSTER
  add_node_commands(varve);
  add_partition_commands(varve);
#else
  for (const char* name : {"node", "partition"})
    varve.add_unavailable_command(name, "Client of a cluster",
                                  "-DVARVE_WITH_KAFKA=ON -DVARVE_WITH_CLUSTER=ON");
#endif
}

}  // namespace varve::cli
