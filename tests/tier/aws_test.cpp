// The conventions of S3 and STS. Host names are only compared as text: each store that is opened
// here has a mock's endpoint.
#include <fstream>
#include <future>

#include "mock_service.hpp"
#include "store_contract.hpp"
#include "support/temp_dir.hpp"
#include "tier/store/aws_endpoints.hpp"
#include "tier/store/aws_signature.hpp"
#include "tier/store/http_store.hpp"

namespace varve::test {
namespace {

// "S3_URL STS_URL" for the bucket "b", or the error.
std::string aws_urls(const char* region, TextMap variables = {}) {
  tier::StoreOptions options = options_with(std::move(variables), "");
  options.region = region;
  const auto s3 = tier::s3_endpoint({"s3", "b"}, options);
  return s3 ? s3->url() + " " + tier::sts_endpoint(options).value().url() : s3.error().context();
}

TEST_CASE("aws: a region's prefix selects its domain", "[tier][real]") {
  for (const auto& [region, domain] : TextMap{{"eu-west-1", "amazonaws.com"},
                                              {"cn-north-1", "amazonaws.com.cn"},
                                              {"eusc-de-east-1", "amazonaws.eu"},
                                              {"us-iso-east-1", "c2s.ic.gov"},
                                              {"us-isob-east-1", "sc2s.sgov.gov"},
                                              {"eu-isoe-west-1", "cloud.adc-e.uk"},
                                              {"us-isof-south-1", "csp.hci.ic.gov"}}) {
    CHECK(aws_urls(region.c_str()) ==
          fmt::format("https://b.s3.{0}.{1} https://sts.{0}.{1}", region, domain));
  }
}

TEST_CASE("aws: the FIPS and dual-stack switches select the host", "[tier][real]") {
  const TextMap::value_type fips{"AWS_USE_FIPS_ENDPOINT", "True"};
  const TextMap::value_type dual{"AWS_USE_DUALSTACK_ENDPOINT", "true"};
  CHECK(aws_urls("r", {fips}) ==
        "https://b.s3-fips.r.amazonaws.com https://sts-fips.r.amazonaws.com");
  CHECK(aws_urls("r", {dual}) == "https://b.s3.dualstack.r.amazonaws.com https://sts.r.api.aws");
  CHECK(aws_urls("r", {fips, dual}) ==
        "https://b.s3-fips.dualstack.r.amazonaws.com https://sts-fips.r.api.aws");
  CHECK(aws_urls("us-gov-west-1", {fips}).ends_with("https://sts.us-gov-west-1.amazonaws.com"));
  CHECK(aws_urls("cn-north-1", {fips}).starts_with("cn-north-1 has no FIPS"));
  CHECK(aws_urls("r", {{fips.first, "1"}}).starts_with("set AWS_USE_FIPS_ENDPOINT"));
  CHECK(aws_urls("r", {fips, {"AWS_ENDPOINT_URL", "http://x"}}) == "http://x/b http://x");
}

TEST_CASE("aws: a profile's services section comes before its own endpoint", "[tier][real]") {
  const TempDir dir;
  std::ofstream(dir.path() / "config")
      << "[default]\nservices = own\nendpoint_url = http://all\nuse_fips_endpoint = true\n"
         "[services own]\nec2 =\n  endpoint_url = http://ec2\n"
         "s3 =\n# endpoint_url = http://old\n  endpoint_url = http://s3\n"
         "[profile own]\nservices = own\ns3 =\n  addressing_style = virtual\n"
         "[profile typo]\nservices = onw\n";
  const TextMap::value_type file{"AWS_CONFIG_FILE", (dir.path() / "config").string()};
  CHECK(aws_urls("r", {file}) == "http://s3/b http://all");
  CHECK(aws_urls("r", {file, {"AWS_ENDPOINT_URL", "http://x"}}) == "http://x/b http://x");
  CHECK(aws_urls("r", {file, {"AWS_PROFILE", "own"}}).starts_with("http://b.s3 "));
  CHECK(aws_urls("r", {file, {"AWS_PROFILE", "typo"}}).starts_with("profile 'typo' needs"));
  CHECK(aws_urls("r", {file, {"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", "true"}})
            .starts_with("https://b.s3-fips.r."));
}

TEST_CASE("aws: the addressing style puts the bucket into the host or the path", "[tier][real]") {
  const auto endpoint = [](const char* style, const char* url) {
    tier::StoreOptions options = options_with({}, url);
    options.addressing_style = style;
    return tier::s3_endpoint({"s3", "b"}, options);
  };
  CHECK(endpoint("virtual", "https://x.test:9/p").value().url() == "https://b.x.test:9/p");
  CHECK(endpoint("auto", "https://x.test").value().url() == "https://x.test/b");
  CHECK(endpoint("path", "").value().url() == "https://s3.us-east-1.amazonaws.com/b");
  CHECK(mentions(error_of(endpoint("virtual", "http://127.0.0.1")), "with a host name"));
  CHECK(mentions(error_of(endpoint("host", "https://x.test")), "auto, path or virtual"));
}

TEST_CASE("aws: a signature equals the one that botocore computes", "[tier][real]") {
  tier::HttpRequest request{.method = "PUT",
                            .url = "https://b.x.test:443/a%20b?c=%2F&d=1",
                            .headers = {{"x-amz-server-side-encryption", "aws:kms"},
                                        {"x-amz-server-side-encryption-aws-kms-key-id", "k"}}};
  tier::sign_for_s3(request, {"id", "secret", "token"}, "r", 0).value();
  CHECK(request.headers["authorization"].ends_with(
      "=eb5a1a2413abc0c28d98db81d9ba3d6b08dea13cc8755244164abd8759024ef9"));
}

TEST_CASE("aws: only uploads ask for encryption", "[tier][real]") {
  MockServer server{MockBucket()};
  tier::StoreOptions options = options_with(test_keys(), server.url());
  options.kms_key_id = "alias/logs";
  const auto store = tier::open_store("s3://bucket", options).value();
  put_text(*store, "key", "x").value();
  CHECK(get_all(*store, "key") == "x");
  auto requests = server.requests();
  CHECK(requests[0].headers["x-amz-server-side-encryption"] == "aws:kms");
  CHECK(requests[0].headers["x-amz-server-side-encryption-aws-kms-key-id"] == "alias/logs");
  CHECK_FALSE(requests[1].headers.contains("x-amz-server-side-encryption"));
  server.script({service_error(403, "AccessDenied"), service_error(403, "AccessDenied")});
  CHECK(mentions(error_of(put_text(*store, "key", "x")), "server_side_encryption"));

  CHECK(error_of(tier::open_store("az://bucket", options)) == Errc::invalid_argument);
  options.server_side_encryption = GENERATE("AES256", "kms");
  CHECK(error_of(tier::open_store("s3://bucket", options)) == Errc::invalid_argument);
}

TEST_CASE("aws: a rejected clock and an invalid identity token count as outages", "[tier][real]") {
  const MockServer server([](MockRequest& request) {
    if (request.method != "POST") return service_error(403, "RequestTimeTooSkewed");
    return MockResponse{
        400, "<ErrorResponse><Error><Code>InvalidIdentityToken</Code></Error></ErrorResponse>"};
  });
  const TextMap identity{{"AWS_WEB_IDENTITY_TOKEN_FILE", "/dev/null"},
                         {"AWS_ROLE_ARN", "role"},
                         {"AWS_ENDPOINT_URL_STS", server.url()}};
  for (const TextMap& variables : {test_keys(), identity}) {
    const auto store =
        tier::open_store("s3://bucket", options_with(variables, server.url())).value();
    CHECK(error_of(store->list("", {})).code() == std::errc::resource_unavailable_try_again);
  }
  CHECK(server.requests().size() == 1 + 4);
}

TEST_CASE("credentials: a renewal that hangs does not hold up other requests", "[tier][real]") {
  MockServer server{MockBucket()};
  std::promise<void> began;
  std::promise<void> ended;
  tier::StoreOptions options = options_with({}, server.url());
  options.credentials = [&, calls = std::make_shared<int>(0)] {
    if (++*calls == 2) {
      began.set_value();
      ended.get_future().wait();
    }
    return tier::Credentials{"id", "secret"};
  };
  const auto store = tier::open_store("s3://bucket", options).value();
  server.script({service_error(403, "AccessDenied")});
  auto refused = std::async(std::launch::async, [&] { return store->list("", {}).has_value(); });
  began.get_future().wait();
  CHECK(store->list("", {}).has_value());
  ended.set_value();
  CHECK(refused.get());
}

}  // namespace
}  // namespace varve::test
