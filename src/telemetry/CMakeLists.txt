# varve::telemetry: metrics and traces of a broker and its gateways.

if(NOT TARGET varve_stream)
  message(FATAL_ERROR "VARVE_WITH_TELEMETRY needs VARVE_WITH_STREAM")
endif()
find_package(CURL 7.87 REQUIRED) # earlier versions cannot abandon a DNS lookup
find_package(nlohmann_json REQUIRED)

file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/telemetry/*.hpp")

varve_add_component(
  telemetry
  TARGET varve_telemetry
  DESCRIPTION "Prometheus metrics and OpenTelemetry traces for varve's broker"
  SOURCES broker_metrics.cpp cluster_metrics.cpp
          collector.cpp
          monitor.cpp
          otlp.cpp
          request_metrics.cpp
          span.cpp
          tracer.cpp
  HEADERS ${headers}
  REQUIRES stream
  FIND_STATIC_DEPENDENCIES "CURL"
  PKG_CONFIG_STATIC_REQUIRES "libcurl")
target_link_libraries(
  varve_telemetry
  PUBLIC varve::stream
  PRIVATE CURL::libcurl)
target_include_directories(
  varve_telemetry SYSTEM
  PRIVATE $<TARGET_PROPERTY:nlohmann_json::nlohmann_json,INTERFACE_INCLUDE_DIRECTORIES>)
