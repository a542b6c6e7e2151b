# CPack settings: three Debian packages and a tarball. The preset `package` turns them on.

if(NOT (VARVE_INSTALL AND BUILD_SHARED_LIBS AND TARGET varve_cli AND TARGET varve_kafka))
  message(FATAL_ERROR "VARVE_PACKAGE needs VARVE_INSTALL, BUILD_SHARED_LIBS, VARVE_BUILD_CLI and "
                      "varve::kafka with its libraries; use the preset package")
endif()

set(VARVE_PACKAGE_MAINTAINER "varve developers <root@localhost>"
    CACHE STRING "The Maintainer field of the Debian packages")
set(VARVE_PACKAGE_REVISION 1 CACHE STRING "The Debian revision; raise it to replace an installed build")

set(varve_library "libvarve${varve_soversion}")

# The licences of the code that is compiled into the binaries, and of libraft, as Debian states them.
file(GLOB varve_notices
     /usr/share/doc/libasio-dev/copyright /usr/share/doc/libboost1.*[0-9]-dev/copyright
     /usr/share/doc/libcli11-dev/copyright /usr/share/doc/libfmt-dev/copyright
     /usr/share/doc/libhowardhinnant-date-dev/copyright /usr/share/doc/libraft-dev/copyright
     /usr/share/doc/libspdlog-dev/copyright /usr/share/doc/libutfcpp-dev/copyright
     /usr/share/doc/libxxhash-dev/copyright /usr/share/doc/nlohmann-json3-dev/copyright)
if(NOT varve_notices)
  message(WARNING "/usr/share/doc has no licences of varve's dependencies, so the packages lack them")
endif()
foreach(notice IN LISTS varve_notices)
  string(REGEX REPLACE "^/usr/share/doc/(.*)-dev/copyright$" "\\1" name "${notice}")
  file(REAL_PATH "${notice}" notice)
  install(FILES "${notice}" RENAME "${name}" DESTINATION "share/doc/${varve_library}/third-party" COMPONENT runtime)
endforeach()
# libraft's notice refers to these.
install(FILES /usr/share/common-licenses/GPL-3 /usr/share/common-licenses/LGPL-3 OPTIONAL
        DESTINATION "share/doc/${varve_library}/third-party" COMPONENT runtime)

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
set(CPACK_PACKAGE_FILE_NAME
    "varve-${PROJECT_VERSION}-${varve_system_ID}${varve_system_VERSION_ID}-${CMAKE_SYSTEM_PROCESSOR}")

set(CPACK_COMPONENTS_ALL runtime development command service)
set(CPACK_COMPONENT_RUNTIME_GROUP library)
set(CPACK_COMPONENT_DEVELOPMENT_GROUP headers)
set(CPACK_COMPONENT_COMMAND_GROUP program)
set(CPACK_COMPONENT_SERVICE_GROUP program)
set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_RELEASE "${VARVE_PACKAGE_REVISION}")
set(CPACK_DEBIAN_PACKAGE_CONTROL_STRICT_PERMISSION ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_GENERATE_SHLIBS ON)
list(TRANSFORM varve_modules PREPEND "${PROJECT_BINARY_DIR}/src/"
     OUTPUT_VARIABLE CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS)
list(APPEND CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS "${PROJECT_BINARY_DIR}")

set(varve_same_library "${varve_library} (= ${PROJECT_VERSION}-${VARVE_PACKAGE_REVISION})")

set(CPACK_DEBIAN_LIBRARY_PACKAGE_NAME "${varve_library}")
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_LIBRARY_DESCRIPTION "The shared libraries of the log and of its modules.")

set(CPACK_DEBIAN_HEADERS_PACKAGE_NAME libvarve-dev)
set(CPACK_DEBIAN_HEADERS_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_HEADERS_PACKAGE_DEPENDS "${varve_same_library}")
set(CPACK_DEBIAN_HEADERS_DESCRIPTION "C++20 headers, the CMake package and the pkg-config files.")

set(CPACK_DEBIAN_PROGRAM_PACKAGE_NAME varve)
set(CPACK_DEBIAN_PROGRAM_PACKAGE_SECTION database)
set(CPACK_DEBIAN_PROGRAM_PACKAGE_DEPENDS "${varve_same_library}, passwd")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_RECOMMENDS ca-certificates)
set(CPACK_DEBIAN_PROGRAM_DESCRIPTION "The varve command, and a systemd unit that runs the broker.")
set(CPACK_DEBIAN_PROGRAM_PACKAGE_CONTROL_EXTRA conffiles postinst postrm prerm)
list(TRANSFORM CPACK_DEBIAN_PROGRAM_PACKAGE_CONTROL_EXTRA
     PREPEND "${PROJECT_SOURCE_DIR}/packaging/debian/")

# Debian expects the licence of each package under the package's name.
install(FILES LICENSE RENAME copyright DESTINATION "share/doc/${varve_library}" COMPONENT runtime)
install(FILES LICENSE RENAME copyright DESTINATION share/doc/libvarve-dev COMPONENT development)
install(FILES LICENSE RENAME copyright DESTINATION share/doc/varve COMPONENT command)

include(CPack)
