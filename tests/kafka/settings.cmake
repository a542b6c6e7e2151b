target_link_libraries(${target} PRIVATE varve::compress)

# Real clients against `varve serve`. Debian installs their modules for its own Python only.
if(TARGET varve_cli)
  set(VARVE_TEST_SYSTEM_PYTHON /usr/bin/python3 CACHE FILEPATH "A Python with the Kafka clients")
  set(environment "VARVE=$<TARGET_FILE:varve_cli>" "PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
  if(TARGET example_kafka_broker)
    list(APPEND environment "VARVE_EXAMPLE_BROKER=$<TARGET_FILE:example_kafka_broker>")
  endif()
  file(GLOB scripts CONFIGURE_DEPENDS "${folder}/clients/test_*.py")
  foreach(script IN LISTS scripts)
    cmake_path(GET script STEM stem)
    add_test(NAME "kafka clients: ${stem}" COMMAND "${VARVE_TEST_SYSTEM_PYTHON}" -B "${script}" -v)
    set_tests_properties("kafka clients: ${stem}" PROPERTIES LABELS kafka TIMEOUT 900 ENVIRONMENT
                                                             "${environment}")
  endforeach()
endif()
