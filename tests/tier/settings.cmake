# The mock service checks Content-MD5.
find_package(OpenSSL 3 REQUIRED)
find_package(CURL REQUIRED) # for curl_test.cpp
target_link_libraries(${target} PRIVATE CURL::libcurl OpenSSL::Crypto)
if(TARGET varve_stream)
  target_link_libraries(${target} PRIVATE varve::stream)
else()
  set_source_files_properties(tier/broker_test.cpp tier/comparison_test.cpp PROPERTIES HEADER_FILE_ONLY ON)
endif()
if(TARGET varve_cluster)
  target_link_libraries(${target} PRIVATE varve::cluster)
else()
  set_source_files_properties(tier/damage_test.cpp tier/outage_test.cpp tier/recovery_test.cpp
                              tier/lagging_replica_test.cpp tier/replica_disposal_test.cpp
                              tier/late_fork_test.cpp tier/restore_test.cpp
                              tier/holds_test.cpp tier/hold_remedy_test.cpp
                              tier/claim_test.cpp tier/head_test.cpp tier/time_range_test.cpp
                              PROPERTIES HEADER_FILE_ONLY ON)
endif()
if(NOT TARGET varve_cluster)
  set_source_files_properties(tier/backup_test.cpp PROPERTIES HEADER_FILE_ONLY ON)
endif()
if(TARGET varve_cli AND TARGET varve_cluster AND TARGET varve_kafka AND TARGET varve_http
   AND TARGET varve_telemetry)
  set(modules "${PROJECT_SOURCE_DIR}/tests/support:${PROJECT_SOURCE_DIR}/tests/http/clients")
  add_test(NAME "damage: the log, the metrics, the HTTP API and the command"
           COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_LIST_DIR}/test_damage.py" -v)
  add_test(NAME "holds: the commands, the metrics and the HTTP API"
           COMMAND /usr/bin/python3 -B "${CMAKE_CURRENT_LIST_DIR}/test_holds.py" -v)
  set_tests_properties(
    "damage: the log, the metrics, the HTTP API and the command"
    "holds: the commands, the metrics and the HTTP API"
    PROPERTIES LABELS tier ENVIRONMENT "VARVE=$<TARGET_FILE:varve_cli>;PYTHONPATH=${modules}")
endif()
if(TARGET varve_cli)
  add_test(NAME "archive: the commands"
           COMMAND Python3::Interpreter "${CMAKE_CURRENT_LIST_DIR}/test_commands.py")
  set_tests_properties("archive: the commands"
                       PROPERTIES LABELS tier ENVIRONMENT "VARVE=$<TARGET_FILE:varve_cli>")
endif()
