# Verification, salvage, snapshots and metrics.
target_sources(
  varve PRIVATE
  frame_extent.cpp
  inspect.cpp
  join.cpp
  log_file.cpp
  log_status.cpp
  metrics.cpp
  prometheus.cpp
  salvage.cpp
  salvage_facts.cpp
  salvage_readers.cpp
  snapshot.cpp
  snapshot_head.cpp)
