// Replaces the C library's sockets and event descriptors. A simulated thread gets no real socket.
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include <cstdarg>
#include <cstring>

#include "simos/network.hpp"
#include "simos/real.hpp"

using namespace varve::simos;

namespace {

Time deadline_after_ms(int timeout) {
  return timeout < 0 ? never : scheduler().now() + timeout * 1ms;
}

int copy_address(const sockaddr_in& address, sockaddr* out, socklen_t* size) {
  if (out == nullptr) return 0;
  std::memcpy(out, &address, std::min<std::size_t>(*size, sizeof address));
  out->sa_family = AF_INET;
  *size = sizeof address;
  return 0;
}

}  // namespace

extern "C" {

int socket(int family, int type, int protocol) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(socket)(family, type, protocol);
  if (family != AF_INET || (type & 0xF) != SOCK_STREAM) return result_of(EAFNOSUPPORT);
  return add_descriptor(std::make_shared<Socket>(*this_thread->process->host),
                        (type & SOCK_NONBLOCK) == 0);
}

int bind(int fd, const sockaddr* address, socklen_t size) noexcept {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(bind)(fd, address, size);
  return socket->bind(*reinterpret_cast<const sockaddr_in*>(address));
}

int listen(int fd, int backlog) noexcept {
  const auto socket = find_as<Socket>(fd);
  return socket ? socket->listen() : VARVE_REAL(listen)(fd, backlog);
}

int accept4(int fd, sockaddr* address, socklen_t* size, int flags) {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(accept4)(fd, address, size, flags);
  const auto accepted = socket->accept();
  if (!accepted) return -1;
  copy_address(accepted->remote, address, size);
  return add_descriptor(accepted, (flags & SOCK_NONBLOCK) == 0);
}

int accept(int fd, sockaddr* address, socklen_t* size) { return accept4(fd, address, size, 0); }

int connect(int fd, const sockaddr* address, socklen_t size) {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(connect)(fd, address, size);
  return socket->connect(*reinterpret_cast<const sockaddr_in*>(address));
}

int shutdown(int fd, int how) noexcept {
  const auto socket = find_as<Socket>(fd);
  return socket ? socket->shutdown(how) : VARVE_REAL(shutdown)(fd, how);
}

int getsockname(int fd, sockaddr* address, socklen_t* size) noexcept {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(getsockname)(fd, address, size);
  return copy_address(socket->local, address, size);
}

int getpeername(int fd, sockaddr* address, socklen_t* size) noexcept {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(getpeername)(fd, address, size);
  return copy_address(socket->remote, address, size);
}

int setsockopt(int fd, int level, int name, const void* value, socklen_t size) noexcept {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(setsockopt)(fd, level, name, value, size);
  if (level == IPPROTO_TCP && name == TCP_USER_TIMEOUT && *static_cast<const int*>(value) != 0)
    socket->gives_up_after = *static_cast<const int*>(value) * 1ms;
  return 0;
}

int getsockopt(int fd, int level, int name, void* value, socklen_t* size) noexcept {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(getsockopt)(fd, level, name, value, size);
  if (level != SOL_SOCKET || name != SO_ERROR) return result_of(ENOPROTOOPT);
  *static_cast<int*>(value) = socket->take_error();
  return 0;
}

ssize_t send(int fd, const void* data, size_t size, int flags) {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(send)(fd, data, size, flags);
  return socket->send({static_cast<const char*>(data), size}, flags);
}

ssize_t sendmsg(int fd, const msghdr* message, int flags) {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(sendmsg)(fd, message, flags);
  std::string all;
  for (const iovec& piece : std::span(message->msg_iov, message->msg_iovlen))
    all.append(static_cast<const char*>(piece.iov_base), piece.iov_len);
  return socket->send(all, flags);
}

ssize_t recv(int fd, void* out, size_t size, int flags) {
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(recv)(fd, out, size, flags);
  return socket->receive({static_cast<char*>(out), size}, flags);
}

ssize_t read(int fd, void* out, size_t size) {
  const auto descriptor = find_descriptor(fd);
  if (!descriptor) return VARVE_REAL(read)(fd, out, size);
  return descriptor->read({static_cast<char*>(out), size});
}

