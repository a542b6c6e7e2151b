# A program of its own, so that it can run for hours, with any seed.
add_executable(varve_crash main.cpp)
target_link_libraries(varve_crash PRIVATE varve::core)
target_include_directories(varve_crash PRIVATE "${PROJECT_SOURCE_DIR}/tests")
set_target_properties(varve_crash PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_crash)

varve_add_sweep("crash: every state recovers to what was acknowledged" crash varve_crash
                BRIEF --states 450 FULL --states ${VARVE_TEST_CRASH_STATES})

set(test "crash: every state of 100000 recovers to what was acknowledged")
add_test(NAME "${test}" COMMAND varve_crash --states 100000)
set_tests_properties("${test}" PROPERTIES LABELS "crash;long")

# The few lives of the quick test may all be without a journal.
set(test "crash: a log and its journal recover to what was acknowledged")
add_test(NAME "${test}" COMMAND varve_crash --seed 20 --lives 1)
set_tests_properties("${test}" PROPERTIES LABELS crash)

set(test "crash: a journaled log that prepares pages on demand recovers")
add_test(NAME "${test}" COMMAND varve_crash --seed 10 --lives 1)
set_tests_properties("${test}" PROPERTIES LABELS crash)

set(test "crash: several logs on one journal recover to what was acknowledged")
add_test(NAME "${test}" COMMAND varve_crash --seed 1 --lives 1)
set_tests_properties("${test}" PROPERTIES LABELS crash)

set(test "crash: a journal whose creation was killed survives a power loss in its first round")
add_test(NAME "${test}" COMMAND varve_crash --seed 1799143483120 --lives 1)
set_tests_properties("${test}" PROPERTIES LABELS crash)

set(test "crash: a log that rolls into a spare with zeros recovers")
add_test(NAME "${test}" COMMAND varve_crash --seed 9 --lives 1)
set_tests_properties("${test}" PROPERTIES LABELS crash ENVIRONMENT VARVE_TEST_BRIEF=1
                     PASS_REGULAR_EXPRESSION " 0 violations.*\n[1-9][0-9]* early rolls")
