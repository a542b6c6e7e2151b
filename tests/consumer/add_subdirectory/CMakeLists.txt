# Embeds varve, and makes sure that nothing but the target arrives.
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES CXX)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

set(watched_variables
    CMAKE_BUILD_TYPE
    CMAKE_CXX_FLAGS
    CMAKE_CXX_STANDARD
    CMAKE_CXX_EXTENSIONS
    CMAKE_CXX_VISIBILITY_PRESET
    CMAKE_INSTALL_LIBDIR
    CMAKE_MODULE_PATH
    CMAKE_POSITION_INDEPENDENT_CODE
    CMAKE_RUNTIME_OUTPUT_DIRECTORY
    CMAKE_UNITY_BUILD
    BUILD_SHARED_LIBS
    BUILD_TESTING)
set(watched_properties COMPILE_DEFINITIONS COMPILE_OPTIONS INCLUDE_DIRECTORIES LINK_LIBRARIES
                       LINK_OPTIONS TESTS)

function(take_snapshot result)
  set(snapshot "")
  foreach(variable IN LISTS watched_variables)
    if(DEFINED ${variable})
      list(APPEND snapshot "${variable}=${${variable}}")
    endif()
  endforeach()
  foreach(property IN LISTS watched_properties)
    get_directory_property(value ${property})
    list(APPEND snapshot "${property}=${value}")
  endforeach()
  set(${result} "${snapshot}" PARENT_SCOPE)
endfunction()

function(expect what actual expected)
  if(NOT "${actual}" STREQUAL "${expected}")
    message(SEND_ERROR "${what}: '${actual}' instead of '${expected}'")
  endif()
endfunction()

# varve's headers and sources have padding, and hello.cpp has none.
set(warnings -Wall -Wextra -Werror -Werror=padded)
add_compile_options(${warnings})

take_snapshot(before)
add_subdirectory(../../.. varve)
take_snapshot(after)
expect("settings around varve" "${after}" "${before}")

get_property(targets DIRECTORY ../../.. PROPERTY BUILDSYSTEM_TARGETS)
expect("targets of varve" "${targets}" "varve")
get_property(subdirectories DIRECTORY ../../.. PROPERTY SUBDIRECTORIES)
list(FILTER subdirectories EXCLUDE REGEX "/src/core/[a-z]+$")
get_directory_property(root DIRECTORY ../../.. SOURCE_DIR)
expect("subdirectories of varve" "${subdirectories}" "${root}/cmake/dependencies")
foreach(property IN ITEMS BUILDSYSTEM_TARGETS SUBDIRECTORIES TESTS)
  get_directory_property(value DIRECTORY "${root}/cmake/dependencies" ${property})
  expect("${property} of varve's search for dependencies" "${value}" "")
endforeach()
get_property(tests DIRECTORY ../../.. PROPERTY TESTS)
expect("tests of varve" "${tests}" "")
foreach(property IN ITEMS COMPILE_OPTIONS LINK_OPTIONS INTERFACE_COMPILE_OPTIONS INTERFACE_LINK_OPTIONS)
  set(expected_${property} "value-NOTFOUND")
endforeach()
set(expected_COMPILE_OPTIONS ${warnings} -w)
foreach(language IN ITEMS C CXX) # this project has no build type
  list(PREPEND expected_COMPILE_OPTIONS "$<$<AND:$<CONFIG:>,$<COMPILE_LANGUAGE:${language}>>:-O2>")
endforeach()
if(NOT BUILD_SHARED_LIBS) # only what drops unused code
  list(APPEND expected_COMPILE_OPTIONS -ffunction-sections -fdata-sections)
  set(expected_INTERFACE_LINK_OPTIONS "$<$<NOT:$<BOOL:$<TARGET_PROPERTY:VARVE_KEEP_SECTIONS>>>:LINKER:--gc-sections>")
endif()
foreach(property IN ITEMS COMPILE_OPTIONS LINK_OPTIONS INTERFACE_COMPILE_OPTIONS INTERFACE_LINK_OPTIONS)
  get_target_property(value varve ${property})
  expect("varve's ${property}" "${value}" "${expected_${property}}")
endforeach()
get_target_property(value varve INTERFACE_COMPILE_FEATURES)
expect("varve's compile features" "${value}" "cxx_std_20")

# Install rules would be in this script.
file(GENERATE OUTPUT "${CMAKE_BINARY_DIR}/expect_nothing_installed.cmake" CONTENT [[
file(STRINGS "varve/cmake_install.cmake" rules REGEX "file\\(INSTALL")
if(rules)
  message(FATAL_ERROR "varve installs files as a subproject: ${rules}")
endif()
]])

add_executable(hello ../../../examples/hello.cpp)
target_link_libraries(hello PRIVATE varve::core)
add_custom_command(
  TARGET hello
  POST_BUILD
  COMMAND "${CMAKE_COMMAND}" -P expect_nothing_installed.cmake
  WORKING_DIRECTORY "${CMAKE_BINARY_DIR}")
