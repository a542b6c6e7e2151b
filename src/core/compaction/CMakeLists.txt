# The feature that keeps only the latest record of each key.
target_sources(varve PRIVATE cleaner.cpp key_map.cpp key_spill.cpp log_compaction.cpp)
