# Runs the installed storage contract on a backend of the application's.
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

find_package(varve 0.2 REQUIRED)
find_package(Catch2 REQUIRED)

add_executable(backend_test backend.cpp)
target_link_libraries(backend_test PRIVATE varve::core)
if(TARGET Catch2::Catch2WithMain)
  target_link_libraries(backend_test PRIVATE Catch2::Catch2WithMain)
else()
  target_compile_definitions(backend_test PRIVATE CATCH_CONFIG_MAIN)
  target_link_libraries(backend_test PRIVATE Catch2::Catch2)
endif()
