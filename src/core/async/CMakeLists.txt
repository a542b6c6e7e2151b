# The feature that appends and syncs without blocking the caller.
target_sources(varve PRIVATE async_appends.cpp log_async.cpp)
