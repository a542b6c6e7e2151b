if(TARGET varve_auth)
  target_link_libraries(${target} PRIVATE varve::auth)
else()
  set_source_files_properties("${folder}/access_test.cpp" "${folder}/revocation_test.cpp"
                              PROPERTIES HEADER_FILE_ONLY ON)
endif()
if(TARGET varve_kafka)
  target_link_libraries(${target} PRIVATE varve::kafka)
else()
  set_source_files_properties("${folder}/kafka_tools_test.cpp" PROPERTIES HEADER_FILE_ONLY ON)
endif()

# Real clients against several `varve serve` processes.
if(TARGET varve_cli AND TARGET varve_kafka)
  set(VARVE_TEST_SYSTEM_PYTHON /usr/bin/python3 CACHE FILEPATH "A Python with the Kafka clients")
  set(modules "${PROJECT_SOURCE_DIR}/tests/support:${PROJECT_SOURCE_DIR}/tests/kafka/clients")
  set(stems test_faults test_idempotence test_operations test_restore test_shared_cluster)
  list(APPEND stems test_declared_topics test_harness)
  if(TARGET varve_tier)
    list(APPEND stems test_tiering)
    if(TARGET varve_encrypt)
      list(APPEND stems test_backup test_encryption test_stored)
    endif()
  endif()
  foreach(stem IN LISTS stems)
    add_test(NAME "cluster clients: ${stem}" COMMAND "${VARVE_TEST_SYSTEM_PYTHON}" -B
                                                     "${folder}/clients/${stem}.py" -v)
    set_tests_properties(
      "cluster clients: ${stem}" PROPERTIES LABELS cluster TIMEOUT 900 ENVIRONMENT
                                            "VARVE=$<TARGET_FILE:varve_cli>;PYTHONPATH=${modules}")
  endforeach()
endif()

if(TARGET varve_cli AND TARGET varve_http AND TARGET varve_kafka)
  set(modules "${PROJECT_SOURCE_DIR}/tests/support:${PROJECT_SOURCE_DIR}/tests/http/clients")
  add_test(NAME "cluster clients: test_cluster_changes"
           COMMAND "${VARVE_TEST_SYSTEM_PYTHON}" -B "${folder}/gateways/test_cluster_changes.py" -v)
  set_tests_properties(
    "cluster clients: test_cluster_changes"
    PROPERTIES LABELS cluster TIMEOUT 900 ENVIRONMENT
               "VARVE=$<TARGET_FILE:varve_cli>;PYTHONPATH=${modules}")
endif()

if(TARGET varve_cli AND TARGET varve_http AND TARGET varve_grpc AND TARGET varve_telemetry)
  set(modules "${PROJECT_SOURCE_DIR}/tests/support:${PROJECT_SOURCE_DIR}/tests/http/clients")
  foreach(stem IN ITEMS test_access test_gateways test_health test_reports)
    add_test(NAME "cluster clients: ${stem}" COMMAND "${VARVE_TEST_SYSTEM_PYTHON}" -B
                                                     "${folder}/gateways/${stem}.py" -v)
    set_tests_properties(
      "cluster clients: ${stem}" PROPERTIES LABELS cluster TIMEOUT 900 ENVIRONMENT
                                            "VARVE=$<TARGET_FILE:varve_cli>;PYTHONPATH=${modules}")
  endforeach()
endif()
