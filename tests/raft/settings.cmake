# One test replaces libraft's allocator.
if(NOT raft_INCLUDE_DIR IN_LIST CMAKE_CXX_IMPLICIT_INCLUDE_DIRECTORIES)
  set_source_files_properties(raft/out_of_memory_test.cpp PROPERTIES INCLUDE_DIRECTORIES "${raft_INCLUDE_DIR}")
endif()

if(NOT VARVE_LIBRAFT STREQUAL "system")
  return()
endif()

set(find_test "raft: configuring refuses unsupported versions of libraft")
add_test(NAME "${find_test}"
         COMMAND ${CMAKE_COMMAND} -D "modules=${PROJECT_SOURCE_DIR}/cmake" -D "generator=${CMAKE_GENERATOR}"
                 -D "scratch=${CMAKE_CURRENT_BINARY_DIR}/find_libraft" -D "include=${raft_INCLUDE_DIR}"
                 -D "library=${raft_LIBRARY}" -D "series=${raft_SERIES}"
                 -P "${folder}/find_libraft_test.cmake")
set_tests_properties("${find_test}" PROPERTIES LABELS raft)
