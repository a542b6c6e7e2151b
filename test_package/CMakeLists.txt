cmake_minimum_required(VERSION 3.22)
project(varve_test_package LANGUAGES CXX)

find_package(varve REQUIRED CONFIG)

add_executable(hello ../examples/hello.cpp)
target_link_libraries(hello PRIVATE varve::core)
