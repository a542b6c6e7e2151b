cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

find_package(varve REQUIRED COMPONENTS compress)
find_package(varve REQUIRED COMPONENTS compress) # as another library that uses varve does

add_executable(compressed ../../../examples/compressed.cpp)
target_link_libraries(compressed PRIVATE varve::compress)
