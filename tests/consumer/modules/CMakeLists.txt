# Links all of each library in MODULES through its target alone, so that a dependency that the
# package does not declare is an undefined symbol. The programs are examples/hello.cpp.
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)

string(REPLACE "," ";" MODULES "${MODULES}")
find_package(varve 0.1 CONFIG REQUIRED COMPONENTS ${MODULES})

add_library(main OBJECT ../../../examples/hello.cpp)
target_link_libraries(main PUBLIC varve::core)
add_executable(hello)
target_link_libraries(hello PRIVATE main)

foreach(module IN LISTS MODULES)
  find_library(${module}_library varve_${module} REQUIRED)
  add_executable(hello_${module})
  target_link_libraries(
    hello_${module} PRIVATE main -Wl,--whole-archive "${${module}_library}" -Wl,--no-whole-archive
                            varve::${module})
endforeach()

if(REPLICATED_LOG)
  add_executable(replicated_log ../../../examples/replicated_log.cpp)
  target_link_libraries(replicated_log PRIVATE varve::raft)
endif()
