# CPack settings: Debian packages and a tarball. The presets `package` and `core` turn them on.

if(NOT (VARVE_INSTALL AND BUILD_SHARED_LIBS AND TARGET varve_c) OR (TARGET varve_cli AND NOT TARGET varve_kafka))
  message(FATAL_ERROR "VARVE_PACKAGE needs VARVE_INSTALL, BUILD_SHARED_LIBS, VARVE_WITH_C and, for the command, "
                      "varve::kafka with its libraries; use the preset package or core")
endif()

set(VARVE_PACKAGE_MAINTAINER "varve developers <root@localhost>"
    CACHE STRING "The Maintainer field of the Debian packages")
set(VARVE_PACKAGE_REVISION 1 CACHE STRING "The Debian revision; raise it to replace an installed build")

set(varve_core_package "libvarve${varve_soversion}")
set(varve_modules_package "libvarve-modules${varve_soversion}")
get_target_property(varve_c_soversion varve_c SOVERSION)
set(varve_c_package "libvarve-c${varve_c_soversion}")

set(varve_has_modules FALSE)
foreach(module IN LISTS varve_modules)
  if(TARGET varve::${module} AND NOT module STREQUAL "c")
    set(varve_has_modules TRUE)
  endif()
endforeach()

# The licences of the code that is compiled into the binaries, and of libraft, as Debian states them.
file(GLOB varve_notices
     /usr/share/doc/libasio-dev/copyright /usr/share/doc/libboost1.*[0-9]-dev/copyright
     /usr/share/doc/libcli11-dev/copyright /usr/share/doc/libfmt-dev/copyright
     /usr/share/doc/libhowardhinnant-date-dev/copyright /usr/share/doc/libraft-dev/copyright
     /usr/share/doc/libsimdjson-dev/copyright
     /usr/share/doc/libspdlog-dev/copyright /usr/share/doc/libutfcpp-dev/copyright
     /usr/share/doc/libxxhash-dev/copyright /usr/share/doc/nlohmann-json3-dev/copyright)
if(NOT varve_notices)
  message(WARNING "/usr/share/doc has no licences of varve's dependencies, so the packages lack them")
endif()
foreach(notice IN LISTS varve_notices)
  string(REGEX REPLACE "^/usr/share/doc/(.*)-dev/copyright$" "\\1" name "${notice}")
  file(REAL_PATH "${notice}" notice)
  if(name STREQUAL "libxxhash")
    install(FILES "${notice}" RENAME "${name}" DESTINATION "share/doc/${varve_core_package}/third-party"
            COMPONENT core_runtime)
  elseif(varve_has_modules)
    install(FILES "${notice}" RENAME "${name}" DESTINATION "share/doc/${varve_modules_package}/third-party"
            COMPONENT runtime)
  endif()
endforeach()
if(TARGET varve_raft) # libraft's notice refers to these
  install(FILES /usr/share/common-licenses/GPL-3 /usr/share/common-licenses/LGPL-3 OPTIONAL
          DESTINATION "share/doc/${varve_modules_package}/third-party" COMPONENT runtime)
endif()

set(CPACK_GENERATOR DEB TGZ)
set(CPACK_PACKAGE_CONTACT "${VARVE_PACKAGE_MAINTAINER}")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "durable commit log and Kafka-compatible broker")
set(CPACK_RESOURCE_FILE_LICENSE "${PROJECT_SOURCE_DIR}/LICENSE")
set(CPACK_STRIP_FILES ON)
set(CPACK_VERBATIM_VARIABLES ON)
# Whatever the builder's umask.
set(CPACK_INSTALL_DEFAULT_DIRECTORY_PERMISSIONS OWNER_READ OWNER_WRITE OWNER_EXECUTE GROUP_READ
                                                GROUP_EXECUTE WORLD_READ WORLD_EXECUTE)
# The binaries use this distribution's shared libraries, so the tarball's name says which it is.
cmake_host_system_information(RESULT varve_system QUERY DISTRIB_INFO)
set(varve_tarball varve)
if(NOT varve_has_modules)
  set(varve_tarball varve-core)
