# An application with a handle of every module, which ends them at exit or in a handler.
set(modules auth cluster compress encrypt http kafka telemetry tier)
list(TRANSFORM modules PREPEND varve_)
foreach(module IN LISTS modules)
  if(NOT TARGET ${module})
    return()
  endif()
endforeach()

find_package(OpenSSL 3 REQUIRED)
add_executable(varve_lifetimes application.cpp)
target_link_libraries(varve_lifetimes PRIVATE ${modules} OpenSSL::Crypto)
# The system's gRPC is not instrumented, so ThreadSanitizer does not see its synchronization.
if(TARGET varve_grpc AND NOT CMAKE_CXX_FLAGS MATCHES "-fsanitize=thread")
  target_link_libraries(varve_lifetimes PRIVATE varve_grpc)
  target_compile_definitions(varve_lifetimes PRIVATE VARVE_TEST_WITH_GRPC)
endif()
set_target_properties(varve_lifetimes PROPERTIES CXX_EXTENSIONS OFF)
varve_set_warnings(varve_lifetimes)

foreach(owner IN ITEMS global append password download)
  set(name "lifetimes: nothing is lost when the last owner is ${owner}")
  add_test(NAME "${name}" COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/run.py"
                                  $<TARGET_FILE:varve_lifetimes> ${owner})
  set_tests_properties("${name}" PROPERTIES LABELS lifetimes TIMEOUT 300)
endforeach()
