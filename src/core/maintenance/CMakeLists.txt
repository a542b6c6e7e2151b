# Background maintenance: sealing, retention and compaction.
target_sources(
  varve PRIVATE
  chores.cpp
  chores_checkpoints.cpp
  chores_commands.cpp
  cleaner.cpp
  key_map.cpp
  key_spill.cpp
  log_structure.cpp
  named_pins.cpp
  pin_file.cpp
  reader_pins.cpp
  segment_ages.cpp
  segment_prefix.cpp
  tail_editor.cpp
  trimmer.cpp)
