if(TARGET example_stream_pipeline)
  # The second run must print the words of both runs, each once.
  add_test(
    NAME "example: stream_pipeline processes each word once"
    COMMAND
      sh -c [[d=$(mktemp -d) && "$0" "$d" a b >/dev/null && out=$("$0" "$d" c | tr -d '\n'); rm -rf "$d"; test "$out" = ABC]]
      $<TARGET_FILE:example_stream_pipeline>)
  set_tests_properties("example: stream_pipeline processes each word once" PROPERTIES LABELS stream)
endif()

if(TARGET varve_raft)
  target_link_libraries(${target} PRIVATE varve::raft)
else()
  file(GLOB replicated "${CMAKE_CURRENT_LIST_DIR}/replicated/*_test.cpp")
  set_source_files_properties(${replicated} PROPERTIES HEADER_FILE_ONLY ON)
endif()
if(TARGET varve_tier)
  target_compile_definitions(${target} PRIVATE VARVE_TEST_TIER)
endif()
