# The sources of this folder, relative to src/raft.
set(consensus_sources
  consensus/cache_watch.cpp
  consensus/catch_up.cpp
  consensus/commit_notices.cpp
  consensus/entries.cpp
  consensus/fetch_server.cpp
  consensus/forward_server.cpp
  consensus/forwarder.cpp
  consensus/image_copy.cpp
  consensus/image_server.cpp
  consensus/key_watch.cpp
  consensus/leader_tracker.cpp
  consensus/log_scan.cpp
  consensus/loss_watch.cpp
  consensus/member_changes.cpp
  consensus/node_links.cpp
  consensus/note_finder.cpp
  consensus/proposal_queue.cpp
  consensus/quiescence.cpp
  consensus/reader_keeper.cpp
  consensus/reader_requests.cpp
  consensus/reader_table.cpp
  consensus/replica.cpp
  consensus/replica_messages.cpp
  consensus/replica_requests.cpp
  consensus/scrubber.cpp
  consensus/state_keeper.cpp
  consensus/state_store.cpp
  consensus/write_queue.cpp
  consensus/write_quorum.cpp)

set(libraft_sources api.cpp guarded_engine.cpp)
if(raft_SERIES STREQUAL "0.15")
  list(APPEND libraft_sources callback_engine.cpp callback_io.cpp)
else()
  list(APPEND libraft_sources step_engine.cpp step_messages.cpp)
endif()
list(TRANSFORM libraft_sources PREPEND consensus/libraft/)
# Only these see libraft's header, so the others compile to the same objects with either version.
set_source_files_properties(${libraft_sources} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(NOT raft_INCLUDE_DIR IN_LIST CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES)
  set_source_files_properties(${libraft_sources} PROPERTIES INCLUDE_DIRECTORIES "${raft_INCLUDE_DIR}")
endif()
list(APPEND consensus_sources ${libraft_sources})
