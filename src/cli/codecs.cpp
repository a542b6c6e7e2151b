#include "codecs.hpp"

#include <utility>

#include "broker_tools.hpp"

#ifdef VARVE_CLI_COMPRESS
#include "varve/compress/codecs.hpp"
#endif

namespace varve::cli {

#ifdef VARVE_CLI_COMPRESS

std::vector<std::shared_ptr<const Codec>> all_codecs() {
  auto codecs = compress::all_codecs();
  if (const Codec* const codec = varve_partition_codec())
    codecs.emplace_back(std::shared_ptr<void>(), codec);
  return codecs;
}

Result<Compression> parse_compression(std::string_view text) {
  return compress::parse_compression(text);
}

#else

std::vector<std::shared_ptr<const Codec>> all_codecs() { return {}; }

Result<Compression> parse_compression(std::string_view text) {
  if (text == "none") return Compression{};
  return Error(Errc::invalid_argument,
               "this build has no codecs; rebuild with -DVARVE_WITH_COMPRESS=ON");
}

#endif

Options looking(std::shared_ptr<const Cipher> cipher) {
  Options options;
  options.access = Access::read_only;
  options.cipher = std::move(cipher);
  options.keep_encryption = true;
  options.create = false;
  options.codecs = all_codecs();
  return options;
}

}  // namespace varve::cli
