# The append path.
target_sources(
  varve PRIVATE
  appender.cpp
  appender_background.cpp
  appender_flush.cpp
  appender_pause.cpp
  appender_roll.cpp
  appender_space.cpp
  file_watch.cpp
  native_encoding.cpp
  write_out.cpp)
