// A library for LD_PRELOAD that counts the syncs of a broker. The file that BENCH_SYNC_TALLY names
// grows by one byte with each.
#include <dlfcn.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cstdlib>

namespace {

void before_sync() {
  static const char* const tally = ::secure_getenv("BENCH_SYNC_TALLY");
  if (tally != nullptr) {
    static const int fd = ::open(tally, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
    if (::write(fd, ".", 1) != 1) std::abort();  // a count that is too low would meet its aim
  }
}

bool syncs_writes(int fd) { return (::fcntl(fd, F_GETFL) & O_DSYNC) != 0; }

// Calls the C library's version of `Function`.
template <auto Function, class... Arguments>
auto call_next(const char* name, bool syncs, Arguments... arguments) {
  static const auto next = reinterpret_cast<decltype(Function)>(::dlsym(RTLD_NEXT, name));
  if (syncs) before_sync();
  return next(arguments...);
}

}  // namespace

extern "C" {

int fsync(int fd) { return call_next<fsync>("fsync", true, fd); }
int fdatasync(int fd) { return call_next<fdatasync>("fdatasync", true, fd); }
int syncfs(int fd) noexcept { return call_next<syncfs>("syncfs", true, fd); }

int msync(void* address, size_t size, int flags) {
  return call_next<msync>("msync", (flags & MS_SYNC) != 0, address, size, flags);
}

ssize_t pwrite(int fd, const void* data, size_t size, off_t position) {
  return call_next<pwrite>("pwrite", syncs_writes(fd), fd, data, size, position);
}

ssize_t pwritev(int fd, const iovec* pieces, int count, off_t position) {
  return call_next<pwritev>("pwritev", syncs_writes(fd), fd, pieces, count, position);
}

}  // extern "C"
