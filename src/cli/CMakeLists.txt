# The varve command. It reaches logs and brokers through the public headers only, as any program would.

find_package(CLI11 REQUIRED)
find_package(date REQUIRED)
find_package(nlohmann_json REQUIRED)

# All but main, so that tests can reach it.
file(GLOB sources CONFIGURE_DEPENDS *.cpp *.hpp)
list(FILTER sources EXCLUDE REGEX "/(main|standard_streams)\\.cpp$")
if(NOT TARGET varve_raft)
  list(FILTER sources EXCLUDE REGEX "/cluster[a-z_]*\\.cpp$")
endif()
add_library(varve_cli_parts STATIC ${sources})
target_link_libraries(
  varve_cli_parts
  PUBLIC varve::core fmt::fmt nlohmann_json::nlohmann_json
  PRIVATE CLI11::CLI11 date::date)
varve_use_utf8(varve_cli_parts)
varve_use_json(varve_cli_parts)
target_include_directories(varve_cli_parts PUBLIC "${PROJECT_SOURCE_DIR}/src")
# These have heavy headers of their own and rarely change.
set_source_files_properties(command_line.cpp parse_time.cpp
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
# Its private exit_for() would hide that of exit.hpp from the files after it.
set_source_files_properties(cluster.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# Links each of these modules that is built, and defines its macro, such as VARVE_CLI_COMPRESS.
function(varve_cli_use_modules)
  foreach(module IN LISTS ARGN)
    if(TARGET varve_${module})
      string(TOUPPER "${module}" name)
      target_link_libraries(varve_cli_parts PUBLIC varve::${module})
      target_compile_definitions(varve_cli_parts PUBLIC VARVE_CLI_${name})
    endif()
  endforeach()
endfunction()
varve_cli_use_modules(compress encrypt stream raft)

# Each folder adds its sources to varve_cli_parts if the modules that it needs are built.
foreach(folder IN ITEMS archive client serve)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory(${folder})
  endif()
endforeach()

add_executable(varve_cli main.cpp standard_streams.cpp)
target_link_libraries(varve_cli PRIVATE varve_cli_parts)
set_target_properties(varve_cli PROPERTIES OUTPUT_NAME varve)

foreach(target IN ITEMS varve_cli_parts varve_cli)
  set_target_properties(${target} PROPERTIES CXX_EXTENSIONS OFF)
  varve_set_warnings(${target})
endforeach()

if(VARVE_INSTALL)
  include(GNUInstallDirs)
  varve_find_own_libraries(varve_cli BINDIR)
  install(TARGETS varve_cli RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT command)
endif()
