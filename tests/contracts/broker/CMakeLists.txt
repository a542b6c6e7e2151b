# The columns of the three tables that need a broker.

foreach(target IN ITEMS varve_cli varve_kafka varve_http varve_grpc)
  if(NOT TARGET ${target})
    return()
  endif()
endforeach()

add_executable(varve_broker_probe probe.cpp)
target_link_libraries(varve_broker_probe PRIVATE varve::kafka varve::http varve::grpc)
target_compile_options(varve_broker_probe PRIVATE -O0)
varve_set_warnings(varve_broker_probe)

foreach(name IN ITEMS reading writing commands)
  varve_add_table(
    "${name}, with a broker" test_${name}.py
    NEEDS varve_cli varve_broker_probe
    ENVIRONMENT "VARVE=$<TARGET_FILE:varve_cli>" "PROBE=$<TARGET_FILE:varve_broker_probe>")
endforeach()
