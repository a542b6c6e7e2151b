add_test(NAME "examples: lsm_store loses nothing when it is killed"
         COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/kill_examples.py" lsm_store
                 $<TARGET_FILE:example_lsm_store>)
set_tests_properties("examples: lsm_store loses nothing when it is killed" PROPERTIES LABELS examples)

foreach(name IN ITEMS raft_store write_ahead_log)
  foreach(test IN ITEMS kills full)
    add_test(NAME "examples: ${name} loses nothing (${test})"
             COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/kill_stores.py" ${name} ${test}
                     $<TARGET_FILE:example_${name}>)
    set_tests_properties("examples: ${name} loses nothing (${test})" PROPERTIES LABELS examples SKIP_RETURN_CODE 77)
  endforeach()
endforeach()

add_test(NAME "examples: event_loop stores and reads every record"
         COMMAND sh -c [[d=$(mktemp -d) && "$0" "$d/log"; rm -rf "$d"]] $<TARGET_FILE:example_event_loop>)
set_tests_properties(
  "examples: event_loop stores and reads every record"
  PROPERTIES LABELS examples PASS_REGULAR_EXPRESSION "10000 records are durable, and 10000 were read")

add_test(NAME "examples: the event store stores each command once through kills"
         COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/kill_event_store.py"
                 $<TARGET_FILE:example_event_sourced>)
set_tests_properties("examples: the event store stores each command once through kills"
                     PROPERTIES LABELS examples)

add_test(NAME "examples: the map keeps every count through kills"
         COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/kill_map.py" $<TARGET_FILE:example_durable_map>)
set_tests_properties("examples: the map keeps every count through kills" PROPERTIES LABELS examples)

add_test(NAME "examples: the queue delivers every job through kills"
         COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/kill_queue.py"
                 $<TARGET_FILE:example_queue>)
set_tests_properties("examples: the queue delivers every job through kills" PROPERTIES LABELS examples)

if(TARGET varve_cli)
  add_test(NAME "examples: the queue is backed up and repaired as the manual shows"
           COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/repair_queue.py"
                   $<TARGET_FILE:example_queue> $<TARGET_FILE:varve_cli>)
  set_tests_properties("examples: the queue is backed up and repaired as the manual shows" PROPERTIES LABELS examples)
endif()

foreach(name IN ITEMS outbox worker_pool)
  add_test(NAME "examples: ${name} survives kills, damage and a full disk"
           COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/fault_readers.py" ${name}
                   $<TARGET_FILE:example_${name}> $<TARGET_FILE:example_queue>)
  set_tests_properties("examples: ${name} survives kills, damage and a full disk" PROPERTIES LABELS examples)
endforeach()
