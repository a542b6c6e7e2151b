if(NOT TARGET varve_cli OR NOT VARVE_PLATFORM STREQUAL "linux")
  return()
endif()

set(modules contracts support cluster/clients)
list(TRANSFORM modules PREPEND "${PROJECT_SOURCE_DIR}/tests/")
list(JOIN modules ":" modules)
varve_add_table(
  "commands on a log" test_commands.py
  NEEDS varve_cli varve_encrypt
  ENVIRONMENT "VARVE=$<TARGET_FILE:varve_cli>" "WITH_ARCHIVE=$<$<TARGET_EXISTS:varve_tier>:1>" "PYTHONPATH=${modules}")
