# The feature that lists, verifies and retires the keys of a log's cipher.
target_sources(varve PRIVATE log_keys.cpp)
