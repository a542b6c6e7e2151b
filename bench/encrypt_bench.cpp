// What encryption adds to appends with Ack::os and to scans, beside AES-256-GCM alone.
#include <openssl/evp.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include <varve/encrypt/keys.hpp>
#include <varve/log.hpp>

#include "support/files.hpp"
#include "support/payload.hpp"

namespace {

using namespace bench;

constexpr std::size_t record_bytes = 100;
std::uint64_t record_count() { return scaled(9'000) * 100; }

varve::Log open_log(const Directory& directory, bool encrypted) {
  varve::encrypt::Key key{1};
  key.secret.fill(std::byte{7});
  varve::Options options;
  if (encrypted) options.cipher = varve::encrypt::make_cipher({&key, 1}, 1).value();
  return varve::Log::open(directory.path(), options).value();
}

void fill(varve::Log& log, const Payload& payload, std::size_t batch_records) {
  std::vector<varve::Record> batch(batch_records);
  for (std::uint64_t number = 0; number < record_count();) {
    for (varve::Record& record : batch) record.value = varve::bytes(payload(number++));
    require(log.append(batch, {varve::Ack::os}).value().end.value == number, "wrong offset");
  }
}

void append(Sample& sample, std::size_t batch_records, bool encrypted) {
  const Directory directory;
  const Payload payload(record_bytes);
  varve::Log log = open_log(directory, encrypted);
  sample.time(record_count(), [&] { fill(log, payload, batch_records); });
}

void scan(Sample& sample, bool encrypted) {
  const Directory directory;
  const Payload payload(record_bytes);
  varve::Log log = open_log(directory, encrypted);
  fill(log, payload, 100);
  log.sync().value();
  const auto scan_all = [&] {
    varve::Reader reader = log.reader({0});
    std::uint64_t number = 0;
    for (const varve::RecordView& record : reader)
      payload.check(number++, varve::text(*record.value));
    require(number == record_count(), "records are missing");
  };
  scan_all();
  sample.time(record_count(), scan_all);
}

// One message for each batch, with a prepared key and a counter as the nonce.
void openssl(Sample& sample, std::size_t batch_records) {
  const std::unique_ptr<EVP_CIPHER_CTX, decltype(&EVP_CIPHER_CTX_free)> context(
      EVP_CIPHER_CTX_new(), EVP_CIPHER_CTX_free);
  const std::array<unsigned char, 32> key{7};
  const std::vector<unsigned char> in(batch_records * record_bytes);
  std::vector<unsigned char> out(in.size());
  std::array<unsigned char, 16> tag{};
  std::array<std::uint64_t, 2> nonce{};
  EVP_CIPHER_CTX* const gcm = context.get();
  require(EVP_EncryptInit_ex2(gcm, EVP_aes_256_gcm(), key.data(), nullptr, nullptr) == 1, "no AES");
  sample.time(record_count(), [&] {
    for (int size = 0; nonce[0] < record_count(); nonce[0] += batch_records) {
      const auto* const iv = reinterpret_cast<const unsigned char*>(nonce.data());
      require(EVP_EncryptInit_ex2(gcm, nullptr, nullptr, iv, nullptr) == 1 &&
                  EVP_EncryptUpdate(gcm, out.data(), &size, in.data(),
                                    static_cast<int>(in.size())) == 1 &&
                  EVP_EncryptFinal_ex(gcm, tag.data(), &size) == 1 &&
                  EVP_CIPHER_CTX_ctrl(gcm, EVP_CTRL_AEAD_GET_TAG, 16, tag.data()) == 1,
              "cannot encrypt");
    }
  });
}

const Registration samples([] {
  for (const bool encrypted : {false, true}) {
    const std::string who = encrypted ? "encrypted" : "plain";
    add("encrypt/append/" + who, [=](Sample& sample) { append(sample, 1, encrypted); });
    add("encrypt/batch/" + who, [=](Sample& sample) { append(sample, 100, encrypted); });
    add("encrypt/scan/" + who, [=](Sample& sample) { scan(sample, encrypted); });
  }
  add("encrypt/append/openssl", [](Sample& sample) { openssl(sample, 1); });
  add("encrypt/batch/openssl", [](Sample& sample) { openssl(sample, 100); });
  add("encrypt/scan/openssl", [](Sample& sample) { openssl(sample, 100); });
});

}  // namespace
