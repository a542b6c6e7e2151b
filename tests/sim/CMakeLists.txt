# Groups of replicas in one thread, over a simulated disk, network and clocks. A program of its own, so that it can run for
# hours, with any seed.
add_executable(varve_sim main.cpp appends.cpp checkpoints.cpp compaction.cpp invariants.cpp losses.cpp
                         forwarding.cpp node.cpp queue.cpp readers.cpp restarts.cpp sleep.cpp state_machine.cpp troubles.cpp world.cpp)
target_link_libraries(varve_sim PRIVATE varve::raft)
target_include_directories(varve_sim PRIVATE "${PROJECT_SOURCE_DIR}/tests" "${PROJECT_SOURCE_DIR}/src")
set_target_properties(varve_sim PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_sim)

function(varve_sim_test name labels)
  add_test(NAME "sim: ${name}" COMMAND varve_sim ${ARGN})
  set_tests_properties("sim: ${name}" PROPERTIES LABELS "${labels}")
endfunction()

# These seeds reach their situation only without the aimed crashes.
function(varve_sim_story name seed)
  varve_sim_test("${name}" sim --seed ${seed} --single-crashes)
endfunction()

varve_add_sweep("sim: replicas lose nothing that they acknowledged" sim varve_sim
                BRIEF --seed 1 --seeds 8 FULL --seed 1 --seeds ${VARVE_TEST_SIM_SEEDS})
varve_sim_story("a reader that is stuck at damage does not delay its repair" 5005113)
varve_sim_story("a replica whose last frame is cut fetches it again" 6001314)
varve_sim_story("a cut in a last frame before the restart point is repaired" 8003506)
varve_sim_story("a cut in a last frame is repaired after a compaction" 2701025106)
varve_sim_story("a damaged former leader loses its last entries before it asks for an image" 8007825)
varve_sim_story("a third voter is not committed when a disk is to be lost" 9000143)
varve_sim_story("appends continue after a slow repair by image" 2612295311)
varve_sim_test("an idle group sleeps, wakes and fails over" sim --seed 2 --seeds 4)
set_tests_properties("sim: an idle group sleeps, wakes and fails over" PROPERTIES
                     FAIL_REGULAR_EXPRESSION " 0 (sleeps|wakes|idle fail-overs)")
varve_sim_test("forwarded appends happen at most once" sim --seed 1 --seeds 6 --forward)
set_tests_properties("sim: forwarded appends happen at most once" PROPERTIES
                     FAIL_REGULAR_EXPRESSION " 0 (forwarded|planned|barriers)")
varve_sim_test("forwarded appends happen at most once, from seed 7" "sim;long" --seed 7 --seeds 300 --forward)
varve_sim_test("named readers keep their positions" sim --seed 1 --seeds 6 --forward --readers)
set_tests_properties("sim: named readers keep their positions" PROPERTIES
                     FAIL_REGULAR_EXPRESSION " 0 (positions|stale|drained)")
varve_sim_test("named readers keep their positions, from seed 7" "sim;long" --seed 7 --seeds 300 --forward --readers)
foreach(first IN ITEMS 1 501 1001 1501)
  varve_sim_test("replicas lose nothing that they acknowledged, from seed ${first}" "sim;long"
                 --seed ${first} --seeds 500)
endforeach()

# Each rule of the engine's guard is needed: without it one of the same seeds goes wrong. Without any, records are lost.
set(rules known_members vote_anyway)
if(raft_SERIES STREQUAL "0.15")
  list(APPEND rules commit_own_term acknowledge_matching store_before_vote store_before_truncation)
  varve_sim_test("without its guard the engine loses records" "sim;long"
                 --seed 1 --seeds 500 --without all --forgive-lies --single-crashes)
  varve_sim_test("with its guard the engine loses none in the same runs" "sim;long"
                 --seed 1 --seeds 500 --forgive-lies --single-crashes)
  set_tests_properties("sim: without its guard the engine loses records" PROPERTIES
                       PASS_REGULAR_EXPRESSION "offset [0-9]+ (differs|was acknowledged)")
endif()
foreach(rule IN LISTS rules)
  varve_sim_test("without ${rule} something goes wrong" "sim;long"
                 --seed 1 --seeds 2000 --until-wrong --single-crashes --without ${rule})
endforeach()
