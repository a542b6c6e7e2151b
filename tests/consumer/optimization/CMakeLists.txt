# Embeds varve for optimization.cmake, which only configures it.
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

add_compile_options(${HOST_OPTIONS})
if(FETCH)
  include(FetchContent)
  FetchContent_Declare(varve SOURCE_DIR "${CMAKE_CURRENT_SOURCE_DIR}/../../..")
  FetchContent_MakeAvailable(varve)
else()
  add_subdirectory(../../.. varve)
endif()
target_compile_options(varve PRIVATE ${VARVE_OPTIONS})

add_executable(hello ../../../examples/hello.cpp)
target_link_libraries(hello PRIVATE varve::core)
