// The two messages of a SCRAM client: any bytes. A login succeeds only with a proof for the whole
// exchange, and a well-formed exchange with such a proof always succeeds.
#include <cstdint>
#include <string>

#include "auth/crypto.hpp"
#include "auth/scram.hpp"
#include "common/base64.hpp"
#include "fuzz/fuzz.hpp"

namespace varve {
namespace {

constexpr std::uint8_t uses_sha_512 = 1;
constexpr std::uint8_t adds_proof = 2;  // mutations alone never find a valid one
constexpr std::uint8_t adds_nonce = 4;  // with the header, so that the rest is an extension
constexpr std::string_view server_nonce = "3rfcNHYJY1ZVvWVs7j";

class KnownUser {
 public:
  explicit KnownUser(auth::Mechanism mechanism)
      : mechanism_(mechanism),
        salted_(auth::salt_password(mechanism, "pencil", "0123456789abcdef", 4096)),
        credential_(
            auth::credential_from_salted_password(mechanism, salted_, "0123456789abcdef", 4096)
                .value()) {}

  const auth::Credential& credential() const { return credential_; }

  std::string proof(const std::string& transcript) const {
    std::string key = auth::hmac(mechanism_, salted_, "Client Key");
    const std::string signature = auth::hmac(mechanism_, credential_.stored_key, transcript);
    for (std::size_t i = 0; i < key.size(); ++i) key[i] = static_cast<char>(key[i] ^ signature[i]);
    return key;
  }
  std::string verifier(const std::string& transcript) const {
    return "v=" + common::to_base64(auth::hmac(mechanism_, credential_.server_key, transcript));
  }

 private:
  auth::Mechanism mechanism_;
  std::string salted_;
  auth::Credential credential_;
};

void check_login(std::uint8_t mode, const std::string& first, std::string last) {
  static const KnownUser users[] = {KnownUser(auth::Mechanism::scram_sha_256),
                                    KnownUser(auth::Mechanism::scram_sha_512)};
  const KnownUser& user = users[mode & uses_sha_512];
  auth::ScramServer server([&](std::string_view) { return user.credential(); },
                           std::string(server_nonce));
  const auto challenge = server.first(first);
  fuzz::must(server.has_started() == challenge.has_value(), "a refused login has not started");
  if (!challenge) return;
  fuzz::must(!server.user().empty(), "a login has a user");
  const std::string nonce = challenge->substr(0, challenge->find(','));
  fuzz::must(nonce.starts_with("r=") && nonce.ends_with(server_nonce) &&
                 std::ranges::count(*challenge, ',') == 2,
             "a client cannot add attributes to the challenge");

  const std::size_t header_size = first.find(',', first.find(',') + 1) + 1;
  const std::string before = first.substr(header_size) + "," + *challenge + ",";
  if ((mode & adds_nonce) != 0)
    last = "c=" + common::to_base64(first.substr(0, header_size)) + "," + nonce + "," + last;
  if ((mode & adds_proof) != 0) last += ",p=" + common::to_base64(user.proof(before + last));
  const auto reply = server.last(last);
  if ((mode & adds_nonce) != 0 && (mode & adds_proof) != 0)
    fuzz::must(reply.has_value(), "the right password logs in");
  if (!reply) return;
  const std::size_t proof_at = last.rfind(",p=");
  const std::string transcript = before + last.substr(0, proof_at);
  fuzz::must(common::from_canonical_base64(last.substr(proof_at + 3)) == user.proof(transcript),
             "a login has the proof of its exchange");
  fuzz::must(last.substr(0, proof_at).find(server_nonce) != std::string::npos,
             "a login repeats the server's nonce");
  fuzz::must(*reply == user.verifier(transcript), "the server proves that it has the credential");
}

}  // namespace

std::map<std::string, fuzz::Buffer> fuzz::seeds() {
  std::map<std::string, Buffer> seeds;
  const auto add = [&](const std::string& name, std::uint8_t mode, const std::string& messages) {
    put_number(seeds["seed-" + name], mode);
    put_bytes(seeds["seed-" + name], bytes(messages));
  };
  const std::string nonce = "abc" + std::string(server_nonce);
  add("plain", adds_proof, "n,,n=user,r=abc\nc=biws,r=" + nonce);
  add("repeated-nonce", adds_proof | uses_sha_512, "n,,n=user,r=abc\nc=biws,r=abc" + nonce);
  add("escapes", adds_proof | adds_nonce, "y,a=a=2Cb=3D,n=a=2Cb=3D,r=abc,x=1\ny=2");
  add("wrong-proof", 0, "n,,n=user,r=abc\nc=biws,r=" + nonce + ",p=" + std::string(43, 'A') + "=");
  return seeds;
}

}  // namespace varve

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace varve;
  fuzz::Input input(fuzz::input_bytes(data, size));
  const auto mode = input.number<std::uint8_t>();
  const std::string_view messages = text(input.rest());
  const std::size_t split = std::min(messages.find('\n'), messages.size());
  check_login(mode, std::string(messages.substr(0, split)),
              std::string(messages.substr(std::min(split + 1, messages.size()))));
  return 0;
}
