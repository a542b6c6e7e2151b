// varve_options: keys and the logger.
#include <locale>
#include <memory>
#include <sstream>
#include <string>
#include <variant>
#include <vector>

#include "c/convert.hpp"
#include "c/handle.hpp"
#include "c/modules.hpp"
#include "c/status.hpp"

namespace varve::inline v0::c {
namespace {

static_assert(VARVE_LEVEL_DEBUG == static_cast<int>(LogLevel::debug));
static_assert(VARVE_LEVEL_ERROR == static_cast<int>(LogLevel::error));

std::string field_text(const LogValue& value) {
  std::ostringstream out;
  out.imbue(std::locale::classic());
  std::visit([&](auto held) { out << held; }, value);
  return out.str();
}

class HandlerLogger final : public Logger {
 public:
  HandlerLogger(LogLevel lowest, varve_event_handler handle, void* context)
      : level_(lowest), handle_(handle), context_(context) {}

  LogLevel level() const noexcept override { return level_; }

  void log(const LogEvent& event) override {
    std::vector<std::string> texts(event.fields.size());
    std::vector<varve_header> fields(event.fields.size());
    for (std::size_t i = 0; i < fields.size(); ++i) {
      const LogField& field = event.fields[i];
      texts[i] = field_text(field.value);
      fields[i] = {{field.name.data(), field.name.size()}, {texts[i].data(), texts[i].size()}};
    }
    handle_(context_, static_cast<int>(event.level), std::string(event.name).c_str(), fields.data(),
            fields.size());
  }

 private:
  LogLevel level_;
  varve_event_handler handle_;
  void* context_;
};

}  // namespace
}  // namespace varve::inline v0::c

namespace c = varve::c;

VARVE_C_EXPORT int varve_options_new(varve_options** options) {
  if (options == nullptr) return c::fail_null(__func__, "options");
  *options = nullptr;
  return c::shielded([&]() -> int {
    *options = new varve_options{};
    return VARVE_OK;
  });
}

VARVE_C_EXPORT void varve_options_free(varve_options* options) { delete options; }

VARVE_C_EXPORT int varve_options_set_keys(varve_options* options, const varve_key* keys,
                                          size_t count) {
  if (options == nullptr || keys == nullptr) return c::fail_null(__func__, "options and keys");
  return c::shielded([&] {
    const auto cipher = c::cipher_of({keys, count});
    if (cipher.has_value()) options->options.cipher = *cipher;
    return c::status_of(cipher);
  });
}

VARVE_C_EXPORT int varve_options_set_logger(varve_options* options, int level,
                                            varve_event_handler handle, void* context) {
  if (options == nullptr || handle == nullptr) return c::fail_null(__func__, "options and handle");
  if (level < VARVE_LEVEL_DEBUG || level > VARVE_LEVEL_ERROR)
    return c::fail(VARVE_ERROR_INVALID_ARGUMENT,
                   "invalid argument: level must be from VARVE_LEVEL_DEBUG to VARVE_LEVEL_ERROR");
  return c::shielded([&]() -> int {
    options->options.logger =
        std::make_shared<c::HandlerLogger>(static_cast<varve::LogLevel>(level), handle, context);
    return VARVE_OK;
  });
}
