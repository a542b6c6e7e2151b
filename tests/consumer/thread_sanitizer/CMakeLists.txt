# The application is built with ThreadSanitizer, and the installed library without.
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

find_package(varve REQUIRED)

foreach(program IN ITEMS threads last_owners)
  add_executable(${program} ${program}.cpp)
  target_compile_options(${program} PRIVATE -fsanitize=thread -g1)
  target_link_options(${program} PRIVATE -fsanitize=thread)
  target_link_libraries(${program} PRIVATE varve::core)
endforeach()

# Without random addresses, which the sanitizer of gcc 12 may not support.
file(WRITE "${CMAKE_BINARY_DIR}/run_threads" [[#!/bin/sh
if setarch -R true 2>/dev/null; then fixed='setarch -R'; fi
$fixed ../threads && mkdir owners && cd owners && $fixed ../../last_owners
]])
file(CHMOD "${CMAKE_BINARY_DIR}/run_threads" PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
