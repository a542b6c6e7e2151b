# Readers, subscriptions and pins.
target_sources(
  varve PRIVATE
  follower.cpp
  pin.cpp
  reader.cpp
  subscription.cpp)
