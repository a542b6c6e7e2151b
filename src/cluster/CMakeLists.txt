# varve::cluster: brokers that replicate their topics to each other.

if(NOT TARGET varve_stream OR NOT TARGET varve_raft)
  message(FATAL_ERROR "VARVE_WITH_CLUSTER needs VARVE_WITH_STREAM=ON and VARVE_WITH_RAFT=ON")
endif()
if(NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()

set(sources
    admin/admin.cpp
    admin/import.cpp
    admin/init.cpp
    admin/readdress.cpp
    admin/recover.cpp
    metadata/backup_metadata.cpp
    metadata/change_rules.cpp
    metadata/metadata.cpp
    node/agent.cpp
    node/agent_messages.cpp
    node/base/local_state.cpp
    node/base/metadata_replica.cpp
    node/base/relay.cpp
    node/base/transport.cpp
    node/broker.cpp
    node/cluster_catalog.cpp
    node/cluster_node.cpp
    node/controller/command_audit.cpp
    node/controller/commands.cpp
    node/controller/controller.cpp
    node/controller/healer.cpp
    node/controller/level_survey.cpp
    node/controller/quorum_change.cpp
    node/controller/recovery.cpp
    node/gossip/descriptions.cpp
    node/gossip/detours.cpp
    node/gossip/gossip.cpp
    node/gossip/views.cpp
    node/health/clock_watch.cpp
    node/health/disk_watch.cpp
    node/health/examiner.cpp
    node/health/health_watch.cpp
    node/repair/collector.cpp
    node/repair/damage_list.cpp
    node/repair/inquiry.cpp
    node/repair/kept_copies.cpp
    node/repair/overwritten_records.cpp
    node/repair/replica_files.cpp
    node/replicas/move_throttle.cpp
    node/replicas/next_step.cpp
    node/replicas/rebuilds.cpp
    node/replicas/replicas.cpp
    node/replicas/settings_exchange.cpp
    node/replicas/steward.cpp
    node/replicas/voter_check.cpp
    node/restore/restore_leader.cpp
    node/restore/restored_files.cpp
    node/start/admission.cpp
    node/start/release_check.cpp
    node/start/start_gate.cpp
    node/start/startup.cpp
    planning/deletion_settings.cpp
    planning/disposal.cpp
    planning/placement.cpp
    planning/planner.cpp
    planning/planner_healing.cpp
    planning/planner_moves.cpp
    planning/planner_topics.cpp
    planning/replica_limits.cpp
    planning/stop_check.cpp
    protocol/messages.cpp
    protocol/relayed.cpp
    restore/cuts.cpp
    restore/restore_plan.cpp
    routing/append_lanes.cpp
    routing/calls.cpp
    routing/peers.cpp
    routing/request_server.cpp
    routing/routed_fetch.cpp
    routing/router.cpp
    routing/routing_service.cpp
    routing/ticket_book.cpp)
file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/cluster/*.hpp")

varve_add_component(
  cluster
  TARGET varve_cluster
  DESCRIPTION "Brokers that replicate their topics to each other"
  SOURCES ${sources}
  HEADERS ${headers}
  REQUIRES stream raft)
target_link_libraries(
  varve_cluster
  PUBLIC varve::stream varve::raft
  PRIVATE fmt::fmt)
