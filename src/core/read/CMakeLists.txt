# Readers, subscriptions and pins.
target_sources(
  varve PRIVATE
  follower.cpp
  pin.cpp
  reader.cpp
  reader_commit.cpp
  subscription.cpp
  watch.cpp)
