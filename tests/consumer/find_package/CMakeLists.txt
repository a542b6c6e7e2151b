cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

find_package(varve ${WANTED_VERSION} REQUIRED COMPONENTS ${COMPONENTS}
             OPTIONAL_COMPONENTS ${OPTIONAL_COMPONENTS})
if(TARGET fmt::fmt)
  message(FATAL_ERROR "varve brings fmt, which may be another one than its user's")
endif()

add_library(main OBJECT ../../../examples/hello.cpp)
target_link_libraries(main PUBLIC varve::core)
add_executable(hello)
target_link_libraries(hello PRIVATE main)

# A program leaves out what it does not use of a static varve, unless it asks to keep its sections.
get_target_property(type varve::core TYPE)
if(type STREQUAL "STATIC_LIBRARY")
  add_executable(whole)
  target_link_libraries(whole PRIVATE main)
  set_target_properties(whole PROPERTIES VARVE_KEEP_SECTIONS ON)
  add_dependencies(hello whole)
  add_custom_command(
    TARGET hello
    POST_BUILD
    COMMAND ! cmp -s $<TARGET_FILE:whole> $<TARGET_FILE:hello>
    COMMAND ! "${CMAKE_NM}" $<TARGET_FILE:hello> | grep FaultyStorage)
endif()
