# Replicated logs in processes of their own.
add_executable(varve_process_node node.cpp)
target_link_libraries(varve_process_node PRIVATE varve::raft)
set_target_properties(varve_process_node PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_process_node)

set(name "processes: clients see one log, whatever happens to its nodes")
add_test(NAME "${name}" COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/main.py"
                                $<TARGET_FILE:varve_process_node> --seed 1 2 3 --seconds 3)
set_tests_properties("${name}" PROPERTIES LABELS processes PROCESSORS 2)

add_test(NAME "processes: what clients must not see is found"
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/test_history.py")
set_tests_properties("processes: what clients must not see is found" PROPERTIES LABELS processes)

set(name "processes: who was cut off for long is back soon")
add_test(NAME "${name}" COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/test_partition.py"
                                $<TARGET_FILE:varve_process_node>)
set_tests_properties("${name}" PROPERTIES LABELS processes SKIP_RETURN_CODE 77)

if(TARGET example_replicated_log)
  set(name "processes: another node takes over when the leader is closed")
  add_test(NAME "${name}" COMMAND example_replicated_log "${CMAKE_CURRENT_BINARY_DIR}/replicated_log")
  set_tests_properties("${name}" PROPERTIES LABELS processes PROCESSORS 2)

  set(name "processes: a service loses nothing when its leader is killed")
  add_test(NAME "${name}" COMMAND "${PROJECT_SOURCE_DIR}/scripts/replicated_service.sh"
                                  "${PROJECT_BINARY_DIR}")
  set_tests_properties("${name}" PROPERTIES LABELS processes PROCESSORS 2)
endif()

add_executable(varve_guide_counters counters.cpp)
target_link_libraries(varve_guide_counters PRIVATE varve::raft)
set_target_properties(varve_guide_counters PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_guide_counters)
include(../docs/excerpt.cmake)
varve_doc_excerpt(varve_guide_counters library/state-machine.md "A state machine" counters.inc)
set(name "processes: the state machine of the guide survives kills")
add_test(NAME "${name}" COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/test_state_machine.py"
                                $<TARGET_FILE:varve_guide_counters>)
set_tests_properties("${name}" PROPERTIES LABELS processes)
