#include "codecs.hpp"

#ifdef VARVE_CLI_COMPRESS
#include "varve/compress/codecs.hpp"
#endif
#ifdef VARVE_CLI_ENCRYPT
#include "varve/encrypt/keys.hpp"
#endif
#ifdef VARVE_CLI_STREAM
#include "varve/stream/codec.hpp"
#endif

namespace varve::cli {

#ifdef VARVE_CLI_COMPRESS

std::vector<std::shared_ptr<const Codec>> all_codecs() {
  auto codecs = compress::all_codecs();
#ifdef VARVE_CLI_STREAM
  codecs.push_back(stream::batch_codec());
#endif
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

Result<std::shared_ptr<const Cipher>> load_cipher([[maybe_unused]] std::string_view file) {
#ifdef VARVE_CLI_ENCRYPT
  return encrypt::load_key_file(file);
#else
  return Error(Errc::invalid_argument,
               "this build has no encryption; rebuild with -DVARVE_WITH_ENCRYPT=ON");
#endif
}

Options looking() {
  Options options;
  options.access = Access::read_only;
  options.create = false;
  options.codecs = all_codecs();
  return options;
}

}  // namespace varve::cli
