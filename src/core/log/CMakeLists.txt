# Log, which composes the other folders.
target_sources(
  varve PRIVATE
  callback_appends.cpp
  image_checkpoint.cpp
  image_format.cpp
  image_receiver.cpp
  journal.cpp
  log.cpp
  log_append.cpp
  log_async.cpp
  log_checkpoint.cpp
  log_import.cpp
  log_keys.cpp
  log_lookup.cpp
  log_open.cpp
  log_pins.cpp
  log_readers.cpp
  log_replica_readers.cpp
  log_store.cpp
  log_values.cpp
  plain_image.cpp
  replica_image.cpp
  replica_reader.cpp
  replica_repair.cpp
  replica_writer.cpp
  write_ahead.cpp)
