# varve archive.
if(NOT TARGET varve_tier)
  return()
endif()
target_sources(varve_cli_parts PRIVATE archive.cpp)
target_link_libraries(varve_cli_parts PUBLIC varve::tier)
target_compile_definitions(varve_cli_parts PUBLIC VARVE_CLI_TIER)
