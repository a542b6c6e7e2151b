// Amazon S3 and services with its API, including Google Cloud Storage.
#include <pugixml.hpp>

#include <fmt/format.h>

#include "tier/store/aws_credentials.hpp"
#include "tier/store/http_store.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

class S3Store final : public HttpStore {
 public:
  S3Store(const BucketUrl& url, Endpoint bucket, CredentialSource source,
          const StoreOptions& options)
      : HttpStore(url, std::move(bucket), std::move(source), options), region_(options.region) {}

 private:
  Result<void> authorize(HttpRequest& request, const std::string& /*path*/, const Query& /*query*/,
                         const Credentials& credentials) const override {
    if (!credentials.bearer_token.empty()) {
      request.headers["authorization"] = "Bearer " + credentials.bearer_token;
      return {};
    }
    if (credentials.id.empty() || credentials.secret.empty())
      return failure(std::errc::permission_denied, "the credentials lack a key ID or a secret");
    // The signed Content-MD5 covers the body, so it is not hashed a second time.
    request.headers["x-amz-content-sha256"] = "UNSIGNED-PAYLOAD";
    if (!credentials.session_token.empty())
      request.headers["x-amz-security-token"] = credentials.session_token;
    request.region = region_;
    request.key_id = credentials.id;
    request.secret = credentials.secret;
    return {};
  }

  Query list_query(const std::string& prefix, const std::string& next) const override {
    Query query{{"list-type", "2"}};
    if (!prefix.empty()) query["prefix"] = prefix;
    if (!next.empty()) query["continuation-token"] = next;
    return query;
  }

  std::optional<Page> read_page(const pugi::xml_node& document) const override {
    const pugi::xml_node listing = document.child("ListBucketResult");
    Page page;
    for (const pugi::xml_node& object : listing.children("Contents"))
      page.objects.push_back({object.child_value("Key"), object.child("Size").text().as_ullong()});
    const bool more = listing.child("IsTruncated").text().as_bool();
    if (more) page.next = listing.child_value("NextContinuationToken");
    if (!listing || (more && page.next.empty())) return std::nullopt;
    return page;
  }

  const std::string region_;
};

std::string s3_region(const BucketUrl& url, const StoreOptions& options) {
  if (url.scheme == "gs") return options.region.empty() ? "auto" : options.region;
  std::string region = setting(options, options.region, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (region.empty()) region = AwsProfile(options).read()["region"];
  return region.empty() ? "us-east-1" : lower_case(region);
}

}  // namespace

Result<Endpoint> s3_endpoint(const BucketUrl& url, const StoreOptions& options) {
  const std::string region = s3_region(url, options);
  if (!has_only(region, "-_") || region.size() > 63)
    return Error(Errc::invalid_argument, fmt::format("'{}' is not a region", printable(region)));
  std::string base;
  if (url.scheme == "gs") {
    base = setting(options, options.endpoint, {"STORAGE_EMULATOR_HOST"});
    if (base.empty()) base = "https://storage.googleapis.com";
  } else {
    base = setting(options, options.endpoint, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
    if (base.empty()) base = AwsProfile(options).read()["endpoint_url"];
  }
  if (base.empty()) {
    const std::string host = fmt::format("s3.{}.{}", region, aws_domain(region));
    // A name with dots would not match the service's wildcard certificate.
    if (has_only(url.bucket, "-") && url.bucket == lower_case(url.bucket))
      return Endpoint::parse(fmt::format("https://{}.{}", url.bucket, host), "the endpoint");
    base = "https://" + host;
  }
  VARVE_TRY_ASSIGN(Endpoint endpoint, Endpoint::parse(base, "the endpoint"));
  endpoint.path += "/" + url.bucket;
  return endpoint;
}

Result<std::shared_ptr<ObjectStore>> open_s3_store(const BucketUrl& url, StoreOptions options) {
  VARVE_TRY_ASSIGN(Endpoint endpoint, s3_endpoint(url, options));
  options.region = s3_region(url, options);
  options.ca_file = setting(options, options.ca_file.string(), {"AWS_CA_BUNDLE"});
  CredentialSource source;
  if (!options.credentials) {
    VARVE_TRY_ASSIGN(source, find_aws_credentials(options, url.scheme == "gs"));
    // A session token is a secret of AWS, which Google must not receive.
    if (url.scheme == "gs") {
      source = [aws = std::move(source)](const std::stop_token& stop) {
        Result<Credentials> found = aws(stop);
        if (found) found->session_token.clear();
        return found;
      };
    }
  }
  return std::make_shared<S3Store>(url, std::move(endpoint), std::move(source), options);
}

}  // namespace varve::inline v0::tier
