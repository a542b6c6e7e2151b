# The storage backends: files, memory, and the simulated disk for fault tests.
target_sources(
  varve PRIVATE
  faulty_storage.cpp
  file_access.cpp
  file_lock.cpp
  file_stamp.cpp
  held_locks.cpp
  file_storage.cpp
  memory_storage.cpp
  open_wait.cpp
  posix_file.cpp
  reader_lock.cpp
  sigbus_guard.cpp
  simulated_disk.cpp
  simulated_file.cpp
  storage.cpp
  writer_queue.cpp)
