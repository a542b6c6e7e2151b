# varve::raft: logs that are replicated by Raft.

include(VarveLibraft)
# For the tests.
set(raft_SERIES "${raft_SERIES}" PARENT_SCOPE)
set(raft_INCLUDE_DIR "${raft_INCLUDE_DIR}" PARENT_SCOPE)

set(sources
  node/caller.cpp
  node/cluster.cpp
  node/group.cpp
  node/group_members.cpp
  node/group_origin.cpp
  node/group_submit.cpp
  node/group_throttle.cpp
  node/import.cpp
  node/job_pool.cpp
  node/mesh.cpp
  node/node.cpp
  node/node_control.cpp
  node/peer_connection.cpp
  node/peer_dialer.cpp
  node/recover.cpp
  node/replica_events.cpp
  node/shared.cpp
  protocol/messages.cpp)
include(consensus/sources.cmake)
file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/raft/*.hpp")

varve_add_component(
  raft
  TARGET varve_raft
  DESCRIPTION "Logs of varve's that are replicated by Raft"
  SOURCES ${consensus_sources} ${sources} ${libraft_objects}
  HEADERS ${headers}
  REQUIRES core
  ${libraft_dependencies}
  FIND_STATIC_DEPENDENCIES "OpenSSL 3"
  PKG_CONFIG_STATIC_REQUIRES "libssl" "libcrypto")
target_link_libraries(varve_raft PUBLIC varve::core)
if(libraft_target)
  target_link_libraries(varve_raft PRIVATE $<LINK_ONLY:${libraft_target}>)
endif()
varve_use_net(varve_raft)
# Headers only, which our sources alone include.
target_include_directories(
  varve_raft SYSTEM PRIVATE $<TARGET_PROPERTY:xxHash::xxhash,INTERFACE_INCLUDE_DIRECTORIES>)
