# Fetches varve from the git URL in REPOSITORY.
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES C CXX)

include(FetchContent)
set(VARVE_WITH_C ON)
set(VARVE_WITH_COMPRESS ON)
set(VARVE_WITH_ENCRYPT ON)
set(VARVE_WITH_RAFT ON)
set(VARVE_LIBRAFT fetch)
FetchContent_Declare(varve GIT_REPOSITORY "${REPOSITORY}" GIT_TAG main GIT_SHALLOW ON)
FetchContent_MakeAvailable(varve)

if(TARGET varve_cli OR TARGET varve_test_support OR TARGET varve_demo)
  message(FATAL_ERROR "varve added more than its libraries")
endif()

add_executable(compressed "${varve_SOURCE_DIR}/examples/compressed.cpp")
target_link_libraries(compressed PRIVATE varve::compress varve::encrypt)
add_executable(hello_c "${varve_SOURCE_DIR}/examples/c/hello.c")
target_link_libraries(hello_c PRIVATE varve::c)
add_executable(replicated_log "${varve_SOURCE_DIR}/examples/replicated_log.cpp")
target_link_libraries(replicated_log PRIVATE varve::raft)
