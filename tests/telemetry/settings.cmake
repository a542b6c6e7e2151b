# `varve serve` with a real Kafka client, a scraper and a mock collector.
if(TARGET varve_cli AND TARGET varve_kafka)
  set(scripts tracing)
  set(environment "VARVE=$<TARGET_FILE:varve_cli>" "PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
  if(TARGET varve_http)
    list(APPEND scripts metrics)
  endif()
  foreach(script IN LISTS scripts)
    add_test(NAME "telemetry: ${script}" COMMAND /usr/bin/python3 -B "${folder}/test_${script}.py" -v)
    set_tests_properties("telemetry: ${script}" PROPERTIES LABELS telemetry TIMEOUT 900 ENVIRONMENT
                                                           "${environment}")
  endforeach()
endif()
