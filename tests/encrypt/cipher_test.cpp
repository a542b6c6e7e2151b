// The cipher of varve::encrypt, and its key files.
#include <openssl/err.h>

#include <atomic>
#include <string>
#include <thread>
#include <vector>

#include "encrypt/test_keys.hpp"
#include "support/log_tools.hpp"
#include "support/temp_dir.hpp"

namespace varve::test {
namespace {

using Message = std::vector<std::byte>;

Message encrypted_by(const Cipher& cipher, std::string_view plain,
                     std::string_view associated = "") {
  Message message(plain.size() + cipher.overhead_bytes());
  cipher.encrypt(bytes(plain), bytes(associated), message).value();
  return message;
}

Result<std::string> decrypted_by(const Cipher& cipher, const Message& message,
                                 std::string_view associated = "") {
  Message plain(message.size() - cipher.overhead_bytes());
  const auto decrypted = cipher.decrypt(message, bytes(associated), plain);
  if (!decrypted) return decrypted.error();
  return std::string(text(plain));
}

Result<std::shared_ptr<const Cipher>> cipher_of_file(const std::string& content) {
  const TempDir folder;
  write_file(folder.path() / "keys", content);
  return encrypt::load_key_file(folder.path() / "keys");
}

std::string secret_text(std::string_view byte) {
  std::string digits;
  for (int i = 0; i < 32; ++i) digits += byte;
  return digits;
}

TEST_CASE("cipher: it decrypts the first example of the XAES-256-GCM specification", "[encrypt]") {
  const auto cipher = test_cipher({1}, 1);
  Message message = encrypted_by(*cipher, "");
  message.resize(8);
  for (const std::byte one : bytes("ABCDEFGHIJKLMNOPQRSTUVWX")) message.push_back(one);
  const std::string digits = "ce546ef63c9cc60765923609b33a9a1974e96e52daf2fcf7075e2271";
  for (std::size_t i = 0; i < digits.size(); i += 2)
    message.push_back(static_cast<std::byte>(std::stoi(digits.substr(i, 2), nullptr, 16)));
  CHECK(decrypted_by(*cipher, message).value() == "XAES-256-GCM");
}

TEST_CASE("cipher: every change is noticed, and a wrong key is not damage", "[encrypt]") {
  const auto cipher = test_cipher({1}, 1);
  const Message message = encrypted_by(*cipher, "secret", "head");
  CHECK(message != encrypted_by(*cipher, "secret", "head"));
  CHECK(decrypted_by(*cipher, message, "head").value() == "secret");
  CHECK(decrypted_by(*cipher, encrypted_by(*cipher, "")).value().empty());
  CHECK(fails_with(decrypted_by(*cipher, message, "other"), Errc::corrupt));
  for (std::size_t i = 0; i < message.size(); ++i) {
    Message changed = message;
    changed[i] ^= std::byte{1};
    CHECK(fails_with(decrypted_by(*cipher, changed, "head"),
                     i < 8 ? Errc::unsupported_format : Errc::corrupt));
  }
  CHECK(fails_with(decrypted_by(*test_cipher({2}, 2), message, "head"), Errc::unsupported_format,
                   {"key 1 is missing"}));
  const encrypt::Key other = test_key(1, 9);
  CHECK(fails_with(decrypted_by(*encrypt::make_cipher({&other, 1}, 1).value(), message, "head"),
                   Errc::unsupported_format, {"key 1 is not the secret"}));
  const encrypt::Key both[] = {other, test_key(1, 1)};
  CHECK(decrypted_by(*encrypt::make_cipher(both, 1).value(), message, "head").value() == "secret");
  CHECK(ERR_peek_error() == 0);
}

TEST_CASE("cipher: threads share it", "[encrypt]") {
  const auto cipher = test_cipher({1}, 1);
  std::atomic<int> right = 0;
  {
    std::vector<std::jthread> threads(20);
    for (std::jthread& thread : threads)
      thread = std::jthread([&] {
        for (int i = 0; i < 100; ++i) {
          const std::string plain = std::to_string(i);
          if (decrypted_by(*cipher, encrypted_by(*cipher, plain)).value_or("") == plain) ++right;
        }
      });
  }
  CHECK(right == 2000);
}

TEST_CASE("cipher: a key file is read as people save it", "[encrypt]") {
  const std::string first = secret_text("0a");
  const std::string second = secret_text("02");
  const std::string content = GENERATE_COPY(
      "10 " + first + "\n2 " + second,
      "\xEF\xBB\xBF# keys\r\n\r\n 10:\t" + secret_text("0A") + " # new\r\n2=" + second + "\r\n",
      "10 = \"" + first + "\"\rnone\r2 '" + second + "'\r");
  const auto cipher = cipher_of_file(content).value();
  CHECK(decrypted_by(*test_cipher({10}, 10), encrypted_by(*cipher, "new")).value() == "new");
  CHECK(decrypted_by(*cipher, encrypted_by(*test_cipher({2}, 2), "old")).value() == "old");
  CHECK_FALSE(cipher_of_file("none\n2 " + second).value()->encrypts_new_data());
}

TEST_CASE("cipher: bad keys are refused without showing them", "[encrypt]") {
  const std::string good = "1 " + secret_text("ab") + "\n";
  const auto [content, words] = GENERATE_COPY(
      table<std::string, std::string>({{"", "0 keys"},
                                       {good + secret_text("ab"), "line 2"},
                                       {good + "\r\n2 " + secret_text("ab") + "a", "line 3"},
                                       {"-1 " + secret_text("ab"), "line 1"},
                                       {"1 " + secret_text("ax"), "line 1"},
                                       {good + good, "key 1 is given twice"},
                                       {"1 " + secret_text("00"), "all zeros"},
                                       {std::string("1\0 \0", 4), "UTF-8"},
                                       {good + std::string(70'000, '#'), "64 KiB"}}));
  const auto cipher = cipher_of_file(content);
  REQUIRE(fails_with(cipher, Errc::invalid_argument, {"the key file", words}));
  CHECK(cipher.error().message().find("abab") == std::string::npos);
  CHECK(fails_with(encrypt::load_key_file("/nonexistent/keys"),
                   std::errc::no_such_file_or_directory));
  const encrypt::Key key = test_key(1, 1);
  CHECK(fails_with(encrypt::make_cipher({&key, 1}, 2), Errc::invalid_argument, {"current key 2"}));
}

}  // namespace
}  // namespace varve::test
