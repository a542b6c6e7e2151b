# The varve command. It reaches logs and brokers through the public headers only, as any program would.

find_package(CLI11 REQUIRED)
find_package(date REQUIRED)
find_package(nlohmann_json REQUIRED)

function(varve_cli_set_up target)
  target_link_libraries(${target} PUBLIC varve::core fmt::fmt nlohmann_json::nlohmann_json)
  target_include_directories(${target} PUBLIC "${PROJECT_SOURCE_DIR}/src")
  set_target_properties(${target} PROPERTIES CXX_EXTENSIONS OFF CXX_VISIBILITY_PRESET hidden
                                             VISIBILITY_INLINES_HIDDEN ON)
  if(varve_cli_is_split)
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE ON)
  endif()
  varve_use_utf8(${target})
  varve_set_warnings(${target})
endfunction()

# The broker becomes a shared library, which needs position-independent code.
set(varve_cli_is_split FALSE)
if(VARVE_SPLIT_CLI AND TARGET varve_stream
   AND (BUILD_SHARED_LIBS OR CMAKE_POSITION_INDEPENDENT_CODE OR NOT DEFINED CMAKE_POSITION_INDEPENDENT_CODE))
  set(varve_cli_is_split TRUE)
endif()

# The commands on a log, and what all commands share. They need no module but compress.
file(GLOB sources CONFIGURE_DEPENDS *.cpp *.hpp)
list(FILTER sources EXCLUDE REGEX
     "/(all_commands|broker_tools|cluster[a-z_]*|key_file|main|manual|standard_streams)\\.cpp$")
add_library(varve_cli_log OBJECT ${sources})
varve_cli_set_up(varve_cli_log)
target_link_libraries(varve_cli_log PRIVATE CLI11::CLI11 date::date)
if(TARGET varve_compress)
  target_link_libraries(varve_cli_log PUBLIC varve::compress)
  target_compile_definitions(varve_cli_log PUBLIC VARVE_CLI_COMPRESS)
endif()
# These have heavy headers of their own and rarely change.
set_source_files_properties(command_line.cpp parse_time.cpp
                            PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

add_library(varve_cli_key_file OBJECT key_file.cpp)
varve_cli_set_up(varve_cli_key_file)
if(TARGET varve_encrypt)
  target_link_libraries(varve_cli_key_file PUBLIC varve::encrypt)
  target_compile_definitions(varve_cli_key_file PUBLIC VARVE_CLI_ENCRYPT)
endif()

# Every command, so that tests can reach it.
add_library(varve_cli_parts STATIC broker_tools.cpp manual.cpp)
varve_cli_set_up(varve_cli_parts)
target_link_libraries(varve_cli_parts PUBLIC varve_cli_log varve_cli_key_file)
varve_use_json(varve_cli_parts)
if(TARGET varve_raft)
  target_sources(varve_cli_parts PRIVATE cluster.cpp cluster_commands.cpp)
endif()
# Its private exit_for() would hide that of exit.hpp from the files after it.
set_source_files_properties(cluster.cpp PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)

# Links each of these modules that is built, and defines its macro, such as VARVE_CLI_STREAM.
function(varve_cli_use_modules)
  foreach(module IN LISTS ARGN)
    if(TARGET varve_${module})
      string(TOUPPER "${module}" name)
      target_link_libraries(varve_cli_parts PUBLIC varve::${module})
      target_compile_definitions(varve_cli_parts PUBLIC VARVE_CLI_${name})
    endif()
  endforeach()
endfunction()
varve_cli_use_modules(stream raft)

# Each folder adds its sources to varve_cli_parts if the modules that it needs are built.
foreach(folder IN ITEMS archive client serve)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory(${folder})
  endif()
endforeach()

add_executable(varve_cli main.cpp standard_streams.cpp)
varve_cli_set_up(varve_cli)
set_target_properties(varve_cli PROPERTIES OUTPUT_NAME varve)

if(VARVE_INSTALL)
  include(GNUInstallDirs)
  varve_find_own_libraries(varve_cli BINDIR)
  install(TARGETS varve_cli RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}" COMPONENT command)
endif()

if(varve_cli_is_split)
  include(split/split.cmake)
else()
  target_sources(varve_cli PRIVATE all_commands.cpp)
  target_link_libraries(varve_cli PRIVATE varve_cli_parts)
endif()
