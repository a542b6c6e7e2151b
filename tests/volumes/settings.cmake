set(test_properties SKIP_REGULAR_EXPRESSION "skipped: this needs root")

if(TARGET varve_raft)
  target_link_libraries(${target} PRIVATE varve::raft)
else()
  set_source_files_properties("${folder}/full_replicas_test.cpp" PROPERTIES HEADER_FILE_ONLY ON)
endif()

if(TARGET varve_stream)
  target_link_libraries(${target} PRIVATE varve_stream)
else()
  set_source_files_properties("${folder}/way_out_test.cpp" PROPERTIES HEADER_FILE_ONLY ON)
endif()

if(TARGET varve_cli)
  add_dependencies(${target} varve_cli)
endif()

set(modules support kafka/clients cluster/clients)
list(TRANSFORM modules PREPEND "${PROJECT_SOURCE_DIR}/tests/")
list(JOIN modules ":" modules)

if(TARGET varve_cli AND TARGET varve_kafka)
  set(VARVE_TEST_SYSTEM_PYTHON /usr/bin/python3 CACHE FILEPATH "A Python with the Kafka clients")
  set(broker_test "full volume: a broker leaves it by trimming a topic")
  add_test(NAME "${broker_test}" COMMAND "${VARVE_TEST_SYSTEM_PYTHON}" -B "${folder}/test_broker.py" -v)
  set_tests_properties(
    "${broker_test}" PROPERTIES LABELS volumes SKIP_REGULAR_EXPRESSION "OK .skipped" ENVIRONMENT
                                "VARVE=$<TARGET_FILE:varve_cli>;PYTHONPATH=${modules}")
endif()

if(TARGET varve_cli AND VARVE_PLATFORM STREQUAL "linux")
  set(command_test "full volume: the command trims, truncates and restores")
  add_test(NAME "${command_test}" COMMAND Python3::Interpreter -B "${folder}/test_command.py" -v)
  set_tests_properties(
    "${command_test}"
    PROPERTIES LABELS volumes SKIP_REGULAR_EXPRESSION "OK .skipped" ENVIRONMENT
               "VARVE=$<TARGET_FILE:varve_cli>;PYTHONPATH=${modules}")
endif()
