cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

find_package(varve REQUIRED COMPONENTS raft)

add_executable(alone alone.cpp)
target_link_libraries(alone PRIVATE varve::raft)
