# One program for each folder of *_test.cpp files; ctest lists every TEST_CASE of them.
# Tests have their folder as a label. Those with the label `long` run in ./dev soak only. A sweep
# has two forms: `brief` for ./dev test, and `full` for ./dev ci.

option(VARVE_TEST_PACKAGING "Also test what an installed varve is to its users" ON)
set(VARVE_TEST_FOLDERS "" CACHE STRING "Which folders' tests to build; empty means all of them")
set(VARVE_TEST_FILES "" CACHE STRING "Build only the *_test.cpp files that match this regex")
set(VARVE_TEST_CRASH_STATES 5500 CACHE STRING "How many crashed states to recover")
set(VARVE_TEST_SIM_SEEDS 75 CACHE STRING "How many stories of replicated logs to simulate")
option(VARVE_BUILD_FUZZ "Build the fuzz targets to fuzz, with libFuzzer (needs clang)" OFF)
option(VARVE_TEST_PCH "Precompile the headers that every test includes" ON)

# varve_add_sweep(<name> <label> <program> BRIEF <argument>... FULL <argument>...)
function(varve_add_sweep name label program)
  cmake_parse_arguments(PARSE_ARGV 3 arg "" "" "BRIEF;FULL")
  add_test(NAME "${name}, briefly" COMMAND ${program} ${arg_BRIEF})
  add_test(NAME "${name}" COMMAND ${program} ${arg_FULL})
  set_tests_properties("${name}, briefly" PROPERTIES LABELS "${label};brief")
  set_tests_properties("${name}" PROPERTIES LABELS "${label};full" TIMEOUT 900)
endfunction()

