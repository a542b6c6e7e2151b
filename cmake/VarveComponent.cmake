# The one place where a library of varve is made, exported and installed.
#
#   varve_add_component(<name> TARGET <target> DESCRIPTION <text>
#                       SOURCES <file>... HEADERS <file>...
#                       [C_ABI <number>]                        for C programs; its SONAME has that number
#                       [REQUIRES <component>...]               components that come with this one
#                       [FIND_DEPENDENCIES <package>...]        what its users must find
#                       [FIND_STATIC_DEPENDENCIES <package>...] ... when it is a static library
#                       [FIND_MODULES <file>...]                of cmake/, to find them by
#                       [PKG_CONFIG_STATIC_REQUIRES <module>...] [PKG_CONFIG_LIBS <flag>...])
#
# makes <target>, known as varve::<name> here and to find_package(varve COMPONENTS <name>). Static or
# shared is BUILD_SHARED_LIBS' choice.
#
#   varve_use_utf8(<target>)
#
# lets <target> include common/utf8.hpp. Its users need no utfcpp, which has only headers.
#
#   varve_drop_unused_code(<target>)
#
# makes a program that links the static <target> leave out the functions and data that it does not use.
#
#   varve_find_own_libraries(<target> <BINDIR or LIBDIR>)
#
# lets what is installed there find the shared libraries of varve's, wherever all of it is moved.
#
#   varve_install_package()
#
# installs what makes find_package(varve) work; call it once, after the components.

include_guard()

# Part of every shared library's name: an ABI is kept within a minor version until 1.0.
if(PROJECT_VERSION_MAJOR EQUAL 0)
  set(varve_soversion "0.${PROJECT_VERSION_MINOR}")
else()
  set(varve_soversion "${PROJECT_VERSION_MAJOR}")
endif()

if(APPLE)
  set(varve_drop_sections_flag -dead_strip)
else()
  set(varve_drop_sections_flag --gc-sections)
endif()

function(varve_add_component name)
  cmake_parse_arguments(
    PARSE_ARGV 1 arg "" "TARGET;DESCRIPTION;C_ABI"
    "SOURCES;HEADERS;REQUIRES;FIND_DEPENDENCIES;FIND_STATIC_DEPENDENCIES;FIND_MODULES;PKG_CONFIG_STATIC_REQUIRES;PKG_CONFIG_LIBS"
  )
  set(target ${arg_TARGET})

  add_library(${target} ${arg_SOURCES})
  add_library(varve::${name} ALIAS ${target})
  # CMake 3.22 has no file sets, and ignores those of an installed package.
  if(CMAKE_VERSION VERSION_GREATER_EQUAL 3.23)
    target_sources(
      ${target} PUBLIC FILE_SET HEADERS BASE_DIRS "${PROJECT_SOURCE_DIR}/include" FILES
                       ${arg_HEADERS})
  else()
    target_include_directories(${target} PUBLIC "$<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/include>")
  endif()
  target_include_directories(${target} PRIVATE "${PROJECT_SOURCE_DIR}/src")
  set_target_properties(
    ${target}
    PROPERTIES EXPORT_NAME ${name}
               LINKER_LANGUAGE CXX
               CXX_EXTENSIONS OFF
               CXX_VISIBILITY_PRESET hidden
               VISIBILITY_INLINES_HIDDEN ON
               VERSION ${PROJECT_VERSION}
               SOVERSION ${varve_soversion})
  if(arg_C_ABI)
    target_compile_features(${target} PRIVATE cxx_std_20)
    set_target_properties(${target} PROPERTIES VERSION ${arg_C_ABI}.${PROJECT_VERSION}
                                               SOVERSION ${arg_C_ABI})
  else()
    target_compile_features(${target} PUBLIC cxx_std_20)
  endif()
  if(NOT DEFINED CMAKE_POSITION_INDEPENDENT_CODE)
    # So that a static varve can be part of somebody's shared library.
    set_target_properties(${target} PROPERTIES POSITION_INDEPENDENT_CODE ON)
  endif()
  varve_set_warnings(${target})

  get_target_property(type ${target} TYPE)
  if(type STREQUAL "SHARED_LIBRARY")
    target_compile_definitions(${target} PUBLIC VARVE_SHARED)
  endif()

  if(VARVE_INSTALL)
    varve_install_component()
  endif()
