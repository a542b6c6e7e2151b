if(TARGET example_stream_pipeline)
  # The second run must print the words of both runs, each once.
  add_test(
    NAME "example: stream_pipeline processes each word once"
    COMMAND
      sh -c [[d=$(mktemp -d) && "$0" "$d" a b >/dev/null && out=$("$0" "$d" c | tr -d '\n'); rm -rf "$d"; test "$out" = ABC]]
      $<TARGET_FILE:example_stream_pipeline>)
  set_tests_properties("example: stream_pipeline processes each word once" PROPERTIES LABELS stream)
endif()
