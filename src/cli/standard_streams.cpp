// Keeps the number of a closed standard stream from being reused. gRPC opens a descriptor before
// main(), and `varve append <&-` would otherwise wait for input from that.
#include <fcntl.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace varve::cli {
namespace {

// Reads and writes on an O_PATH descriptor fail with EBADF, as they do on a closed one. This runs
// before any library is initialized, so it makes raw system calls.
__attribute__((no_sanitize("address", "thread"))) void reserve_standard_streams() {
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; ++fd)
    if (::syscall(SYS_fcntl, fd, F_GETFD) < 0) ::syscall(SYS_openat, AT_FDCWD, "/", O_PATH);
}

[[gnu::used, gnu::section(".preinit_array")]] void (*before_libraries)() = reserve_standard_streams;

}  // namespace
}  // namespace varve::cli