endfunction()

function(varve_use_utf8 target)
  if(NOT TARGET utf8cpp AND NOT TARGET utf8cpp::utf8cpp)
    find_package(utf8cpp REQUIRED)
  endif()
  set(utf8 utf8cpp)
  if(TARGET utf8cpp::utf8cpp)
    set(utf8 utf8cpp::utf8cpp)
  endif()
  target_include_directories(${target} SYSTEM
                             PRIVATE $<TARGET_PROPERTY:${utf8},INTERFACE_INCLUDE_DIRECTORIES>)
endfunction()

# Uses the variables of varve_add_component, the only caller.
macro(varve_install_component)
  include(GNUInstallDirs)
  set(package_dir "${CMAKE_INSTALL_LIBDIR}/cmake/varve")
  if(arg_REQUIRES)
    varve_find_own_libraries(${target} LIBDIR)
  endif()

  # The core and the C API have Debian packages of their own.
  set(runtime runtime)
  set(development development)
  if(VARVE_PACKAGE AND name MATCHES "^(core|c)$")
    set(runtime ${name}_runtime)
    set(development core_development)
  endif()

  if(CMAKE_VERSION VERSION_GREATER_EQUAL 3.23)
    set(header_set FILE_SET HEADERS DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}" COMPONENT ${development})
  else()
    set(header_set "")
    foreach(header IN LISTS arg_HEADERS)
      cmake_path(GET header PARENT_PATH folder)
      file(RELATIVE_PATH folder "${PROJECT_SOURCE_DIR}/include" "${folder}")
      install(FILES "${header}" DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}/${folder}" COMPONENT ${development})
    endforeach()
  endif()
  install(
    TARGETS ${target}
    EXPORT varve-${name}
    RUNTIME DESTINATION "${CMAKE_INSTALL_BINDIR}"
    LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT ${runtime} NAMELINK_COMPONENT ${development}
    ARCHIVE DESTINATION "${CMAKE_INSTALL_LIBDIR}"
    ${header_set}
    INCLUDES DESTINATION "${CMAKE_INSTALL_INCLUDEDIR}")
  install(
    EXPORT varve-${name}
    FILE varve-${name}-targets.cmake
    NAMESPACE varve::
    DESTINATION "${package_dir}"
    COMPONENT ${development})

  set(dependencies ${arg_FIND_DEPENDENCIES})
  if(type STREQUAL "STATIC_LIBRARY")
    list(APPEND dependencies ${arg_FIND_STATIC_DEPENDENCIES})
  endif()
  list(TRANSFORM dependencies REPLACE "(.+)" "find_dependency(\\1)\n")
  set(load_required "")
  foreach(required IN LISTS arg_REQUIRES)
    foreach(part IN ITEMS dependencies targets)
      string(APPEND load_required
             "include(\"\${CMAKE_CURRENT_LIST_DIR}/varve-${required}-${part}.cmake\")\n")
    endforeach()
  endforeach()
  foreach(module IN LISTS arg_FIND_MODULES)
    install(FILES "${PROJECT_SOURCE_DIR}/cmake/${module}" DESTINATION "${package_dir}")
  endforeach()
  set(dependencies_file "${PROJECT_BINARY_DIR}/varve-${name}-dependencies.cmake")
  file(WRITE "${dependencies_file}" ${load_required} ${dependencies})
  install(FILES "${dependencies_file}" DESTINATION "${package_dir}" COMPONENT ${development})

  # One .pc file a component; core's is varve.pc.
  if(name STREQUAL "core")
    set(pc_name varve)
  else()
    set(pc_name varve-${name})
  endif()
  set(pc_description "${arg_DESCRIPTION}")
  list(TRANSFORM arg_REQUIRES PREPEND "varve-" OUTPUT_VARIABLE pc_requires)
  list(JOIN arg_PKG_CONFIG_LIBS " " pc_libs)
  set(pc_libs "-l${target} ${pc_libs}")
  set(pc_cflags "")
  if(type STREQUAL "SHARED_LIBRARY")
    set(pc_cflags "-DVARVE_SHARED")
    list(TRANSFORM pc_requires REPLACE "^varve-core$" "varve")
  else()
    # Not Requires.private: nobody who takes what was built should have to know how.
    list(APPEND pc_requires ${arg_PKG_CONFIG_STATIC_REQUIRES})
  endif()
  list(JOIN pc_requires ", " pc_requires)
  # Relative to where the .pc file lies, so that an installed varve can be moved.
  set(pc_prefix "${CMAKE_INSTALL_PREFIX}")
  cmake_path(IS_RELATIVE CMAKE_INSTALL_LIBDIR relocatable)
  if(relocatable)
    file(RELATIVE_PATH up "/${CMAKE_INSTALL_LIBDIR}/pkgconfig" "/")
    string(REGEX REPLACE "/$" "" up "${up}")
    set(pc_prefix "\${pcfiledir}/${up}")
  endif()
  foreach(dir IN ITEMS LIBDIR INCLUDEDIR)
    cmake_path(APPEND pc_${dir} "\${prefix}" "${CMAKE_INSTALL_${dir}}")
  endforeach()
  if(name STREQUAL "core" AND type STREQUAL "STATIC_LIBRARY")
    # The modules require this one, without the flag: Go's cgo would refuse it in varve-c.
    varve_install_pc_file(varve-core)
    string(APPEND pc_libs " -Wl,${varve_drop_sections_flag}")
  endif()
  varve_install_pc_file(${pc_name})
