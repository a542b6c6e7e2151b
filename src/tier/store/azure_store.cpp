// Azure Blob Storage: block blobs, with Shared Key, SAS or bearer authorization.
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>
#include <ctime>
#include <pugixml.hpp>

#include <fmt/chrono.h>
#include <fmt/format.h>

#include "common/base64.hpp"
#include "tier/store/http_store.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

// Allows a single upload of 5,000 MiB.
constexpr const char* azure_api_version = "2021-08-06";

struct AzureAccount {
  std::string name;
  std::string endpoint;
  Credentials credentials;
};

// Options take precedence over the connection string, and that over the single variables.
AzureAccount find_azure_account(const StoreOptions& options) {
  const std::string connection = options.variable("AZURE_STORAGE_CONNECTION_STRING");
  std::map<std::string, std::string> parts{{"defaultendpointsprotocol", "https"},
                                           {"endpointsuffix", "core.windows.net"}};
  for (const std::string_view part : split_at(trimmed(connection, " \t\r\n\"'"), ';')) {
    if (const std::size_t equals = part.find('='); equals != std::string_view::npos)
      parts[lower_case(trimmed(part.substr(0, equals)))] = trimmed(part.substr(equals + 1));
  }
  AzureAccount account{
      setting(options, options.account.empty() ? parts["accountname"] : options.account,
              {"AZURE_STORAGE_ACCOUNT", "AZURE_STORAGE_ACCOUNT_NAME"}),
      setting(options, options.endpoint.empty() ? parts["blobendpoint"] : options.endpoint,
              {"AZURE_STORAGE_SERVICE_ENDPOINT"}),
      {.secret = parts["accountkey"], .sas = parts["sharedaccesssignature"]}};
  if (account.credentials.secret.empty() && account.credentials.sas.empty()) {
    account.credentials = {
        .secret = setting(options, "", {"AZURE_STORAGE_KEY", "AZURE_STORAGE_ACCOUNT_KEY"}),
        .sas = setting(options, "", {"AZURE_STORAGE_SAS_TOKEN"})};
  }
  if (account.endpoint.empty() && !account.name.empty()) {
    account.endpoint = fmt::format("{}://{}.blob.{}", parts["defaultendpointsprotocol"],
                                   account.name, parts["endpointsuffix"]);
  }
  return account;
}

class AzureStore final : public HttpStore {
 public:
  AzureStore(const BucketUrl& url, Endpoint container, const AzureAccount& account,
             const StoreOptions& options)
      : HttpStore(
            url, std::move(container),
            [keys = account.credentials](const std::stop_token&) { return keys; }, options),
        account_(account.name) {}

 private:
  Result<void> authorize(HttpRequest& request, const std::string& path, const Query& query,
                         const Credentials& credentials) const override {
    request.headers["x-ms-version"] = azure_api_version;
    request.headers["x-ms-date"] =
        fmt::format("{:%a, %d %b %Y %H:%M:%S} GMT", fmt::gmtime(std::time(nullptr)));
    if (request.body != nullptr) request.headers["x-ms-blob-type"] = "BlockBlob";
    if (!credentials.bearer_token.empty()) {
      request.headers["authorization"] = "Bearer " + credentials.bearer_token;
    } else if (!credentials.sas.empty()) {
      request.url += query.empty() ? '?' : '&';
      request.url += percent_encoded(trimmed(credentials.sas, "? \t\r\n\"'"), "%&=:,");
    } else {
      VARVE_TRY_ASSIGN(const std::string signature, sign(request, path, query, credentials.secret));
      request.headers["authorization"] = fmt::format("SharedKey {}:{}", account_, signature);
    }
    return {};
  }

  Result<std::string> sign(HttpRequest& request, const std::string& path, const Query& query,
                           const std::string& encoded_key) const {
    const auto key = common::from_padded_base64(trimmed(encoded_key));
    if (!key || key->empty() || account_.empty()) {
      return failure(std::errc::permission_denied,
                     "Shared Key needs the account's name, and its key in base64");
    }
    const bool has_body = request.body != nullptr;
    // The empty lines stand for standard headers that are never sent.
    std::string message = fmt::format(
        "{}\n\n\n{}\n{}\n\n\n\n\n\n\n\n", request.method,
        has_body && request.body->size() != 0 ? std::to_string(request.body->size()) : "",
        has_body ? request.headers["content-md5"] : "");
    for (const auto& [name, value] : request.headers)
      if (name.starts_with("x-ms-")) message += fmt::format("{}:{}\n", name, value);
    message += "/" + account_ + path;
    for (const auto& [name, value] : query) message += fmt::format("\n{}:{}", name, value);
    std::array<unsigned char, 32> digest{};
    if (HMAC(EVP_sha256(), key->data(), static_cast<int>(key->size()),
             reinterpret_cast<const unsigned char*>(message.data()), message.size(), digest.data(),
             nullptr) == nullptr)
      return failure(std::errc::not_supported, "OpenSSL cannot compute HMAC-SHA256");
    return common::to_base64(text(std::as_bytes(std::span(digest))));
  }

  Query list_query(const std::string& prefix, const std::string& next) const override {
    Query query{{"comp", "list"}, {"maxresults", "1000"}, {"restype", "container"}};
    if (!prefix.empty()) query["prefix"] = prefix;
    if (!next.empty()) query["marker"] = next;
    return query;
  }

  std::optional<Page> read_page(const pugi::xml_node& document) const override {
    const pugi::xml_node listing = document.child("EnumerationResults");
    if (!listing.child("Blobs")) return std::nullopt;
    Page page{.next = listing.child_value("NextMarker")};
    for (const pugi::xml_node& blob : listing.child("Blobs").children("Blob")) {
      const pugi::xml_node properties = blob.child("Properties");
      // Accounts with a hierarchical namespace list their directories too.
      if (std::string_view(properties.child_value("ResourceType")) == "directory") continue;
      page.objects.push_back(
          {blob.child_value("Name"), properties.child("Content-Length").text().as_ullong()});
    }
    return page;
  }

  const std::string account_;
};

}  // namespace

Result<Endpoint> azure_endpoint(const BucketUrl& url, const StoreOptions& options) {
  const AzureAccount account = find_azure_account(options);
  if (account.endpoint.empty() || !has_only(account.name, "")) {
    return Error(Errc::invalid_argument,
                 "set AZURE_STORAGE_ACCOUNT to the name of the storage account, or set "
                 "AZURE_STORAGE_CONNECTION_STRING");
  }
  VARVE_TRY_ASSIGN(Endpoint endpoint, Endpoint::parse(account.endpoint, "the endpoint"));
  endpoint.path += "/" + url.bucket;
  return endpoint;
}

Result<std::shared_ptr<ObjectStore>> open_azure_store(const BucketUrl& url,
                                                      const StoreOptions& options) {
  VARVE_TRY_ASSIGN(Endpoint endpoint, azure_endpoint(url, options));
  const AzureAccount account = find_azure_account(options);
  if (!options.credentials && account.credentials.secret.empty() &&
      account.credentials.sas.empty()) {
    return failure(std::errc::permission_denied,
                   "no credentials; set AZURE_STORAGE_KEY, AZURE_STORAGE_SAS_TOKEN or "
                   "AZURE_STORAGE_CONNECTION_STRING");
  }
  return std::make_shared<AzureStore>(url, std::move(endpoint), account, options);
}

}  // namespace varve::inline v0::tier
