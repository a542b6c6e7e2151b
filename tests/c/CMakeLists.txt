# The C API from C99 and from Python, and the Python package.
enable_language(C)
find_package(Threads REQUIRED)

function(varve_c_test name)
  add_test(NAME "c: ${name}" COMMAND ${ARGN})
  set_tests_properties("c: ${name}" PROPERTIES LABELS c)
endfunction()

set(programs api blocks callbacks checkpoints compaction guide key_index queue services stores)
if(TARGET varve_compress AND TARGET varve_encrypt)
  list(APPEND programs modules)
endif()
foreach(program IN LISTS programs)
  add_executable(varve_c_${program} ${program}.c)
  target_link_libraries(varve_c_${program} PRIVATE varve::c Threads::Threads)
  target_compile_options(varve_c_${program} PRIVATE -Wall -Wextra -Wconversion -Wstrict-prototypes -pedantic-errors
                                             $<$<BOOL:${VARVE_WERROR}>:-Werror>)
  # The C++ compiler links it, because that one has the sanitizer flags.
  set_target_properties(varve_c_${program} PROPERTIES C_STANDARD 99 C_EXTENSIONS OFF LINKER_LANGUAGE CXX UNITY_BUILD OFF)
  file(STRINGS ${program}.c cases REGEX "^ +CASE\\([a-z_]+\\),$")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${program}.c)
  foreach(case IN LISTS cases)
    string(REGEX REPLACE ".*\\((.*)\\),.*" "\\1" case "${case}")
    string(REPLACE "_" " " name "${case}")
    varve_c_test("${name}" varve_c_${program} ${case})
  endforeach()
endforeach()
target_sources(varve_c_api PRIVATE layout.c)
target_compile_definitions(varve_c_services PRIVATE GOLDEN="${PROJECT_SOURCE_DIR}/tests/golden")
include("${PROJECT_SOURCE_DIR}/tests/docs/excerpt.cmake")
varve_doc_excerpt(varve_c_guide log/c.md "Tail a log" consumer.inc)
varve_doc_excerpt(varve_c_queue log/c.md "A durable queue" queue.inc)
varve_doc_excerpt(varve_c_services log/c.md "Backups and verification" backup.inc)
varve_doc_excerpt(varve_c_services log/c.md "Metrics" metrics.inc)
varve_doc_excerpt(varve_c_services log/c.md "Errors in Go and Rust" sync.inc)
varve_doc_excerpt(varve_c_stores log/c.md "A write-ahead log" write_ahead.inc)
varve_doc_excerpt(varve_c_queue log/c.md "A pool of workers" pool.inc)
varve_doc_excerpt(varve_c_key_index log/c.md "A durable map" count_up.inc)

if(CMAKE_CXX_FLAGS MATCHES "-fsanitize") # Python cannot load such a library
  return()
endif()

add_executable(varve_c_exceptions exceptions.cpp)
target_include_directories(varve_c_exceptions PRIVATE ..)
target_link_libraries(varve_c_exceptions PRIVATE varve::c)
target_compile_features(varve_c_exceptions PRIVATE cxx_std_20)
varve_set_warnings(varve_c_exceptions)
varve_c_test("no exception crosses the API" varve_c_exceptions)

if(BUILD_SHARED_LIBS)
  set(library varve_c)
else()
  set(library varve_c_shared)
  file(TOUCH "${CMAKE_CURRENT_BINARY_DIR}/empty.c")
  add_library(${library} MODULE "${CMAKE_CURRENT_BINARY_DIR}/empty.c")
  target_link_libraries(${library} PRIVATE -Wl,--whole-archive $<TARGET_FILE:varve_c> -Wl,--no-whole-archive varve::c)
  target_link_options(${library} PRIVATE "LINKER:--version-script=${PROJECT_SOURCE_DIR}/src/c/exports.map")
endif()
if(CMAKE_CROSSCOMPILING) # this machine's Python cannot load the libraries
  return()
endif()

if(NOT TARGET varve_python)
  add_subdirectory("${PROJECT_SOURCE_DIR}/python/native" python)
endif()
varve_c_test("the shared library serves Python and exports the header's functions" Python3::Interpreter -B
             "${CMAKE_CURRENT_SOURCE_DIR}/test_library.py" $<TARGET_FILE:${library}> "${CMAKE_BINARY_DIR}/python")
foreach(part IN ITEMS package package_arguments package_asyncio package_queue package_scans package_signals
                      package_keys package_parity package_pool package_services package_stores package_threads)
  varve_c_test(
    "Python passes test_${part}" ${CMAKE_COMMAND} -E env "PYTHONPATH=${CMAKE_BINARY_DIR}/python"
    "VARVE_TEST_MODULES=$<$<TARGET_EXISTS:varve_compress>:compress> $<$<TARGET_EXISTS:varve_encrypt>:encrypt>"
    "VARVE_TEST_PLATFORM=${VARVE_PLATFORM}"
    $<TARGET_FILE:Python3::Interpreter> -B "${CMAKE_CURRENT_SOURCE_DIR}/test_${part}.py")
endforeach()
