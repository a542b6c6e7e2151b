# The commands that connect to a broker: topic, group, produce, consume, acl, user, node and
# partition.
if(NOT VARVE_WITH_KAFKA)
  return()
endif()

find_package(OpenSSL 3 REQUIRED)
find_package(RdKafka REQUIRED)
find_package(re2 MODULE REQUIRED)

add_library(
  varve_cli_client OBJECT
  acl.cpp
  admin_client.cpp
  batch_sender.cpp
  broker_status.cpp
  client.cpp
  connection.cpp
  connection_flags.cpp
  consume.cpp
  consume_command.cpp
  damage.cpp
  diagnosis.cpp
  export_order.cpp
  findings.cpp
  disk.cpp
  group.cpp
  group_delete.cpp
  health.cpp
  held_back.cpp
  job_process.cpp
  leaders.cpp
  loss_watch.cpp
  offset_queries.cpp
  positions.cpp
  produce.cpp
  profile.cpp
  profile_file.cpp
  queue.cpp
  queue_client.cpp
  queue_work.cpp
  quota.cpp
  record_format.cpp
  record_printer.cpp
  remote_backup.cpp
  report.cpp
  scram.cpp
  search.cpp
  topic.cpp
  topic_configs.cpp
  topic_plan.cpp
  topic_selection.cpp
  topic_trim.cpp
  topic_watch.cpp
  transaction.cpp
  user.cpp
  wire_client.cpp)
varve_cli_set_up(varve_cli_client)
target_link_libraries(varve_cli_client PRIVATE varve::kafka OpenSSL::SSL RdKafka::rdkafka re2::re2)
target_compile_definitions(varve_cli_client PRIVATE VARVE_CLI_CLIENT)
if(TARGET varve_cluster)
  target_sources(varve_cli_client PRIVATE admin_request.cpp node.cpp partition.cpp)
  target_link_libraries(varve_cli_client PRIVATE varve::cluster)
endif()
varve_cli_use_modules(cluster)

target_link_libraries(varve_cli_parts PRIVATE varve_cli_client)
target_compile_definitions(varve_cli_parts PUBLIC VARVE_CLI_CLIENT)
