# Background maintenance: sealing, retention and compaction.
target_sources(
  varve PRIVATE
  chores.cpp
  cleaner.cpp
  compactor.cpp
  key_map.cpp
  log_structure.cpp
  trimmer.cpp)
