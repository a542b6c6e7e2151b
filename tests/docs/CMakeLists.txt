# What people copy out of the documentation must compile, without a warning.
add_test(
  NAME "docs: their code compiles"
  COMMAND
    Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/compile.py" #
    "${PROJECT_SOURCE_DIR}/README.md" "${PROJECT_SOURCE_DIR}/docs" -- #
    "${CMAKE_CXX_COMPILER}" -std=c++20 -fsyntax-only -Werror "-I${PROJECT_SOURCE_DIR}/include"
    "-I${CMAKE_CURRENT_SOURCE_DIR}" #
    -DASIO_HAS_CO_AWAIT -DASIO_HAS_STD_COROUTINE) # as the guide asks of users of clang

# It must also run.
set(modules compress encrypt grpc http kafka stream)
list(TRANSFORM modules PREPEND varve_)
set(has_modules ON)
foreach(module IN LISTS modules)
  if(NOT TARGET ${module})
    set(has_modules OFF)
  endif()
endforeach()
if(has_modules)
  file(GLOB_RECURSE pages CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/docs/*.md")
  list(APPEND pages "${PROJECT_SOURCE_DIR}/README.md")
  set(samples Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/samples.py")
  add_custom_command(OUTPUT samples.cpp COMMAND ${samples} write samples.cpp ${pages}
                     DEPENDS samples.py compile.py ${pages} COMMENT "Collecting the samples of the manual" VERBATIM)
  add_executable(varve_doc_samples surroundings.cpp samples.cpp)
  target_include_directories(varve_doc_samples PRIVATE .)
  target_compile_options(varve_doc_samples PRIVATE -O0 -g0)
  target_link_libraries(varve_doc_samples PRIVATE ${modules})
  set_target_properties(varve_doc_samples PROPERTIES UNITY_BUILD OFF)
  add_test(NAME "docs: their code runs" COMMAND ${samples} run $<TARGET_FILE:varve_doc_samples> ${pages})
endif()

add_test(
  NAME "docs: their links resolve"
  COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/links.py" #
          README.md CONTRIBUTING.md CHANGELOG.md bench docs tests
  WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")

add_test(NAME "docs: the API reference has every public name, with its comment" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/reference_test.py")

add_test(NAME "docs: each language lists the same errors for a call" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/errors_test.py")

add_test(NAME "docs: the site keeps the order, links and lists of the pages" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/site_test.py")

add_test(NAME "docs: each alert, event and page has one entry" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/entries.py")

add_test(NAME "docs: the first book stands alone, and has each option's default" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/first_book_test.py")

add_test(NAME "docs: the benchmark page is filled from one run" #
         COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/benchmarks_test.py")
