# Background maintenance: sealing, retention and compaction.
target_sources(
  varve PRIVATE
  local_position.cpp
  log_editor.cpp
  maintenance.cpp
  named_pins.cpp
  pin_file.cpp
  prefix_trimmer.cpp
  reader_pins.cpp
  reclaimer.cpp
  sealer.cpp
  segment_ages.cpp
  segment_prefix.cpp
  start_file.cpp
  value_codec.cpp
  value_file.cpp)
