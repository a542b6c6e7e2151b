// The handlers of the routes. Each responds, at once or in a later step, or throws a Failure.
#pragma once

#include "http/exchange.hpp"

namespace varve::inline v0::http {

// status.cpp
void get_console(Exchange& exchange);
void get_console_file(Exchange& exchange);
void get_openapi(Exchange& exchange);
void get_health(Exchange& exchange);
void list_findings(Exchange& exchange);
void get_readiness(Exchange& exchange);
void get_metrics(Exchange& exchange);
void get_broker(Exchange& exchange);

// users.cpp
void list_users(Exchange& exchange);
void create_user(Exchange& exchange);
void set_password(Exchange& exchange);
void delete_user(Exchange& exchange);

// acls.cpp
void list_acls(Exchange& exchange);
void create_acls(Exchange& exchange);
void delete_acls(Exchange& exchange);

// session.cpp
void get_session(Exchange& exchange);
void create_session(Exchange& exchange);
void delete_session(Exchange& exchange);

// cluster.cpp
void get_cluster(Exchange& exchange);
void list_unsettled_partitions(Exchange& exchange);
void decommission_node(Exchange& exchange);
void remove_node(Exchange& exchange);
void reassign_partition(Exchange& exchange);
void rebalance_cluster(Exchange& exchange);

// topics.cpp
void list_topics(Exchange& exchange);
void create_topic(Exchange& exchange);
void get_topic(Exchange& exchange);
void delete_topic(Exchange& exchange);

// topic_changes.cpp
void preview_topic_config(Exchange& exchange);
void alter_topic_config(Exchange& exchange);
void add_partitions(Exchange& exchange);

// group_reset.cpp
void preview_group_reset(Exchange& exchange);
void reset_group(Exchange& exchange);

// queues.cpp
void list_queues(Exchange& exchange);
void create_queue(Exchange& exchange);
void get_queue(Exchange& exchange);
void delete_queue(Exchange& exchange);
void alter_queue(Exchange& exchange);
void resend_dead_letters(Exchange& exchange);

// records.cpp
void produce_records(Exchange& exchange);
void read_records(Exchange& exchange);
void tail_partition(Exchange& exchange);
void tail_topic(Exchange& exchange);

// search.cpp
void search_records(Exchange& exchange);

// groups.cpp
void list_groups(Exchange& exchange);
void list_topic_groups(Exchange& exchange);
void get_group(Exchange& exchange);
void delete_group(Exchange& exchange);
void get_offsets(Exchange& exchange);
void commit_offsets(Exchange& exchange);

// disk.cpp
void get_disk(Exchange& exchange);

// transactions.cpp
void list_transactions(Exchange& exchange);
void abort_transaction(Exchange& exchange);

}  // namespace varve::inline v0::http
