# What people copy out of the documentation must compile, without a warning.
add_test(
  NAME "docs: their code compiles"
  COMMAND
    Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/compile.py" #
    "${PROJECT_SOURCE_DIR}/README.md" "${PROJECT_SOURCE_DIR}/docs" -- #
    "${CMAKE_CXX_COMPILER}" -std=c++20 -fsyntax-only -Werror "-I${PROJECT_SOURCE_DIR}/include"
    "-I${CMAKE_CURRENT_SOURCE_DIR}" #
    -DASIO_HAS_CO_AWAIT -DASIO_HAS_STD_COROUTINE) # as the guide asks of users of clang

add_test(
  NAME "docs: their links resolve"
  COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/links.py" #
          README.md CONTRIBUTING.md CHANGELOG.md bench docs tests
  WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")

add_test(NAME "docs: the API reference is complete" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/api.py")

add_test(NAME "docs: the check of the API reference names what to add" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/api_test.py")

add_test(NAME "docs: each alert, event and page has one entry" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/entries.py")

add_test(NAME "docs: the benchmark page is filled from one run" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/benchmarks_test.py")
