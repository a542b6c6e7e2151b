# Log, which composes the other folders.
target_sources(
  varve PRIVATE
  log.cpp
  log_open.cpp
  log_submit.cpp
  replica_writer.cpp)
