if(NOT TARGET varve_c OR NOT TARGET varve_cli OR NOT TARGET varve_python)
  return()
endif()

add_executable(varve_reading_probe probe.cpp sources.cpp c_sources.cpp)
target_link_libraries(varve_reading_probe PRIVATE varve::core varve::c)
target_compile_options(varve_reading_probe PRIVATE -O0)
set_target_properties(varve_reading_probe PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_reading_probe)
if(TARGET varve_tier)
  target_link_libraries(varve_reading_probe PRIVATE varve_tier)
  target_compile_definitions(varve_reading_probe PRIVATE VARVE_PROBE_TIER)
endif()

varve_add_table(
  "reading a log" test_reading.py
  NEEDS varve_reading_probe varve_cli varve_python
  ENVIRONMENT "PROBE=$<TARGET_FILE:varve_reading_probe>" "VARVE=$<TARGET_FILE:varve_cli>"
              "PACKAGE=${CMAKE_BINARY_DIR}/python" "WITH_ARCHIVE=$<$<TARGET_EXISTS:varve_tier>:1>")
