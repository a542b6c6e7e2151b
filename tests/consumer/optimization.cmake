# cmake -D source=DIR -D binary=DIR -D generator=NAME -D compiler=PATH -P optimization.cmake
#
# Configures a project that embeds varve, and checks the -O that counts for each file. Compiles nothing.
cmake_minimum_required(VERSION 3.22)

# The other arguments are the project's settings. "none" stands for a command without -O.
function(expect_levels of_varve of_host)
  execute_process(
    COMMAND
      "${CMAKE_COMMAND}" -S "${source}/tests/consumer/optimization" -B "${binary}" -G "${generator}"
      "-DCMAKE_CXX_COMPILER=${compiler}" -DCMAKE_BUILD_TYPE= -DCMAKE_CXX_FLAGS= -DFETCH=OFF -DHOST_OPTIONS=
      -DVARVE_OPTIONS= ${ARGN}
    OUTPUT_QUIET COMMAND_ERROR_IS_FATAL ANY)
  file(STRINGS "${binary}/compile_commands.json" commands REGEX "\"command\":")
  set(found "")
  foreach(command IN LISTS commands)
    set(level none)
    if(command MATCHES ".* (-O[^ ]*)")
      set(level "${CMAKE_MATCH_1}")
    endif()
    if(command MATCHES "examples/hello.cpp")
      list(APPEND found "host ${level}")
    else()
      list(APPEND found "varve ${level}")
    endif()
  endforeach()
  list(REMOVE_DUPLICATES found)
  list(SORT found)
  if(NOT found STREQUAL "host ${of_host};varve ${of_varve}")
    message(SEND_ERROR "with '${ARGN}': '${found}' instead of host ${of_host} and varve ${of_varve}")
  endif()
endfunction()

file(REMOVE_RECURSE "${binary}")
expect_levels(-O2 none)
expect_levels(-O2 none -DFETCH=ON)
expect_levels(none none -DCMAKE_BUILD_TYPE=Debug)
expect_levels(-Os -Os -DCMAKE_BUILD_TYPE=MinSizeRel)
expect_levels(-O0 -O0 -DCMAKE_CXX_FLAGS=-O0)
expect_levels(-O1 -O1 -DHOST_OPTIONS=-O1)
expect_levels(-O2 none "-DHOST_OPTIONS=$<$<CONFIG:Debug>:-O0>")
expect_levels(-O0 none -DVARVE_OPTIONS=-O0)
