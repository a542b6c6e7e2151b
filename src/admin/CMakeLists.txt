# Verification, salvage, snapshots and metrics.
target_sources(
  varve PRIVATE
  inspect.cpp
  metrics.cpp
  prometheus.cpp
  salvage.cpp
  snapshot.cpp)
