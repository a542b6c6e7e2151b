# The format as its document has it: a reader in Python that knows nothing but docs/internals/format.md.

# Debian's xxhash is there for Debian's own Python, which need not be the first to be found.
set(VARVE_TEST_PYTHON "" CACHE FILEPATH "A Python 3.11 that has the module xxhash")
mark_as_advanced(VARVE_TEST_PYTHON)
foreach(python IN ITEMS "${Python3_EXECUTABLE}" /usr/bin/python3)
  if(NOT VARVE_TEST_PYTHON)
    execute_process(COMMAND "${python}" -c "import xxhash" RESULT_VARIABLE missing OUTPUT_QUIET ERROR_QUIET)
    if(missing EQUAL 0)
      set_property(CACHE VARVE_TEST_PYTHON PROPERTY VALUE "${python}")
    endif()
  endif()
endforeach()
if(NOT VARVE_TEST_PYTHON)
  message(FATAL_ERROR "The tests need Python's module xxhash (Debian: python3-xxhash); "
                      "set VARVE_TEST_PYTHON to a Python that has it")
endif()

add_executable(varve_make_logs make_logs.cpp)
target_include_directories(varve_make_logs PRIVATE "${PROJECT_SOURCE_DIR}/tests")
target_link_libraries(varve_make_logs PRIVATE varve::core)
set_target_properties(varve_make_logs PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_make_logs)

add_test(NAME "independent: a reader made from docs/internals/format.md agrees with varve"
         COMMAND "${VARVE_TEST_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/test_read_log.py")
set_tests_properties(
  "independent: a reader made from docs/internals/format.md agrees with varve"
  PROPERTIES LABELS independent
             ENVIRONMENT
             "VARVE_CLI=$<TARGET_FILE:varve_cli>;VARVE_MAKE_LOGS=$<TARGET_FILE:varve_make_logs>")
