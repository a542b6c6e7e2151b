# The append path.
target_sources(
  varve PRIVATE
  appender.cpp
  appender_replicated.cpp
  appender_roll.cpp
  gathering.cpp
  group_commit.cpp
  native_encoding.cpp)
