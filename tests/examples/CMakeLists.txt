foreach(name IN ITEMS lsm_store outbox)
  add_test(NAME "examples: ${name} loses nothing when it is killed"
           COMMAND Python3::Interpreter "${CMAKE_CURRENT_SOURCE_DIR}/kill_examples.py" ${name}
                   $<TARGET_FILE:example_${name}>)
  set_tests_properties("examples: ${name} loses nothing when it is killed" PROPERTIES LABELS examples)
endforeach()