find_package(Python3 REQUIRED COMPONENTS Interpreter)
if(NOT VARVE_TEST_FOLDERS OR "scripts" IN_LIST VARVE_TEST_FOLDERS)
  add_test(NAME "scripts: includes go downwards only"
           COMMAND Python3::Interpreter "${PROJECT_SOURCE_DIR}/scripts/check_layers.py")
  add_test(NAME "scripts: a decision by an error's text is found"
           COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/scripts/test_check_layers.py")
  add_test(NAME "scripts: every mutant applies"
           COMMAND Python3::Interpreter "${PROJECT_SOURCE_DIR}/scripts/check_mutants.py")
  add_test(NAME "scripts: every file names the same version"
           COMMAND Python3::Interpreter "${PROJECT_SOURCE_DIR}/scripts/check_version.py")
  add_test(NAME "scripts: only the analyzer's false leaks are dropped"
           COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/scripts/test_lint_cpp.py")
  add_test(NAME "scripts: the benchmarks select, skip and judge their rows"
           COMMAND Python3::Interpreter -B "${CMAKE_CURRENT_SOURCE_DIR}/scripts/test_bench.py")
endif()

# With that macro, static libraries show what shared ones would export.
if(CMAKE_CXX_FLAGS MATCHES "-DVARVE_SHARED" AND NOT BUILD_SHARED_LIBS AND NOT VARVE_TEST_FOLDERS)
  list(TRANSFORM varve_modules PREPEND varve_ OUTPUT_VARIABLE libraries)
  set(archives "")
  foreach(library IN ITEMS varve ${libraries} varve_cli_parts)
    if(TARGET ${library})
      get_target_property(type ${library} TYPE)
      if(type STREQUAL "STATIC_LIBRARY")
        list(APPEND archives "$<TARGET_FILE:${library}>")
      endif()
    endif()
  endforeach()
  add_test(NAME "packages: each library exports what the others call"
           COMMAND Python3::Interpreter "${PROJECT_SOURCE_DIR}/scripts/check_exports.py" ${archives})
endif()

if(CMAKE_VERIFY_INTERFACE_HEADER_SETS AND CMAKE_VERSION VERSION_GREATER_EQUAL 3.24) # which has them
  add_test(NAME "headers: each compiles alone"
           COMMAND ${CMAKE_COMMAND} --build "${PROJECT_BINARY_DIR}" --target
                   all_verify_interface_header_sets)
  set_tests_properties("headers: each compiles alone" PROPERTIES PROCESSORS 2 LABELS long)
endif()

if(NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize") # which a compiler's refusal has nothing to do with
  foreach(folder IN ITEMS compile_fail compatibility docs)
    if(NOT VARVE_TEST_FOLDERS OR folder IN_LIST VARVE_TEST_FOLDERS)
      add_subdirectory(${folder})
    endif()
  endforeach()
endif()
if(VARVE_TEST_PACKAGING)
  add_subdirectory(consumer)
endif()
if(VARVE_TEST_PACKAGING AND TARGET varve_cli AND (NOT VARVE_TEST_FOLDERS OR "single" IN_LIST VARVE_TEST_FOLDERS))
  add_subdirectory(single)
endif()
if(TARGET varve_cli AND (NOT VARVE_TEST_FOLDERS OR "independent" IN_LIST VARVE_TEST_FOLDERS))
  add_subdirectory(independent)
endif()

if(TARGET example_lsm_store AND (NOT VARVE_TEST_FOLDERS OR "examples" IN_LIST VARVE_TEST_FOLDERS))
  add_subdirectory(examples)
endif()

# Catch2 needs exceptions. Without them a smoke test has to do.
if(CMAKE_CXX_FLAGS MATCHES "-fno-exceptions")
  add_subdirectory(noexcept)
  return()
endif()

if(TARGET varve_c AND (NOT VARVE_TEST_FOLDERS OR "c" IN_LIST VARVE_TEST_FOLDERS))
  add_subdirectory(c)
endif()

if(NOT VARVE_TEST_FOLDERS OR "crash" IN_LIST VARVE_TEST_FOLDERS)
  add_subdirectory(crash)
endif()

if(TARGET varve_raft AND (NOT VARVE_TEST_FOLDERS OR "processes" IN_LIST VARVE_TEST_FOLDERS))
  add_subdirectory(processes)
endif()

if(NOT VARVE_TEST_FOLDERS OR "lifetimes" IN_LIST VARVE_TEST_FOLDERS)
  add_subdirectory(lifetimes)
endif()

if(VARVE_PLATFORM STREQUAL "linux" AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize"
   AND (NOT VARVE_TEST_FOLDERS OR "hosts" IN_LIST VARVE_TEST_FOLDERS))
  add_subdirectory(hosts)
endif()

if(NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize" AND (NOT VARVE_TEST_FOLDERS OR "contracts" IN_LIST VARVE_TEST_FOLDERS))
  add_subdirectory(contracts)
endif()

find_package(Catch2 REQUIRED)
include(Catch)

if(TARGET varve_raft AND NOT BUILD_SHARED_LIBS AND (NOT VARVE_TEST_FOLDERS OR "sim" IN_LIST
                                                    VARVE_TEST_FOLDERS))
  add_subdirectory(sim)
endif()

# The simulation switches threads in a way that needs x86-64, and that sanitizers do not follow.
if(TARGET varve_cluster AND CMAKE_SYSTEM_PROCESSOR MATCHES "x86_64|AMD64" AND NOT BUILD_SHARED_LIBS
   AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize")
  add_subdirectory(simos)
  if(TARGET varve_tier AND TARGET varve_encrypt AND (NOT VARVE_TEST_FOLDERS OR "cluster_sim" IN_LIST
                                                     VARVE_TEST_FOLDERS))
    add_subdirectory(cluster_sim)
  endif()
endif()

# What all test programs share.
add_library(varve_test_support OBJECT support/paths.cpp)
target_include_directories(
  varve_test_support PUBLIC "${CMAKE_CURRENT_SOURCE_DIR}" "${PROJECT_SOURCE_DIR}/src"
                            "${PROJECT_SOURCE_DIR}/src/core")
# In one file, so that ccache has the others also for another clone.
set_source_files_properties(
  support/paths.cpp
  PROPERTIES COMPILE_DEFINITIONS
             "VARVE_TEST_POSIX=$<STREQUAL:${VARVE_PLATFORM},posix>;VARVE_TEST_DIR=\"${CMAKE_CURRENT_SOURCE_DIR}\";VARVE_TEST_CLI=\"$<$<TARGET_EXISTS:varve_cli>:$<TARGET_FILE:varve_cli>>\"")
target_link_libraries(varve_test_support PUBLIC varve::core fmt::fmt)
if(TARGET Catch2::Catch2WithMain)
  target_link_libraries(varve_test_support PUBLIC Catch2::Catch2WithMain)
else()
  target_sources(varve_test_support PRIVATE support/main.cpp)
  target_link_libraries(varve_test_support PUBLIC Catch2::Catch2)
endif()
set_target_properties(varve_test_support PROPERTIES CXX_EXTENSIONS OFF)
# Catch2 reports the file and line of a failure itself. A sanitizer needs the line tables to do so.
if(VARVE_FAST_COMPILE AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize" AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(no_line_tables -g0)
endif()
set(compiled_fast -O0 ${no_line_tables}) # to optimize what Catch2 makes of tests takes longest
if(VARVE_TEST_PCH)
  file(CONFIGURE OUTPUT pch.cpp CONTENT "")
  add_library(varve_test_pch OBJECT "${CMAKE_CURRENT_BINARY_DIR}/pch.cpp")
  target_link_libraries(varve_test_pch PRIVATE varve_test_support)
  target_compile_options(varve_test_pch PRIVATE ${compiled_fast})
  target_precompile_headers(varve_test_pch PRIVATE support/catch.hpp ${varve_common_headers} <varve/varve.hpp>)
  set_target_properties(varve_test_pch PROPERTIES CXX_EXTENSIONS OFF)
  varve_set_warnings(varve_test_pch)
endif()

# The tests of the parts in src/ need them to be visible, which a shared library's are not.
get_target_property(library_type varve TYPE)
set(parts "stream/format|platform|runtime|storage|append|read|maintenance|admin|log|net|auth|http")
string(APPEND parts "|compaction|keys|journal|async|replica")
function(drop_tests_of_parts tests)
  set(kept "")
  foreach(source IN LISTS ${tests})
    file(STRINGS "${source}" reaches_inside REGEX "#include \"(${parts})/")
    if(NOT reaches_inside)
      list(APPEND kept "${source}")
    endif()
  endforeach()
  set(${tests} ${kept} PARENT_SCOPE)
endfunction()

file(GLOB folders CONFIGURE_DEPENDS LIST_DIRECTORIES true *)
# They replace operator new, which must not happen to their neighbours.
set_source_files_properties(raft/out_of_memory_test.cpp recovery/out_of_memory_test.cpp
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
if(CMAKE_CXX_FLAGS MATCHES "-fsanitize=thread") # not what one thread does again and again
  set(test_spec "~[crash]~[recovery]~[.]")
endif()
if(VARVE_PLATFORM STREQUAL "posix") # not the tests of what only linux.cpp offers
  string(APPEND test_spec "~[linux]~[.]")
endif()
foreach(folder IN LISTS folders)
  cmake_path(GET folder FILENAME name)
  if((VARVE_TEST_FOLDERS AND NOT name IN_LIST VARVE_TEST_FOLDERS)
     OR ((name STREQUAL "cli" OR name IN_LIST varve_modules) AND NOT TARGET varve_${name}))
    continue()
  endif()
  if(name STREQUAL "machines" AND (BUILD_SHARED_LIBS OR NOT TARGET varve_stream OR NOT TARGET varve_raft))
    continue()
  endif()
  file(GLOB_RECURSE sources CONFIGURE_DEPENDS "${folder}/*_test.cpp")
  if(VARVE_TEST_FILES)
    list(FILTER sources INCLUDE REGEX "${VARVE_TEST_FILES}")
  endif()
  if(library_type STREQUAL "SHARED_LIBRARY")
    drop_tests_of_parts(sources)
  endif()
  if(NOT TARGET varve_raft)
    list(FILTER sources EXCLUDE REGEX "/cli/cluster_test\\.cpp$")
  endif()
  if(CMAKE_CXX_FLAGS MATCHES "-fsanitize=thread") # which brings an operator new of its own
    list(FILTER sources EXCLUDE REGEX "/out_of_memory_test\\.cpp$")
  endif()
  if(NOT sources)
    continue()
  endif()
  set(target varve_${name}_tests)
  add_executable(${target} ${sources})
  target_link_libraries(${target} PRIVATE varve_test_support)
  set_target_properties(${target} PROPERTIES CXX_EXTENSIONS OFF)
  varve_set_warnings(${target})
  if(name STREQUAL "recovery")
    # These read whole logs some hundred thousand times, and most of a reader is in headers.
    target_compile_options(${target} PRIVATE -O1 ${no_line_tables})
  else()
    target_compile_options(${target} PRIVATE ${compiled_fast})
    if(VARVE_TEST_PCH)
      target_precompile_headers(${target} REUSE_FROM varve_test_pch)
    endif()
  endif()
  if(name STREQUAL "cli")
    target_link_libraries(${target} PRIVATE varve_cli_parts)
    add_dependencies(${target} varve_cli)
  elseif(name STREQUAL "raft")
    target_link_libraries(${target} PRIVATE varve::raft)
  elseif(name STREQUAL "compress")
    find_package(ZLIB REQUIRED) # to compare with
    target_link_libraries(${target} PRIVATE varve::compress ZLIB::ZLIB)
  endif()
  if(name IN_LIST varve_modules)
    target_link_libraries(${target} PRIVATE varve_${name})
  endif()
  # A folder's own settings: more libraries for ${target}, ${test_properties}, or tests that are not Catch2's.
  set(test_properties "")
  include("${folder}/settings.cmake" OPTIONAL)
  if(TARGET varve_simos AND name MATCHES "^(cluster|tier)$")
    # In simulated time, except those that need real sockets.
    target_link_libraries(${target} PRIVATE varve_simos)
    catch_discover_tests(${target} TEST_SPEC "~[real]~[.]" PROPERTIES LABELS ${name} ENVIRONMENT
                                                                      VARVE_TEST_SCHEDULE=1)
    catch_discover_tests(${target} TEST_SPEC "[real]~[.]" PROPERTIES LABELS ${name})
  else()
    catch_discover_tests(${target} TEST_SPEC ${test_spec} PROPERTIES LABELS ${name} ${test_properties})
  endif()
endforeach()

if(NOT VARVE_TEST_FOLDERS OR "fuzz" IN_LIST VARVE_TEST_FOLDERS)
  add_subdirectory(fuzz)
endif()
