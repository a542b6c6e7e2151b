# Whole brokers on the simulated operating system. See docs/internals/cluster-simulator.md.
add_executable(varve_cluster_sim aim.cpp alarms.cpp audit.cpp causes.cpp clients.cpp clocks.cpp
                                 contents.cpp coverage.cpp custody.cpp diagnoses.cpp disk_model.cpp
                                 durability.cpp fetch_sessions.cpp floods.cpp inspections.cpp keepsakes.cpp
                                 ledger.cpp losses.cpp machines.cpp main.cpp memberships.cpp node.cpp
                                 offsets.cpp operations.cpp outages.cpp outsider.cpp pipeline.cpp
                                 plan.cpp progress.cpp promises.cpp queues.cpp replicas.cpp run.cpp
                                 scenarios.cpp sequences.cpp situations.cpp stops.cpp store.cpp
                                 synced_logs.cpp timeline.cpp tiny_plan.cpp upgrade.cpp votes.cpp
                                 world.cpp writes.cpp)
target_link_libraries(varve_cluster_sim PRIVATE varve_simos varve::cluster varve::tier varve::encrypt
                                                varve::compress fmt::fmt)
target_include_directories(varve_cluster_sim PRIVATE "${PROJECT_SOURCE_DIR}/src")
set_target_properties(varve_cluster_sim PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_cluster_sim)
if(VARVE_FAST_COMPILE) # like the brokers that it runs
  target_compile_options(varve_cluster_sim PRIVATE -O0)
endif()

function(varve_cluster_sim_test name)
  add_test(NAME "cluster sim: ${name}" COMMAND varve_cluster_sim ${ARGN})
  set_tests_properties("cluster sim: ${name}" PROPERTIES LABELS cluster_sim TIMEOUT 900)
endfunction()

# A seed takes another course whenever the brokers change, so a test names what it must reach.
varve_add_sweep("cluster sim: brokers keep their promises in rare operations" cluster_sim varve_cluster_sim
                BRIEF --seed 0 --seeds 23 --reach strike.after_restart
                FULL --seed 0 --seeds 72 --reach strike.after_restart)
set_property(TEST "cluster sim: brokers keep their promises in rare operations" APPEND PROPERTY LABELS cluster_sim_full)
varve_cluster_sim_test("a restored cluster claims its archive" --plan restore-archive --reach step.claim)
varve_cluster_sim_test("a remount counts as a lost cache" --plan lose-cache
                       --reach step.remount_all,event.write_cache_lost)
varve_cluster_sim_test("a queue with blocked dead letters has a finding at a held level"
                       --plan block-dead-letters --with held-level
                       --reach explained.dead-letters-blocked,explained.queue-full)
varve_cluster_sim_test("a move keeps the write quorum that was set" --plan raise-quorum --seeds 2
                       --reach check.raised_quorum)
varve_cluster_sim_test("a restore keeps the write quorum that was set" --plan restore-quorum
                       --reach check.restored_quorum)
varve_cluster_sim_test("routine changes raise no error" --plan routine --seeds 2)
varve_cluster_sim_test("a budget that is too low is a finding" --scenario low-budget --seeds 4)
varve_cluster_sim_test("an unforeseen error is a finding" --scenario unforeseen-error --seeds 4)

function(varve_cluster_sim_long_test name)
  varve_cluster_sim_test("${name}" --plan long ${ARGN})
  set_property(TEST "cluster sim: ${name}" APPEND PROPERTY LABELS full cluster_sim_full)
endfunction()

varve_cluster_sim_long_test("brokers keep their promises through long plans" --seed 1 --seeds 2)
varve_cluster_sim_long_test("write caching loses only what it may" --with write-caching --seed 2035)
varve_cluster_sim_long_test("queues and the archive keep their records" --with archive,queues --seed 1857)
varve_cluster_sim_long_test("queues keep delays and dead letters" --with queues --seed 2)
varve_cluster_sim_long_test("brokers keep them through a backup" --seed 118 --reach step.back_up)
varve_cluster_sim_long_test("brokers keep them through aimed faults" --seed 4 --reach step.aim)
varve_cluster_sim_long_test("a long plan repeats exactly" --seed 1 --steps 1,2,3,4 --twice)

varve_cluster_sim_test("an outdated sole voter can be recovered" --scenario old-sole-voter)
varve_cluster_sim_test("the simulated disk is as harsh as a real one" --scenario disk-model)
varve_cluster_sim_test("a stalled backup yields to producers" --scenario backup-yields)
varve_cluster_sim_test("a seed repeats exactly" --plan restore-snapshots --twice)
varve_cluster_sim_test("a restored cluster keeps to its segment size" --scenario restore)

foreach(scenario IN ITEMS slow-disk hung-disk dead-disk healing equally-slow cut-off fail-over
                          slow-catch-up large-batch hung-follower wrong-clock clock-jump
                          idle-cache cache-setting)
  set(seeds 1)
  if(scenario STREQUAL "large-batch") # whether an entry is resent depends on the phase of two timers
    set(seeds 6)
  endif()
  varve_cluster_sim_test("scenario ${scenario}" --scenario ${scenario} --seeds ${seeds})
  if(NOT scenario MATCHES "^(dead-disk|cut-off|clock-jump|idle-cache)$") # ./dev test has one of each kind
    set_property(TEST "cluster sim: scenario ${scenario}" APPEND PROPERTY LABELS full cluster_sim_full)
  endif()
endforeach()
