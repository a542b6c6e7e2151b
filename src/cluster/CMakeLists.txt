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
    admin/readdress.cpp
    admin/recover.cpp
    metadata/backup_metadata.cpp
    metadata/change_rules.cpp
    metadata/metadata.cpp
    node/admission.cpp
    node/agent.cpp
    node/agent_messages.cpp
    node/broker.cpp
    node/clock_watch.cpp
    node/cluster_catalog.cpp
    node/collector.cpp
    node/command_audit.cpp
    node/commands.cpp
    node/controller.cpp
    node/damage_list.cpp
    node/descriptions.cpp
    node/detours.cpp
    node/cluster_node.cpp
    node/disk_watch.cpp
    node/gossip.cpp
    node/healer.cpp
    node/health/examiner.cpp
    node/health_watch.cpp
    node/inquiry.cpp
    node/kept_copies.cpp
    node/level_survey.cpp
    node/local_state.cpp
    node/metadata_replica.cpp
    node/move_throttle.cpp
    node/next_step.cpp
    node/overwritten_records.cpp
    node/rebuilds.cpp
    node/recovery.cpp
    node/relay.cpp
    node/replica_files.cpp
    node/replicas.cpp
    node/restore_guard.cpp
    node/restore_leader.cpp
    node/restore_survey.cpp
    node/restored_files.cpp
    node/start_gate.cpp
    node/startup.cpp
    node/steward.cpp
    node/transport.cpp
    node/views.cpp
    node/voter_check.cpp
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
    routing/marker_check.cpp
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
