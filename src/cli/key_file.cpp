// Apart from codecs.cpp, because only a program that has this file loads OpenSSL.
#include "codecs.hpp"

#ifdef VARVE_CLI_ENCRYPT
#include "varve/encrypt/keys.hpp"
#endif

namespace varve::cli {

Result<std::shared_ptr<const Cipher>> load_cipher([[maybe_unused]] std::string_view file) {
#ifdef VARVE_CLI_ENCRYPT
  return encrypt::load_key_file(file);
#else
  return Error(Errc::invalid_argument,
               "this build has no encryption; rebuild with -DVARVE_WITH_ENCRYPT=ON");
#endif
}

}  // namespace varve::cli
