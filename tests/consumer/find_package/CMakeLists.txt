cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

find_package(varve ${WANTED_VERSION} REQUIRED COMPONENTS ${COMPONENTS}
             OPTIONAL_COMPONENTS ${OPTIONAL_COMPONENTS})
if(TARGET fmt::fmt)
  message(FATAL_ERROR "varve brings fmt, which may be another one than its user's")
endif()

add_executable(hello ../../../examples/hello.cpp)
target_link_libraries(hello PRIVATE varve::core)
