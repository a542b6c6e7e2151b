# The single header, as its users build it. core_tests.py is the stage `single` of ./dev ci and ./dev soak.
add_custom_target(varve_single_file_needs ALL)
add_dependencies(varve_single_file_needs varve_cli)

function(varve_single_file_test name class)
  add_test(NAME "single file: ${name}"
           COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/test_single_file.py" ${class})
  set_tests_properties("single file: ${name}" PROPERTIES LABELS single TIMEOUT 900
                                                         ENVIRONMENT "VARVE=$<TARGET_FILE:varve_cli>")
endfunction()

varve_single_file_test("make and gcc build it for C++ and C" Make)
find_program(VARVE_CLANG clang++)
mark_as_advanced(VARVE_CLANG)
if(VARVE_CLANG)
  varve_single_file_test("Meson and clang build it" Meson)
  varve_single_file_test("a private copy lives beside the application's xxHash" Private)
endif()
varve_single_file_test("it has its licences and leaks no macro" Text)
