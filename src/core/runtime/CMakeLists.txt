# Errors, clocks, checksums and threads: what must be compiled or exist once.
target_sources(
  varve PRIVATE
  background_thread.cpp
  batch.cpp
  bytes.cpp
  certificates.cpp
  checksum.cpp
  checksum_avx2.cpp
  checksum_avx512.cpp
  clock.cpp
  direct_buffer.cpp
  dispose.cpp
  doorbell.cpp
  error.cpp
  event_count.cpp
  event_table.cpp
  handler_queue.cpp
  open_segments.cpp
  process.cpp
  result.cpp
  service_thread.cpp
  tasks.cpp
  thread_exit.cpp)
