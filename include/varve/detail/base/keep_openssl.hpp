// Keeps OpenSSL usable until the process ends. Each module that uses it, directly or through libcurl
// or gRPC, includes this in a source file that is always linked.
//
// OpenSSL's first use registers an exit handler that shuts it down for good. That handler would run
// before the destructors of older globals, and while varve's threads are working. Only the first
// use can opt out, and that may be the application's, so this runs when the module is loaded.
#pragma once

#include <cstdint>

namespace varve::inline v0::detail {

// Weak, because libcurl may use another TLS library.
[[gnu::weak, gnu::visibility("default")]] int init_openssl(
    std::uint64_t options, const void* settings) __asm__("OPENSSL_init_crypto");

[[gnu::constructor(101)]] static inline void keep_openssl() noexcept {
  constexpr std::uint64_t no_exit_handler = 0x0008'0000;  // OPENSSL_INIT_NO_ATEXIT
  if (&init_openssl != nullptr) init_openssl(no_exit_handler, nullptr);
}

}  // namespace varve::inline v0::detail
