# Three programs from the same objects, so that a call loads only the libraries that it needs:
#
#   varve                         the commands on a log
#   libvarve_command_encrypt.so   the same with OpenSSL, for --key-file
#   libvarve_command.so           every command
#
# A program that cannot serve a call loads a larger one by name, and runs it in the same process.

add_library(varve_cli_log_program OBJECT split/log_program.cpp)
varve_cli_set_up(varve_cli_log_program)
target_link_libraries(varve_cli_log_program PUBLIC ${CMAKE_DL_LIBS})
target_compile_definitions(varve_cli_log_program
                           PRIVATE VARVE_CLI_LIBRARY="libvarve_command.so.${PROJECT_VERSION}")

function(varve_cli_add_program target name)
  add_library(${target} SHARED ${ARGN})
  varve_cli_set_up(${target})
  set_target_properties(${target} PROPERTIES OUTPUT_NAME ${name} SOVERSION ${PROJECT_VERSION} BUILD_RPATH "$ORIGIN")
  add_dependencies(varve_cli ${target})
  if(VARVE_INSTALL)
    set_property(TARGET ${target} APPEND PROPERTY INSTALL_RPATH "$ORIGIN")
    install(TARGETS ${target} LIBRARY DESTINATION "${CMAKE_INSTALL_LIBDIR}" COMPONENT command NAMELINK_SKIP)
  endif()
endfunction()

function(varve_cli_link_log_program target)
  target_link_libraries(${target} PRIVATE varve_cli_log varve_cli_log_program)
  varve_use_json(${target})
endfunction()

varve_cli_add_program(varve_cli_all varve_command all_commands.cpp)
target_link_libraries(varve_cli_all PRIVATE varve_cli_parts)

varve_cli_link_log_program(varve_cli)
if(TARGET varve_encrypt)
  varve_cli_add_program(varve_cli_encrypt varve_command_encrypt)
  varve_cli_link_log_program(varve_cli_encrypt)
  target_link_libraries(varve_cli_encrypt PRIVATE varve_cli_key_file)
  target_sources(varve_cli PRIVATE split/without_encryption.cpp)
  target_compile_definitions(varve_cli PRIVATE
                             VARVE_CLI_ENCRYPT_LIBRARY="libvarve_command_encrypt.so.${PROJECT_VERSION}")
else()
  target_link_libraries(varve_cli PRIVATE varve_cli_key_file)
endif()

# The second entry serves a copy of the file.
set_target_properties(varve_cli PROPERTIES BUILD_RPATH "$ORIGIN;${CMAKE_CURRENT_BINARY_DIR}")
if(VARVE_INSTALL)
  file(RELATIVE_PATH way "${CMAKE_INSTALL_FULL_BINDIR}" "${CMAKE_INSTALL_FULL_LIBDIR}")
  set_property(TARGET varve_cli APPEND PROPERTY INSTALL_RPATH "$ORIGIN/${way}")
endif()
