# varve::kafka: serves a broker to Kafka clients.

if(NOT TARGET varve_auth)
  message(FATAL_ERROR "VARVE_WITH_KAFKA needs VARVE_WITH_STREAM and VARVE_WITH_AUTH")
endif()
find_package(re2 MODULE REQUIRED)
if(NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()

set(sources
    handlers/acls.cpp
    handlers/backup.cpp
    handlers/brokers.cpp
    handlers/cluster.cpp
    handlers/configs.cpp
    handlers/consumer_groups.cpp
    handlers/diagnostics.cpp
    handlers/disk.cpp
    handlers/features.cpp
    handlers/fetch.cpp
    handlers/groups.cpp
    handlers/metadata.cpp
    handlers/offsets.cpp
    handlers/offsets_topic.cpp
    handlers/partitions.cpp
    handlers/produce.cpp
    handlers/queue_work.cpp
    handlers/queues.cpp
    handlers/quorum.cpp
    handlers/quotas.cpp
    handlers/reports.cpp
    handlers/sasl.cpp
    handlers/search.cpp
    handlers/share_fetch.cpp
    handlers/share_groups.cpp
    handlers/topic_pattern.cpp
    handlers/topics.cpp
    handlers/transactions.cpp
    handlers/users.cpp
    api_table.cpp
    call.cpp
    client_quotas.cpp
    connection.cpp
    connection_set.cpp
    frame_reader.cpp
    presence.cpp
    produce_skimmer.cpp
    quota_table.cpp
    refused_batches.cpp
    reporter.cpp
    server.cpp
    settings.cpp
    share_sessions.cpp
    shared_address.cpp
    statistics.cpp
    throttle.cpp
    trace.cpp
    wire/codec.cpp)
file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/kafka/*.hpp")

varve_add_component(
  kafka
  TARGET varve_kafka
  DESCRIPTION "A server of the Kafka protocol for varve's broker"
  SOURCES ${sources}
  HEADERS ${headers}
  REQUIRES auth
  FIND_STATIC_DEPENDENCIES "OpenSSL 3" "fmt 9" "re2 MODULE"
  FIND_MODULES Findre2.cmake
  PKG_CONFIG_STATIC_REQUIRES "libssl" "libcrypto" "fmt" "re2")
target_link_libraries(
  varve_kafka
  PUBLIC varve::stream varve::auth
  PRIVATE fmt::fmt re2::re2)
varve_use_net(varve_kafka)
