# Mistakes that the types must turn into compile errors. Each file is compiled twice: without its bug,
# to show that all else in it is fine, and with it.

set_directory_properties(PROPERTIES LABELS compile_fail)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
if(CMAKE_CXX_COMPILER_ID MATCHES "Clang")
  set(clang_checks -Werror=thread-safety -Werror=thread-safety-beta -Werror=dangling)
else()
  list(FILTER sources EXCLUDE REGEX "/(lock|dangling)_[a-z_]+\\.cpp$")
endif()
foreach(source IN LISTS sources)
  cmake_path(GET source STEM name)
  set(compile "${CMAKE_CXX_COMPILER}" -std=c++20 -fsyntax-only -Werror=unused-result ${clang_checks}
              "-I${PROJECT_SOURCE_DIR}/include" "${source}")
  add_test(NAME "compile_fail: ${name} compiles without its bug" COMMAND ${compile})
  add_test(NAME "compile_fail: ${name} is refused with its bug" COMMAND ${compile} -DWITH_BUG)
  set_tests_properties("compile_fail: ${name} is refused with its bug" PROPERTIES WILL_FAIL ON)
endforeach()

set(test "compile_fail: without C++20, the first error asks for it")
add_test(NAME "${test}" COMMAND "${CMAKE_CXX_COMPILER}" -std=c++17 -fsyntax-only -Wfatal-errors
                                "-I${PROJECT_SOURCE_DIR}/include" "${PROJECT_SOURCE_DIR}/examples/hello.cpp")
set_tests_properties("${test}" PROPERTIES PASS_REGULAR_EXPRESSION "varve needs C\\+\\+20")
