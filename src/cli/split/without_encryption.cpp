// Loading OpenSSL would add a third to the time of a short call, so --key-file has its own program.
#include "cli/codecs.hpp"
#include "hand_over.hpp"

namespace varve::cli {

Result<std::shared_ptr<const Cipher>> load_cipher(std::string_view /*file*/) {
  throw HandOver{VARVE_CLI_ENCRYPT_LIBRARY};
}

}  // namespace varve::cli
