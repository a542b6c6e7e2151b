// Makes a system call fail for the rest of the process. Use it in a Child.
#pragma once

#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>

#include <array>
#include <cstddef>
#include <cstdint>

namespace varve::test {

// `action` is one of SECCOMP_RET_*.
inline bool filter_call(unsigned number, unsigned action) {
  constexpr auto load = static_cast<std::uint16_t>(BPF_LD | BPF_W | BPF_ABS);
  constexpr auto jump = static_cast<std::uint16_t>(BPF_JMP | BPF_JEQ | BPF_K);
  constexpr auto answer = static_cast<std::uint16_t>(BPF_RET | BPF_K);
  std::array<sock_filter, 4> filter{{{load, 0, 0, offsetof(seccomp_data, nr)},
                                     {jump, 0, 1, number},
                                     {answer, 0, 0, action},
                                     {answer, 0, 0, SECCOMP_RET_ALLOW}}};
  const sock_fprog program{filter.size(), filter.data()};
  return ::prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
         ::prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0;
}

// From here on the kernel answers a system call with an error, as an older one would.
inline bool refuse_call(unsigned number, unsigned error) {
  return filter_call(number, SECCOMP_RET_ERRNO | error);
}

}  // namespace varve::test
