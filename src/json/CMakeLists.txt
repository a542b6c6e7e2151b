# The JSON form of a record, for the command and the HTTP server. It has no public API and is not
# installed: its objects become a hidden part of each target that uses it.

find_package(date REQUIRED)
find_package(nlohmann_json REQUIRED)
if(NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()

add_library(varve_json OBJECT json_text.cpp record_json.cpp)
target_link_libraries(
  varve_json PRIVATE varve::core fmt::fmt nlohmann_json::nlohmann_json date::date)
varve_use_utf8(varve_json)
target_include_directories(varve_json PRIVATE "${PROJECT_SOURCE_DIR}/src")
set_target_properties(
  varve_json
  PROPERTIES CXX_EXTENSIONS OFF
             CXX_VISIBILITY_PRESET hidden
             VISIBILITY_INLINES_HIDDEN ON)
if(BUILD_SHARED_LIBS OR NOT DEFINED CMAKE_POSITION_INDEPENDENT_CODE)
  set_target_properties(varve_json PROPERTIES POSITION_INDEPENDENT_CODE ON)
endif()
varve_set_warnings(varve_json)

# Lets `target`, which must link fmt, include and call json/.
function(varve_use_json target)
  find_package(nlohmann_json REQUIRED)
  target_sources(${target} PRIVATE $<TARGET_OBJECTS:varve_json>)
  target_link_libraries(${target} PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>)
endfunction()
