find_package(nlohmann_json REQUIRED)
target_link_libraries(${target} PRIVATE nlohmann_json::nlohmann_json)

# Real clients against `varve serve`. Debian installs their modules for its own Python only.
if(TARGET varve_cli AND TARGET varve_kafka)
  set(VARVE_TEST_SYSTEM_PYTHON /usr/bin/python3 CACHE FILEPATH "A Python with the Kafka clients")
  set(environment "VARVE=$<TARGET_FILE:varve_cli>" "PYTHONPATH=${PROJECT_SOURCE_DIR}/tests/support")
  file(GLOB scripts CONFIGURE_DEPENDS "${folder}/clients/test_*.py")
  foreach(script IN LISTS scripts)
    cmake_path(GET script STEM stem)
    add_test(NAME "http clients: ${stem}" COMMAND "${VARVE_TEST_SYSTEM_PYTHON}" -B "${script}" -v)
    set_tests_properties("http clients: ${stem}" PROPERTIES LABELS http TIMEOUT 900 ENVIRONMENT
                                                            "${environment}")
  endforeach()
endif()
