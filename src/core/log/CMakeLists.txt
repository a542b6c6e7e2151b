# Log, which composes the other folders.
target_sources(
  varve PRIVATE
  key_index.cpp
  key_scanner.cpp
  log.cpp
  log_append.cpp
  log_checkpoint.cpp
  log_lookup.cpp
  log_open.cpp
  log_pins.cpp
  log_readers.cpp
  log_settings.cpp
  log_store.cpp
  log_values.cpp
  write_ahead.cpp)
