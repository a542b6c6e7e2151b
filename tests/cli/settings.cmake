add_test(NAME "cli: shell completion and the manual page"
         COMMAND Python3::Interpreter -B "${folder}/test_completion.py" -v)
set_tests_properties("cli: shell completion and the manual page"
                     PROPERTIES LABELS cli ENVIRONMENT "VARVE=$<TARGET_FILE:varve_cli>")
