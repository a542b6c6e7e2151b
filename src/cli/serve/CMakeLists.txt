# `varve serve`.

if(NOT TARGET varve_kafka)
  target_sources(varve_cli_parts PRIVATE unavailable.cpp)
  return()
endif()

if(TARGET varve_telemetry)
  target_sources(varve_cli_parts PRIVATE telemetry_component.cpp)
endif()

find_package(spdlog REQUIRED)
target_sources(
  varve_cli_parts
  PRIVATE cluster_settings.cpp
          config_file.cpp
          configuration.cpp
          grpc_listener.cpp
          http_listeners.cpp
          kafka_listener.cpp
          kafka_settings.cpp
          line_queue.cpp
          memory_defaults.cpp
          oauth_settings.cpp
          security_settings.cpp
          serve.cpp
          server_log.cpp
          settings.cpp
          topic_declarations.cpp)
target_link_libraries(
  varve_cli_parts
  PUBLIC varve::kafka
  PRIVATE spdlog::spdlog)
target_compile_definitions(varve_cli_parts PUBLIC VARVE_CLI_SERVE)
if(TARGET varve_tier)
  target_sources(varve_cli_parts PRIVATE tier_component.cpp)
endif()
varve_cli_use_modules(telemetry http grpc)
