# Builds the consensus core of libraft 0.22.1 from LIBRAFT_SOURCE_DIR, without its disk and network code.
# At top level, as under Conan and vcpkg, it installs the package varve-libraft. Inside varve's build it
# makes objects for varve::raft.
#
# Every symbol is hidden and gets the prefix varve_. libraft has global names such as logInit and
# Timeout, and the application may link another libraft.

cmake_minimum_required(VERSION 3.22...3.30)
project(varve-libraft VERSION 0.22.1 LANGUAGES C)

option(VARVE_LIBRAFT_ASSERTIONS "For tests: let the private libraft abort on a failed assertion" OFF)

file(GLOB sources "${LIBRAFT_SOURCE_DIR}/src/*.c")
list(FILTER sources EXCLUDE REGEX "/(uv[a-z_]*|compress|fixture|syscall)\\.c$")

# In these sources, only the definition of a function starts in the first column and has a parenthesis.
set(names NoopTracer StderrTracer)
foreach(source IN LISTS sources)
  file(READ "${source}" text)
  string(REGEX MATCHALL "\n[a-z][a-zA-Z0-9_ *]*\\(" functions "${text}")
  list(FILTER functions EXCLUDE REGEX "^\n(static|typedef) |__attribute__")
  list(TRANSFORM functions REPLACE ".*[ *\n]([a-zA-Z0-9_]+)\\($" "\\1")
  list(APPEND names ${functions})
endforeach()
list(TRANSFORM names REPLACE "(.+)" "\\1=varve_\\1" OUTPUT_VARIABLE renames)

# The header renames the public functions for its users.
list(FILTER names INCLUDE REGEX "^raft_")
list(TRANSFORM names REPLACE "(.+)" "#define \\1 varve_\\1\n")
string(CONCAT preamble "#define RAFT_API\n" ${names})
set(enable_v0 yes) # libraft's default, and so the configuration that distributions ship
file(READ "${LIBRAFT_SOURCE_DIR}/include/raft.h.in" header)
file(CONFIGURE OUTPUT include/raft.h CONTENT "${preamble}${header}" @ONLY)

if(PROJECT_IS_TOP_LEVEL)
  add_library(varve_libraft STATIC ${sources})
else()
  add_library(varve_libraft OBJECT ${sources})
endif()
set_target_properties(varve_libraft PROPERTIES C_STANDARD 11 C_VISIBILITY_PRESET hidden
                                               POSITION_INDEPENDENT_CODE ON UNITY_BUILD OFF)
target_include_directories(varve_libraft BEFORE PRIVATE "${PROJECT_BINARY_DIR}/include")
target_compile_definitions(varve_libraft PRIVATE _GNU_SOURCE ${renames})
# Neither the application's warnings nor its build type apply to this code.
target_compile_options(varve_libraft PRIVATE -w $<IF:$<BOOL:${VARVE_LIBRAFT_ASSERTIONS}>,-UNDEBUG,-DNDEBUG>)

if(PROJECT_IS_TOP_LEVEL)
  install(TARGETS varve_libraft EXPORT libraft ARCHIVE DESTINATION lib INCLUDES DESTINATION include/varve-libraft)
  install(FILES "${PROJECT_BINARY_DIR}/include/raft.h" DESTINATION include/varve-libraft)
  set_target_properties(varve_libraft PROPERTIES EXPORT_NAME varve-libraft)
  # vcpkg wants this prefix for a package that libraft itself does not have.
  install(EXPORT libraft FILE unofficial-varve-libraft-config.cmake NAMESPACE unofficial::varve-libraft::
          DESTINATION share/unofficial-varve-libraft)
  file(CONFIGURE OUTPUT varve-libraft.pc @ONLY CONTENT [[
prefix=${pcfiledir}/../..

Name: varve-libraft
Description: The consensus core of libraft, for varve
Version: @PROJECT_VERSION@
Libs: -L${prefix}/lib -lvarve_libraft
]])
  install(FILES "${PROJECT_BINARY_DIR}/varve-libraft.pc" DESTINATION lib/pkgconfig)
endif()