ssize_t write(int fd, const void* data, size_t size) {
  const auto descriptor = find_descriptor(fd);
  if (!descriptor) return VARVE_REAL(write)(fd, data, size);
  return descriptor->write({static_cast<const char*>(data), size});
}

int ioctl(int fd, unsigned long request, ...) noexcept {
  va_list list;
  va_start(list, request);
  int* const argument = va_arg(list, int*);
  va_end(list);
  const auto socket = find_as<Socket>(fd);
  if (!socket) return VARVE_REAL(ioctl)(fd, request, argument);
  if (request == FIONBIO) socket->blocks = *argument == 0;
  if (request == FIONREAD) *argument = static_cast<int>(socket->available());
  return result_of(request == FIONBIO || request == FIONREAD ? 0 : ENOTTY);
}

int fcntl(int fd, int command, ...) {
  va_list list;
  va_start(list, command);
  const long argument = va_arg(list, long);
  va_end(list);
  const auto descriptor = find_descriptor(fd);
  if (!descriptor) return VARVE_REAL(fcntl)(fd, command, argument);
  if (command == F_GETFL) return descriptor->blocks ? O_RDWR : O_RDWR | O_NONBLOCK;
  if (command == F_SETFL) descriptor->blocks = (argument & O_NONBLOCK) == 0;
  return result_of(command == F_SETFL || command == F_SETFD || command == F_GETFD ? 0 : EINVAL);
}

// Under another name, because the C library declares the array as write-only.
int simulated_poll(pollfd* polled, nfds_t count, int timeout) asm("poll");
int simulated_poll(pollfd* polled, nfds_t count, int timeout) {
  if (this_thread == nullptr) return VARVE_REAL(poll)(polled, count, timeout);
  for (const Time deadline = deadline_after_ms(timeout);; await_descriptors(deadline)) {
    int ready = 0;
    for (pollfd& one : std::span(polled, count)) {
      one.revents = static_cast<short>(one.fd < 0 ? 0 : POLLNVAL);
      if (const auto descriptor = find_descriptor(one.fd)) {
        descriptor->is_polled = true;
        one.revents = static_cast<short>(static_cast<int>(descriptor->events()) &
                                         (one.events | POLLERR | POLLHUP));
      }
      if (one.revents != 0) ++ready;
    }
    if (ready != 0 || scheduler().now() >= deadline) return ready;
  }
}

int epoll_create1(int flags) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(epoll_create1)(flags);
  return add_descriptor(std::make_shared<Epoll>());
}

int epoll_ctl(int fd, int operation, int watched, epoll_event* event) noexcept {
  const auto epoll = find_as<Epoll>(fd);
  if (!epoll) return VARVE_REAL(epoll_ctl)(fd, operation, watched, event);
  return epoll->control(operation, watched, event);
}

int epoll_wait(int fd, epoll_event* events, int count, int timeout) {
  const auto epoll = find_as<Epoll>(fd);
  if (!epoll) return VARVE_REAL(epoll_wait)(fd, events, count, timeout);
  return epoll->wait({events, static_cast<std::size_t>(count)}, deadline_after_ms(timeout));
}

int eventfd(unsigned count, int flags) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(eventfd)(count, flags);
  return add_descriptor(std::make_shared<Counter>(count), (flags & EFD_NONBLOCK) == 0);
}

int timerfd_create(int clock, int flags) noexcept {
  if (this_thread == nullptr) return VARVE_REAL(timerfd_create)(clock, flags);
  return add_descriptor(std::make_shared<Counter>(0), (flags & TFD_NONBLOCK) == 0);
}

int timerfd_settime(int fd, int flags, const itimerspec* time, itimerspec* before) noexcept {
  const auto timer = find_as<Counter>(fd);
  if (!timer) return VARVE_REAL(timerfd_settime)(fd, flags, time, before);
  const Time given = duration_of(time->it_value);
  const Time base = (flags & TFD_TIMER_ABSTIME) != 0 ? Time() : scheduler().now();
  timer->expire_at(given == Time() ? never : base + given);
  return 0;
}

}  // extern "C"
