# The JSON form of a record, for the command and the HTTP server. It has no public API and is not
# installed: its objects become a hidden part of each target that uses it.

find_package(nlohmann_json REQUIRED)
find_package(simdjson REQUIRED)
if(NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()

add_library(varve_json OBJECT json_parser.cpp json_time.cpp json_writer.cpp record_json.cpp)
# The only file that includes the large header of simdjson.
set_source_files_properties(json_parser.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
target_link_libraries(
  varve_json PRIVATE varve::core fmt::fmt nlohmann_json::nlohmann_json simdjson::simdjson)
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
  find_package(simdjson REQUIRED)
  target_sources(${target} PRIVATE $<TARGET_OBJECTS:varve_json>)
  target_link_libraries(${target} PRIVATE $<BUILD_INTERFACE:nlohmann_json::nlohmann_json>
                                          simdjson::simdjson)
endfunction()
