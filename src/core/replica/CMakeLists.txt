# The feature that keeps a log like its other replicas, through a Replicator.
target_sources(
  varve PRIVATE
  appender_replicated.cpp
  image_checkpoint.cpp
  image_format.cpp
  image_receiver.cpp
  log_import.cpp
  plain_image.cpp
  replica.cpp
  replica_image.cpp
  replica_named_readers.cpp
  replica_reader.cpp
  replica_repair.cpp
  replica_writer.cpp)
