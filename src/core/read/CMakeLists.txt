# Readers, subscriptions and pins.
target_sources(
  varve PRIVATE
  follower.cpp
  pin.cpp
  reader.cpp
  reader_backward.cpp
  reader_commit.cpp
  shared_reader.cpp
  subscription.cpp
  watch.cpp)
