# The feature that makes the appends to many logs durable with one sync.
target_sources(varve PRIVATE journal.cpp)
