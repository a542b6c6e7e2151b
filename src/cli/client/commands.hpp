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
void add_group_delete_command(Command& group);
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

}  // namespace varve::cli
