cmake_minimum_required(VERSION 3.15)
project(libraft_test_package LANGUAGES C)

find_package(unofficial-varve-libraft REQUIRED CONFIG)

add_executable(version version.c)
target_link_libraries(version PRIVATE unofficial::varve-libraft::varve-libraft)
