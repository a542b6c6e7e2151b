# varve_doc_excerpt(<target> <page> <heading> <file>): lets the target include the first code block
# under that heading of a page in docs/ as <file>, so that a test runs what the manual shows.
function(varve_doc_excerpt target page heading file)
  set(page "${PROJECT_SOURCE_DIR}/docs/${page}")
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS "${page}")
  file(READ "${page}" text)
  string(REGEX MATCH "# ${heading}\n.*" text "${text}")
  if(NOT text MATCHES "```[a-z]+\n([^`]*)```")
    message(FATAL_ERROR "${page} has no code block under '${heading}'")
  endif()
  string(REGEX REPLACE "#include [^\n]*" "" code "${CMAKE_MATCH_1}")
  file(CONFIGURE OUTPUT "excerpts/${file}" CONTENT "@code@" @ONLY)
  target_include_directories(${target} PRIVATE "${CMAKE_CURRENT_BINARY_DIR}/excerpts")
endfunction()
