# cmake -D source=... -D binary=... -D generator=... -D compiler=... -P later_version.cmake
#
# Configures copies of varve with later versions, and asks their package version files for 0.1.

file(REMOVE_RECURSE "${binary}")
foreach(part IN ITEMS CMakeLists.txt LICENSE cmake include src)
  file(COPY "${source}/${part}" DESTINATION "${binary}/source")
endforeach()
file(WRITE "${binary}/consumer/CMakeLists.txt" [[
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES NONE)
find_package(varve 0.1 REQUIRED PATHS "${CMAKE_SOURCE_DIR}" NO_DEFAULT_PATH)
if(NOT varve_VERSION STREQUAL EXPECTED)
  message(FATAL_ERROR "found ${varve_VERSION} instead of ${EXPECTED}")
endif()
find_package(varve 0.1...<0.2 QUIET PATHS "${CMAKE_SOURCE_DIR}" NO_DEFAULT_PATH)
if(varve_FOUND)
  message(FATAL_ERROR "${EXPECTED} is outside the requested range")
endif()
]])
file(TOUCH "${binary}/consumer/varveConfig.cmake")

foreach(version IN ITEMS 0.2.0 1.0.0)
  file(WRITE "${binary}/source/include/varve/version.hpp"
       "#define VARVE_VERSION_STRING \"${version}\"\n")
  execute_process(
    COMMAND "${CMAKE_COMMAND}" -G "${generator}" -S "${binary}/source" -B "${binary}/build"
            "-DCMAKE_CXX_COMPILER=${compiler}" -DVARVE_BUILD_CLI=OFF -DVARVE_BUILD_EXAMPLES=OFF
            -DVARVE_BUILD_TESTS=OFF
    COMMAND_ERROR_IS_FATAL ANY)
  file(COPY_FILE "${binary}/build/varveConfigVersion.cmake"
       "${binary}/consumer/varveConfigVersion.cmake")
  execute_process(
    COMMAND "${CMAKE_COMMAND}" -G "${generator}" -S "${binary}/consumer" -B "${binary}/${version}"
            -DEXPECTED=${version}
    COMMAND_ERROR_IS_FATAL ANY)
endforeach()
