if(NOT TARGET varve_c OR NOT TARGET varve_cli OR NOT TARGET varve_python)
  return()
endif()

add_executable(varve_writing_probe probe.cpp)
target_link_libraries(varve_writing_probe PRIVATE varve::core varve::c)
target_compile_options(varve_writing_probe PRIVATE -O0)
set_target_properties(varve_writing_probe PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_writing_probe)

varve_add_table(
  "writing to a log" test_log.py
  NEEDS varve_writing_probe varve_cli varve_python
  ENVIRONMENT "PROBE=$<TARGET_FILE:varve_writing_probe>" "VARVE=$<TARGET_FILE:varve_cli>"
              "PACKAGE=${CMAKE_BINARY_DIR}/python")
