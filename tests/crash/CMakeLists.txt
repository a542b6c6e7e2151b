# A program of its own, so that it can run for hours, with any seed.
add_executable(varve_crash main.cpp)
target_link_libraries(varve_crash PRIVATE varve::core)
target_include_directories(varve_crash PRIVATE "${PROJECT_SOURCE_DIR}/tests")
set_target_properties(varve_crash PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_crash)

function(varve_crash_test states labels)
  set(test "crash: every state of ${states} recovers to what was acknowledged")
  add_test(NAME "${test}" COMMAND varve_crash --states ${states})
  set_tests_properties("${test}" PROPERTIES LABELS "${labels}")
endfunction()

varve_crash_test(${VARVE_TEST_CRASH_STATES} crash)
varve_crash_test(100000 "crash;long")

# The few lives of the quick test may all be without a journal.
set(test "crash: a log and its journal recover to what was acknowledged")
add_test(NAME "${test}" COMMAND varve_crash --seed 20 --lives 1)
set_tests_properties("${test}" PROPERTIES LABELS crash)

set(test "crash: a journaled log that prepares pages on demand recovers")
add_test(NAME "${test}" COMMAND varve_crash --seed 10 --lives 1)
set_tests_properties("${test}" PROPERTIES LABELS crash)
