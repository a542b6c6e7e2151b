# The policy that the HTTP and gRPC servers share. It has no public API and is not installed: its
# objects become a hidden part of each library that uses it.

if(NOT TARGET varve_auth)
  return() # the module that needs it reports this
endif()

add_library(varve_gateway OBJECT caller.cpp read_cursor.cpp record_append.cpp topic_rules.cpp)
target_link_libraries(varve_gateway PRIVATE varve::stream varve::auth)
target_include_directories(varve_gateway PRIVATE "${PROJECT_SOURCE_DIR}/src")
set_target_properties(
  varve_gateway
  PROPERTIES CXX_EXTENSIONS OFF
             CXX_VISIBILITY_PRESET hidden
             VISIBILITY_INLINES_HIDDEN ON)
if(BUILD_SHARED_LIBS OR NOT DEFINED CMAKE_POSITION_INDEPENDENT_CODE)
  set_target_properties(varve_gateway PROPERTIES POSITION_INDEPENDENT_CODE ON)
endif()
varve_set_warnings(varve_gateway)
