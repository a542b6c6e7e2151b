# varve::stream: topics, consumer groups and transactions.

if(NOT TARGET varve_compress)
  message(FATAL_ERROR "VARVE_WITH_STREAM needs VARVE_WITH_COMPRESS=ON")
endif()
if(VARVE_USE_GOOGLE_CRC32C)
  find_package(Crc32c CONFIG REQUIRED)
  set_source_files_properties(format/crc.cpp PROPERTIES COMPILE_DEFINITIONS VARVE_USE_GOOGLE_CRC32C)
  set(crc_target Crc32c::crc32c)
  set(crc_dependencies FIND_STATIC_DEPENDENCIES "Crc32c CONFIG")
  if(NOT BUILD_SHARED_LIBS) # it has no pkg-config file
    list(APPEND crc_dependencies PKG_CONFIG_LIBS -lcrc32c)
  endif()
else()
  find_package(isal MODULE REQUIRED)
  set(crc_target isal::isal)
  set(crc_dependencies FIND_STATIC_DEPENDENCIES "isal MODULE" FIND_MODULES Findisal.cmake
                       PKG_CONFIG_STATIC_REQUIRES libisal)
endif()
if(NOT TARGET fmt::fmt)
  find_package(fmt 9 REQUIRED)
endif()

set(sources
    admin/cluster_health.cpp
    admin/group_lag.cpp
    admin/group_report.cpp
    admin/offset_reset.cpp
    admin/open_transactions.cpp
    admin/queue_changes.cpp
    admin/queue_resend.cpp
    admin/queue_status.cpp
    admin/topic_replication.cpp
    admin/topic_report.cpp
    backup/archive_download.cpp
    backup/backup_client.cpp
    backup/backup_contents.cpp
    backup/backup_relay.cpp
    backup/backup_server.cpp
    backup/backup_server_holds.cpp
    backup/backup_tables.cpp
    backup/backup_target.cpp
    backup/broker_directory.cpp
    backup/commit_gate.cpp
    backup/directory_tools.cpp
    backup/earlier_copies.cpp
    backup/file_download.cpp
    backup/file_outline.cpp
    backup/log_download.cpp
    backup/partition_copy.cpp
    backup/prepared_log.cpp
    backup/take_backup.cpp
    base/broker_clock.cpp
    base/broker_journal.cpp
    base/cache_identity.cpp
    base/directory_stamp.cpp
    base/disk_budget.cpp
    base/disk_probe.cpp
    base/error.cpp
    base/executor.cpp
    base/finding_board.cpp
    base/finding_history.cpp
    base/id_budget.cpp
    base/memory_limit.cpp
    base/metered_storage.cpp
    base/node_capacity.cpp
    base/outcomes.cpp
    base/own_files.cpp
    base/task_group.cpp
    base/timed_store.cpp
    base/turns.cpp
    base/volume.cpp
    client/async_appends.cpp
    client/broker.cpp
    client/checked_fetch.cpp
    client/consumer.cpp
    client/consumer_async.cpp
    client/declared_topics.cpp
    client/membership.cpp
    client/partitioner.cpp
    client/producer.cpp
    client/share_consumer.cpp
    client/wakeup.cpp
    coordinator/commit_marks.cpp
    coordinator/coordinator_shard.cpp
    coordinator/replicated_coordinator.cpp
    coordinator/slowest_readers.cpp
    format/aborted_list.cpp
    format/batch.cpp
    format/compacted_batch.cpp
    format/crc.cpp
    format/records.cpp
    format/resent_job.cpp
    format/stored_batch.cpp
    group/any_group.cpp
    group/assignors.cpp
    group/classic_bridge.cpp
    group/consumer_group.cpp
    group/consumer_heartbeat.cpp
    group/consumer_member.cpp
    group/consumer_protocol.cpp
    group/group.cpp
    group/group_cleanup.cpp
    group/group_coordinator.cpp
    group/group_offsets.cpp
    group/group_packing.cpp
    group/group_publication.cpp
    group/group_rewind.cpp
    group/offsets_log.cpp
    group/offsets_records.cpp
    group/offsets_topic.cpp
    group/packed_offsets.cpp
    group/target_planner.cpp
    health/causes.cpp
    health/known_findings.cpp
    health/probes.cpp
    node/disk_eviction.cpp
    node/disk_keeper.cpp
    node/disk_prober.cpp
    node/node_service.cpp
    node/local_catalog.cpp
    node/local_node.cpp
    node/node_findings.cpp
    node/hold_keeper.cpp
    node/hold_verdicts.cpp
    partition/append_queue.cpp
    partition/damage_watch.cpp
    partition/fetch.cpp
    partition/fetch_session.cpp
    partition/flusher.cpp
    partition/local_partition.cpp
    partition/local_partition_open.cpp
    partition/partition.cpp
    partition/partition_compaction.cpp
    partition/partition_findings.cpp
    partition/partition_holding.cpp
    partition/partition_holds.cpp
    partition/partition_log.cpp
    partition/partition_reader.cpp
    partition/partition_space.cpp
    partition/partition_state.cpp
    partition/producer_snapshots.cpp
    partition/producer_state.cpp
    partition/read_ahead.cpp
    partition/replica_selector.cpp
    partition/replicated_partition.cpp
    partition/replicated_partition_append.cpp
    partition/replicated_partition_replay.cpp
    partition/side_files.cpp
    partition/tiering.cpp
    partition/time_index.cpp
    partition/time_index_file.cpp
    partition/time_range_lookup.cpp
    partition/transaction_checks.cpp
    partition/write_cache.cpp
    search/backward_scan.cpp
    search/batch_scanner.cpp
    search/json_escapes.cpp
    search/scan_steps.cpp
    search/search_cursor.cpp
    search/searcher.cpp
    search/text_finder.cpp
    search/topic_scan.cpp
    share/dead_letter_copier.cpp
    share/group_settings.cpp
    share/queue_topics.cpp
    share/share_batches.cpp
    share/share_coordinator.cpp
    share/share_format.cpp
    share/share_group.cpp
    share/share_members.cpp
    share/share_partition.cpp
    share/share_runs.cpp
    share/share_session.cpp
    share/share_store.cpp
    table/replicated_table.cpp
    table/table.cpp
    table/table_format.cpp
    tiering/tier_metrics.cpp
    topic/batch_check.cpp
    topic/broker_options.cpp
    topic/broker_settings.cpp
    topic/catalog.cpp
    topic/deletion_warnings.cpp
    topic/metadata_format.cpp
    topic/topic_rules.cpp
    topic/topic_settings.cpp
    transaction/fewer_syncs.cpp
    transaction/id_cleanup.cpp
    transaction/producer_ids.cpp
    transaction/transaction_coordinator.cpp
    transaction/transaction_listing.cpp
    transaction/transaction_record.cpp)
