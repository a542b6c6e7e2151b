if(TARGET varve_encrypt)
  target_link_libraries(${target} PRIVATE varve::encrypt)
  target_compile_definitions(${target} PRIVATE VARVE_TEST_WITH_ENCRYPT)
endif()
