# Install rules for everything but the libraries and the command itself.
#
# The install components are runtime, development, command and service. A plain `cmake --install`
# leaves out service, which writes to /etc. With VARVE_PACKAGE, the core and the C API are in core_runtime,
# c_runtime and core_development.

include(GNUInstallDirs)

if(NOT VARVE_PACKAGE) # which has a copy in each package
  install(FILES LICENSE DESTINATION "${CMAKE_INSTALL_DOCDIR}" COMPONENT runtime)
endif()

if(NOT TARGET varve_cli)
  return()
endif()

# The command generates these, so it must run on the build machine.
if(NOT CMAKE_CROSSCOMPILING)
  set(varve_generated "${PROJECT_BINARY_DIR}/command_files")
  file(MAKE_DIRECTORY "${varve_generated}")
  add_custom_command(
    OUTPUT "${varve_generated}/varve.1.gz" "${varve_generated}/varve.bash"
           "${varve_generated}/varve.zsh"
    COMMAND "${CMAKE_COMMAND}" -D "varve=$<TARGET_FILE:varve_cli>" -P
            "${CMAKE_CURRENT_LIST_DIR}/write_command_files.cmake"
    DEPENDS varve_cli $<TARGET_NAME_IF_EXISTS:varve_cli_all> "${CMAKE_CURRENT_LIST_DIR}/write_command_files.cmake"
    WORKING_DIRECTORY "${varve_generated}"
    COMMENT "Generating the manual page and the completion scripts"
    VERBATIM)
  add_custom_target(varve_command_files ALL DEPENDS "${varve_generated}/varve.1.gz")
  set(VARVE_ZSH_COMPLETION_DIR "${CMAKE_INSTALL_DATAROOTDIR}/zsh/site-functions"
      CACHE STRING "Where the zsh completion is installed, relative to the prefix")
  install(FILES "${varve_generated}/varve.1.gz" DESTINATION "${CMAKE_INSTALL_MANDIR}/man1"
          COMPONENT command)
  install(FILES "${varve_generated}/varve.bash" RENAME varve COMPONENT command
          DESTINATION "${CMAKE_INSTALL_DATAROOTDIR}/bash-completion/completions")
  install(FILES "${varve_generated}/varve.zsh" RENAME _varve COMPONENT command
          DESTINATION "${VARVE_ZSH_COMPLETION_DIR}")
endif()

if(TARGET varve_kafka)
  install(FILES packaging/varve.json packaging/systemd/varve.service COMPONENT command
          DESTINATION "${CMAKE_INSTALL_DATADIR}/varve")
  install(FILES packaging/varve.json DESTINATION /etc/varve COMPONENT service EXCLUDE_FROM_ALL)
  install(FILES packaging/systemd/varve.service DESTINATION lib/systemd/system COMPONENT service
          EXCLUDE_FROM_ALL)
endif()