set(requires core compress)
if(TARGET varve_tier)
  list(
    APPEND
    sources
    tiering/archive_head.cpp
    tiering/archive_link.cpp
    tiering/bucket.cpp
    tiering/continuation.cpp
    tiering/copy_check.cpp
    tiering/head_follower.cpp
    tiering/head_leader.cpp
    tiering/head_listing.cpp
    tiering/fingerprints.cpp
    tiering/first_head.cpp
    tiering/history_match.cpp
    tiering/undone_deletion.cpp
    tiering/local_lookup.cpp
    tiering/log_comparison.cpp
    tiering/object_deleter.cpp
    tiering/object_times.cpp
    tiering/overdue_retention.cpp
    tiering/sign_of_life.cpp
    tiering/store_owner.cpp
    tiering/tier_manager.cpp
    tiering/tier_records.cpp
    tiering/tiered_partition.cpp
    tiering/topic_upkeep.cpp
    tiering/uploader.cpp)
  list(APPEND requires tier)
else()
  list(APPEND sources tiering/no_tiering.cpp)
endif()
file(GLOB headers CONFIGURE_DEPENDS "${PROJECT_SOURCE_DIR}/include/varve/stream/*.hpp")

varve_add_component(
  stream
  TARGET varve_stream
  DESCRIPTION "Topics, consumer groups and transactions on varve's logs"
  SOURCES ${sources}
  HEADERS ${headers}
  REQUIRES ${requires}
  ${crc_dependencies}
  FIND_STATIC_DEPENDENCIES "fmt 9"
  PKG_CONFIG_STATIC_REQUIRES "fmt")
target_link_libraries(
  varve_stream
  PUBLIC varve::core varve::compress
  PRIVATE ${crc_target} fmt::fmt)
if(TARGET varve_tier)
  target_link_libraries(varve_stream PUBLIC varve::tier)
endif()
varve_use_utf8(varve_stream)
