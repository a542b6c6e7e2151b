cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES C)

find_package(varve REQUIRED COMPONENTS c)

add_executable(hello ../../../examples/c/hello.c)
target_link_libraries(hello PRIVATE varve::c)