endif()
set(CPACK_PACKAGE_FILE_NAME
    "${varve_tarball}-${PROJECT_VERSION}-${varve_system_ID}${varve_system_VERSION_ID}-${CMAKE_SYSTEM_PROCESSOR}")

set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_RELEASE "${VARVE_PACKAGE_REVISION}")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
list(TRANSFORM varve_modules PREPEND "${PROJECT_BINARY_DIR}/src/"
     OUTPUT_VARIABLE CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS)
list(APPEND CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS "${PROJECT_BINARY_DIR}")

# varve_debian_package(<name> SECTION <section> DESCRIPTION <text> COMPONENTS <install component>...
#                      [WITH <package of this build>...] [DEPENDS <other package>...])
macro(varve_debian_package name)
  cmake_parse_arguments(arg "" "SECTION;DESCRIPTION" "COMPONENTS;WITH;DEPENDS" ${ARGN})
  string(MAKE_C_IDENTIFIER "${name}" group)
  string(TOUPPER "${group}" group)
  foreach(component IN LISTS arg_COMPONENTS)
    list(APPEND CPACK_COMPONENTS_ALL ${component})
    string(TOUPPER "${component}" component)
    set(CPACK_COMPONENT_${component}_GROUP ${group})
  endforeach()
  list(TRANSFORM arg_WITH APPEND " (= ${PROJECT_VERSION}-${VARVE_PACKAGE_REVISION})")
  string(JOIN ", " CPACK_DEBIAN_${group}_PACKAGE_DEPENDS ${arg_WITH} ${arg_DEPENDS})
  set(CPACK_DEBIAN_${group}_PACKAGE_NAME ${name})
  set(CPACK_DEBIAN_${group}_PACKAGE_SECTION ${arg_SECTION})
  set(CPACK_DEBIAN_${group}_DESCRIPTION "${arg_DESCRIPTION}")
  # Debian expects the licence of each package under the package's name.
  list(GET arg_COMPONENTS 0 component)
  install(FILES LICENSE RENAME copyright DESTINATION "share/doc/${name}" COMPONENT ${component})
endmacro()

set(CPACK_COMPONENTS_ALL "")
varve_debian_package(${varve_core_package} SECTION libs COMPONENTS core_runtime
                     DESCRIPTION "The shared library of the log.")
# Apart from the core, whose packages of two versions can be installed side by side.
varve_debian_package(${varve_c_package} SECTION libs COMPONENTS c_runtime WITH ${varve_core_package}
                     DESCRIPTION "The shared library of the log's C API.")
varve_debian_package(libvarve-core-dev SECTION libdevel COMPONENTS core_development
                     WITH ${varve_core_package} ${varve_c_package}
                     DESCRIPTION "The log's C++20 and C headers, CMake package and pkg-config files.")

if(varve_has_modules)
  varve_debian_package(${varve_modules_package} SECTION libs COMPONENTS runtime WITH ${varve_core_package}
                       DESCRIPTION "The shared libraries of the modules.")
  varve_debian_package(libvarve-dev SECTION libdevel COMPONENTS development
                       WITH libvarve-core-dev ${varve_modules_package}
                       DESCRIPTION "The modules' headers, CMake components and pkg-config files.")
endif()

if(TARGET varve_cli)
  varve_debian_package(varve SECTION database COMPONENTS command service
                       WITH ${varve_core_package} ${varve_modules_package} DEPENDS passwd
                       DESCRIPTION "The varve command, and a systemd unit that runs the broker.")
  set(CPACK_DEBIAN_VARVE_PACKAGE_RECOMMENDS ca-certificates)
  set(CPACK_DEBIAN_VARVE_PACKAGE_CONTROL_EXTRA conffiles postinst postrm prerm)
  list(TRANSFORM CPACK_DEBIAN_VARVE_PACKAGE_CONTROL_EXTRA PREPEND "${PROJECT_SOURCE_DIR}/packaging/debian/")
endif()

include(CPack)
