add_test(NAME "cli: shell completion and the manual page"
         COMMAND Python3::Interpreter -B "${folder}/test_completion.py" -v)
set_tests_properties("cli: shell completion and the manual page"
                     PROPERTIES LABELS cli ENVIRONMENT "VARVE=$<TARGET_FILE:varve_cli>")

if(TARGET varve_cli_all)
  add_test(NAME "cli: a call loads only the libraries that it needs"
           COMMAND Python3::Interpreter -B "${folder}/test_loading.py" -v)
  set_tests_properties(
    "cli: a call loads only the libraries that it needs"
    PROPERTIES LABELS cli ENVIRONMENT
               "VARVE=$<TARGET_FILE:varve_cli>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
endif()

if(TARGET varve_cluster AND TARGET varve_kafka AND TARGET varve_tier AND TARGET varve_http)
  add_test(NAME "cli: the client commands on a node and a cluster"
           COMMAND Python3::Interpreter -B "${folder}/test_client.py" -v)
  set_tests_properties(
    "cli: the client commands on a node and a cluster"
    PROPERTIES LABELS cli TIMEOUT 900 ENVIRONMENT
               "VARVE=$<TARGET_FILE:varve_cli>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
endif()

if(TARGET varve_cluster AND TARGET varve_kafka AND TARGET varve_tier AND TARGET varve_http)
  add_test(NAME "cli: plans, dry runs and values in doubt"
           COMMAND Python3::Interpreter -B "${folder}/test_deletion.py" -v)
  set_tests_properties(
    "cli: plans, dry runs and values in doubt"
    PROPERTIES LABELS cli TIMEOUT 900 ENVIRONMENT
               "VARVE=$<TARGET_FILE:varve_cli>;PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
endif()

if(TARGET varve_kafka)
  target_link_libraries(${target} PRIVATE varve::kafka)
endif()
