# The application is built with ThreadSanitizer, and the installed library without.
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

find_package(varve REQUIRED)

add_executable(threads threads.cpp)
target_compile_options(threads PRIVATE -fsanitize=thread -g1)
target_link_options(threads PRIVATE -fsanitize=thread)
target_link_libraries(threads PRIVATE varve::core)

# Without random addresses, which the sanitizer of gcc 12 may not support.
file(WRITE "${CMAKE_BINARY_DIR}/run_threads" [[#!/bin/sh
if setarch -R true 2>/dev/null; then exec setarch -R ../threads; fi
exec ../threads
]])
file(CHMOD "${CMAKE_BINARY_DIR}/run_threads" PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE)
