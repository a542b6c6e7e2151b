# Log, which composes the other folders.
target_sources(
  varve PRIVATE
  log.cpp
  log_append.cpp
  log_lookup.cpp
  log_open.cpp
  log_pins.cpp
  log_submit.cpp
  replica_reader.cpp
  replica_repair.cpp
  replica_writer.cpp)
