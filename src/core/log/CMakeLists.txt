# Log, which composes the other folders.
target_sources(
  varve PRIVATE
  log.cpp
  log_append.cpp
  log_checkpoint.cpp
  log_lookup.cpp
  log_open.cpp
  log_pins.cpp
  log_readers.cpp
  log_store.cpp
  log_values.cpp
  open_wait.cpp
  write_ahead.cpp)
