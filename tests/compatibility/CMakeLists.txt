# Programs for the last release keep working. It comes from git; see releases.txt.

function(varve_compatibility_test name labels script)
  add_test(NAME "compatibility: ${name}"
           COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/${script}" ${ARGN})
  set_tests_properties("compatibility: ${name}" PROPERTIES LABELS "compatibility;${labels}" SKIP_RETURN_CODE 77)
endfunction()

varve_compatibility_test("public layouts are kept within a minor version" "" layouts.py)
varve_compatibility_test("the layout check notices each kind of change" "" test_layouts.py)
varve_compatibility_test("the examples and the manual of the last release compile" "" examples.py "${CMAKE_CXX_COMPILER}")
varve_compatibility_test("each released example compiles alone" long examples.py --separately
                         "${CMAKE_CXX_COMPILER}")
