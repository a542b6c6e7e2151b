# The mock service checks Content-MD5.
find_package(OpenSSL 3 REQUIRED)
target_link_libraries(${target} PRIVATE OpenSSL::Crypto)
if(TARGET varve_stream)
  target_link_libraries(${target} PRIVATE varve::stream)
else()
  set_source_files_properties(tier/broker_test.cpp PROPERTIES HEADER_FILE_ONLY ON)
endif()
if(TARGET varve_cluster)
  target_link_libraries(${target} PRIVATE varve::cluster)
else()
  set_source_files_properties(tier/damage_test.cpp tier/recovery_test.cpp tier/restore_test.cpp
                              PROPERTIES HEADER_FILE_ONLY ON)
endif()
if(TARGET varve_cli)
  add_test(NAME "archive: the commands"
           COMMAND Python3::Interpreter "${CMAKE_CURRENT_LIST_DIR}/test_commands.py")
  set_tests_properties("archive: the commands"
                       PROPERTIES LABELS tier ENVIRONMENT "VARVE=$<TARGET_FILE:varve_cli>")
endif()
