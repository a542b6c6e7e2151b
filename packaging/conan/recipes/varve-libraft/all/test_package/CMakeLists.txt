cmake_minimum_required(VERSION 3.22)
project(libraft_test_package LANGUAGES C)

find_package(varve-libraft REQUIRED CONFIG)

add_executable(version version.c)
target_link_libraries(version PRIVATE varve-libraft::varve-libraft)
