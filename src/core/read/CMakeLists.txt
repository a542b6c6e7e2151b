# Readers, subscriptions and pins.
target_sources(
  varve PRIVATE
  follower.cpp
  pin.cpp
  reader.cpp
  reader_batch.cpp
  reader_commit.cpp
  reader_seek.cpp
  subscription.cpp
  watch.cpp)
