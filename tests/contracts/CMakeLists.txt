# The contracts that every interface keeps, as tables. See table.py.

set(VARVE_TEST_SYSTEM_PYTHON /usr/bin/python3 CACHE FILEPATH "A Python with the Kafka clients")

# varve_add_table(<name> <file> [NEEDS <target>...] [ENVIRONMENT <NAME=value>...])
# The test exists only if all of its targets do.
function(varve_add_table name file)
  cmake_parse_arguments(PARSE_ARGV 2 arg "" "" "NEEDS;ENVIRONMENT")
  foreach(target IN LISTS arg_NEEDS)
    if(NOT TARGET ${target})
      return()
    endif()
  endforeach()
  add_dependencies(varve_contracts_needs ${arg_NEEDS})
  set(modules "${CMAKE_CURRENT_FUNCTION_LIST_DIR}" "${PROJECT_SOURCE_DIR}/tests/support")
  list(JOIN modules ":" modules)
  add_test(NAME "contracts: ${name}" COMMAND "${VARVE_TEST_SYSTEM_PYTHON}" -B "${CMAKE_CURRENT_SOURCE_DIR}/${file}")
  set_tests_properties("contracts: ${name}" PROPERTIES LABELS contracts ENVIRONMENT
                                                       "PYTHONPATH=${modules};${arg_ENVIRONMENT}")
endfunction()

add_custom_target(varve_contracts_needs ALL)
foreach(folder IN ITEMS reading writing commands broker)
  if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
    add_subdirectory(${folder})
  endif()
endforeach()
