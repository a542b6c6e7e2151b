cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

find_package(varve REQUIRED COMPONENTS kafka)

add_executable(host host.cpp)
target_link_libraries(host PRIVATE varve::kafka)
# It changes the layout of Asio's classes, as another version would.
target_compile_definitions(host PRIVATE ASIO_ENABLE_HANDLER_TRACKING)