endmacro()

# Uses the variables of varve_install_component, the only caller.
function(varve_install_pc_file pc_name)
  configure_file("${PROJECT_SOURCE_DIR}/cmake/varve.pc.in" "${PROJECT_BINARY_DIR}/${pc_name}.pc"
                 @ONLY)
  install(FILES "${PROJECT_BINARY_DIR}/${pc_name}.pc"
          DESTINATION "${CMAKE_INSTALL_LIBDIR}/pkgconfig" COMPONENT ${development})
endfunction()

function(varve_drop_unused_code target)
  get_target_property(type ${target} TYPE)
  if(NOT type STREQUAL "STATIC_LIBRARY")
    return()
  endif()
  target_compile_options(${target} PRIVATE -ffunction-sections -fdata-sections)
  # The property is that of the application's target.
  set(option "$<$<NOT:$<BOOL:$<TARGET_PROPERTY:VARVE_KEEP_SECTIONS>>>:LINKER:${varve_drop_sections_flag}>")
  if(varve_IS_TOP_LEVEL) # not for varve's own programs, which use most of the core
    set(option "$<INSTALL_INTERFACE:${option}>")
  endif()
  target_link_options(${target} INTERFACE "${option}")
endfunction()

function(varve_find_own_libraries target dir)
  if(BUILD_SHARED_LIBS AND NOT DEFINED CMAKE_INSTALL_RPATH)
    include(GNUInstallDirs)
    file(RELATIVE_PATH way "${CMAKE_INSTALL_FULL_${dir}}" "${CMAKE_INSTALL_FULL_LIBDIR}")
    set(origin "$ORIGIN")
    if(APPLE)
      set(origin "@loader_path")
    endif()
    set_target_properties(${target} PROPERTIES INSTALL_RPATH "${origin}/${way}")
  endif()
endfunction()

function(varve_install_package)
  include(GNUInstallDirs)
  include(CMakePackageConfigHelpers)
  set(package_dir "${CMAKE_INSTALL_LIBDIR}/cmake/varve")
  configure_package_config_file(
    "${PROJECT_SOURCE_DIR}/cmake/varveConfig.cmake.in" "${PROJECT_BINARY_DIR}/varveConfig.cmake"
    INSTALL_DESTINATION "${package_dir}" NO_SET_AND_CHECK_MACRO)
  write_basic_package_version_file(
    "${PROJECT_BINARY_DIR}/varveConfigVersion.cmake"
    VERSION ${PROJECT_VERSION}
    COMPATIBILITY AnyNewerVersion) # a release keeps what the last one's manual shows
  set(development development)
  if(VARVE_PACKAGE)
    set(development core_development)
  endif()
  install(FILES "${PROJECT_BINARY_DIR}/varveConfig.cmake" "${PROJECT_BINARY_DIR}/varveConfigVersion.cmake"
          DESTINATION "${package_dir}" COMPONENT ${development})
endfunction()
