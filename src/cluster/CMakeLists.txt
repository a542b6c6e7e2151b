# varve::cluster: brokers that replicate their topics to each other.

if(NOT TARGET varve_stream OR NOT TARGET varve_raft)
  message(FATAL_ERROR "VARVE_WITH_CLUSTER needs VARVE_WITH_STREAM=ON and VARVE_WITH_RAFT=ON")
endif()
if(NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()

set(sources
    controller/placement.cpp
    routing/append_lanes.cpp
    routing/calls.cpp
    routing/peers.cpp
    routing/request_server.cpp
    routing/routed_fetch.cpp
    routing/router.cpp
    routing/routing_service.cpp)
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
