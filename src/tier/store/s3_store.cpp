// Amazon S3 and services with its API, including Google Cloud Storage.
#include <pugixml.hpp>

#include <fmt/format.h>

#include "tier/store/aws_credentials.hpp"
#include "tier/store/aws_endpoints.hpp"
#include "tier/store/aws_signature.hpp"
#include "tier/store/http_store.hpp"
#include "tier/store/text.hpp"
#include "varve/detail/base/try.hpp"

namespace varve::inline v0::tier {
namespace {

class S3Store final : public HttpStore {
 public:
  S3Store(const BucketUrl& url, Endpoint bucket, CredentialSource source,
          const StoreOptions& options)
      : HttpStore(url, std::move(bucket), std::move(source), options),
        region_(options.region),
        encryption_(options.server_side_encryption),
        kms_key_id_(options.kms_key_id) {}

 private:
  Result<void> authorize(HttpRequest& request, const std::string& /*path*/, const Query& /*query*/,
                         const Credentials& credentials) const override {
    // S3 refuses these headers on a download.
    if (request.body != nullptr && !encryption_.empty()) {
      request.headers["x-amz-server-side-encryption"] = encryption_;
      if (!kms_key_id_.empty())
        request.headers["x-amz-server-side-encryption-aws-kms-key-id"] = kms_key_id_;
    }
    if (!credentials.bearer_token.empty()) {
      request.headers["authorization"] = "Bearer " + credentials.bearer_token;
      return {};
    }
    if (credentials.id.empty() || credentials.secret.empty())
      return failure(std::errc::permission_denied,
                     "the credentials lack a key ID or a secret; supply both");
    return sign_for_s3(request, credentials, region_, std::time(nullptr));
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
  const std::string encryption_;
  const std::string kms_key_id_;
};

std::string s3_region(const BucketUrl& url, const StoreOptions& options) {
  if (url.scheme == "gs") return options.region.empty() ? "auto" : options.region;
  std::string region = setting(options, options.region, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (region.empty()) region = AwsProfile(options).read()["region"];
  return region.empty() ? "us-east-1" : lower_case(region);
}

// The value of the header, or "".
Result<std::string> encryption_mode(const StoreOptions& options) {
  std::string mode = lower_case(trimmed(options.server_side_encryption));
  if (mode.empty() && !options.kms_key_id.empty()) mode = "aws:kms";
  if (!has_only(options.kms_key_id, ":/_-."))
    return Error(Errc::invalid_argument, "kms_key_id must be the ID, ARN or alias of a key");
  if (mode.empty() || mode == "aws:kms" || mode == "aws:kms:dsse") return mode;
  if (mode == "aes256" && options.kms_key_id.empty()) return std::string("AES256");
  return Error(
      Errc::invalid_argument,
      "server_side_encryption must be aws:kms, aws:kms:dsse or, without kms_key_id, AES256");
}

Result<bool> has_bucket_in_host(const BucketUrl& url, const StoreOptions& options,
                                const Endpoint& service, bool is_amazon) {
  std::string style = lower_case(trimmed(options.addressing_style));
  const bool required = style == "virtual";
  if (style.empty() && url.scheme == "s3")
    style = lower_case(AwsProfile(options).read()["s3.addressing_style"]);
  const bool is_address = service.host.starts_with('[') ||
                          service.host.find_first_not_of("0123456789.") == std::string::npos;
  // A name with dots would not match the service's wildcard certificate.
  const bool fits = !is_address && has_only(url.bucket, required ? "-." : "-") &&
                    url.bucket == lower_case(url.bucket);
  if (style.empty() || style == "auto") return is_amazon && fits;
  if (style == "path") return false;
  if (style != "virtual")
    return Error(Errc::invalid_argument, "addressing_style must be auto, path or virtual");
  if (fits || !required) return fits;
  return Error(Errc::invalid_argument,
               "addressing_style virtual needs an endpoint with a host name, and a bucket name "
               "without capitals or underscores");
}

}  // namespace

Result<Endpoint> s3_endpoint(const BucketUrl& url, const StoreOptions& options) {
  const std::string region = s3_region(url, options);
  if (!has_only(region, "-_") || region.size() > 63)
    return Error(Errc::invalid_argument, fmt::format("'{}' is not a region", printable(region)));
  std::string base(trimmed(options.endpoint));
  if (url.scheme == "gs") {
    base = setting(options, base, {"STORAGE_EMULATOR_HOST"});
    if (base.empty()) base = "https://storage.googleapis.com";
  } else if (base.empty()) {
    VARVE_TRY_ASSIGN(base, configured_aws_url(AwsService::s3, options));
  }
  const bool is_amazon = base.empty();
  if (is_amazon) {
    VARVE_TRY_ASSIGN(base, standard_aws_url(AwsService::s3, region, options));
  }
  VARVE_TRY_ASSIGN(Endpoint endpoint, Endpoint::parse(base, "the endpoint"));
  VARVE_TRY_ASSIGN(const bool in_host, has_bucket_in_host(url, options, endpoint, is_amazon));
  if (in_host) {
    endpoint.origin.insert(endpoint.origin.find("//") + 2, url.bucket + ".");
    endpoint.host.insert(0, url.bucket + ".");
  } else {
    endpoint.path += "/" + url.bucket;
  }
  return endpoint;
}

Result<std::shared_ptr<ObjectStore>> open_s3_store(const BucketUrl& url, StoreOptions options) {
  if (!options.credentials) VARVE_TRY(AwsProfile(options).check_encoding());
  VARVE_TRY_ASSIGN(Endpoint endpoint, s3_endpoint(url, options));
  VARVE_TRY_ASSIGN(options.server_side_encryption, encryption_mode(options));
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
