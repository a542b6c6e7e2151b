#include <fstream>

#include "mock_service.hpp"
#include "store_contract.hpp"
#include "support/temp_dir.hpp"
#include "varve/detail/base/error_facts.hpp"

namespace varve::test {
namespace {

struct CredentialsRig {
  TempDir dir;
  MockServer bucket{MockBucket()};

  std::string file(const std::string& name, std::string_view contents) const {
    std::filesystem::create_directories((dir.path() / name).parent_path());
    std::ofstream(dir.path() / name) << contents;
    return (dir.path() / name).string();
  }
  Result<std::shared_ptr<tier::ObjectStore>> open(TextMap variables,
                                                  const char* url = "s3://bucket") const {
    return tier::open_store(url, options_with(std::move(variables), bucket.url()));
  }
  MockRequest request_of(tier::ObjectStore& store) const {
    store.list("", {}).value();
    return bucket.requests().back();
  }
  // "KEY/REGION/TOKEN" of the next request.
  std::string signer(tier::ObjectStore& store) const {
    MockRequest request = request_of(store);
    std::string scope = request.headers["authorization"];
    scope = scope.substr(scope.find('=') + 1, scope.find("s3/aws4_request") - scope.find('=') - 1);
    return scope.erase(scope.find('/'), 9) + request.headers["x-amz-security-token"];
  }
};

MockResponse json_keys(int number, std::string_view expiration) {
  return {200,
          fmt::format(R"({{"AccessKeyId": "id{0}", "SecretAccessKey": "SECRET", "Token": "t{0}",
                             "Expiration": "{1}"}})",
                      number, expiration)};
}

TEST_CASE("credentials: variables come before profiles, which are read as people write them",
          "[tier][real]") {
  CredentialsRig rig;
  rig.file(".aws/config",
           "[default]\nregion=eu-west-1\n[profile work]\ns3 =\n  region = nested\n"
           "region = eu-north-1 # Stockholm\n[profile role]\nrole_arn = x\n");
  rig.file(
      ".aws/credentials",
      "\xEF\xBB\xBF[default]\r\naws_access_key_id=home\r\naws_secret_access_key=SECRET\r\n\r\n"
      "; [work]\r\n[ work ]\r\n  AWS_ACCESS_KEY_ID = \"work\"\r\n  aws_secret_access_key = S\r\n"
      "  aws_session_token = a/b==");
  TextMap variables{{"HOME", rig.dir.path().string()}};
  const auto store = rig.open(variables).value();
  CHECK(rig.signer(*store) == "home/eu-west-1/");
  variables["AWS_PROFILE"] = "work";
  CHECK(rig.signer(*rig.open(variables).value()) == "work/eu-north-1/a/b==");
  variables["AWS_PROFILE"] = "role";
  CHECK(mentions(error_of(rig.open(variables)), "uses role_arn"));
  variables["AWS_PROFILE"] = "typo";
  CHECK(mentions(error_of(rig.open(variables)), "no profile 'typo'"));
  variables["AWS_ACCESS_KEY_ID"] = "env\n";
  CHECK(mentions(error_of(rig.open(variables)), "set both"));
  variables["AWS_SECRET_ACCESS_KEY"] = "SECRET";
  CHECK(rig.signer(*rig.open(variables).value()) == "env/us-east-1/");

  rig.file(".aws/credentials", "[default]\naws_access_key_id=rotated\naws_secret_access_key=S\n");
  rig.bucket.script({service_error(403, "InvalidAccessKeyId")});
  CHECK(rig.signer(*store) == "rotated/eu-west-1/");

  rig.file(".aws/config", std::string("\xFF\xFE[\0", 4));
  CHECK(mentions(error_of(rig.open(variables)), "is not UTF-8 text"));
}

TEST_CASE("credentials: web identity exchanges the current token, and again when refused",
          "[tier][real]") {
  CredentialsRig rig;
  MockServer sts([](MockRequest& request) {
    TextMap form = decode_form(request.body);
    if (request.method != "POST" || form["Action"] != "AssumeRoleWithWebIdentity" ||
        form["RoleArn"] != "arn:aws:iam::1:role/x")
      return MockResponse{400};
    return MockResponse{
        200,
        "<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>"
        "<AccessKeyId>id</AccessKeyId><SecretAccessKey>SECRET</SecretAccessKey><SessionToken>" +
            form["WebIdentityToken"] +
            "</SessionToken><Expiration>2200-01-01T00:00:00.5Z</Expiration></Credentials>"
            "</AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>"};
  });
  const auto store = rig.open({{"AWS_WEB_IDENTITY_TOKEN_FILE", rig.file("token", "first\n")},
                               {"AWS_ROLE_ARN", "arn:aws:iam::1:role/x"},
                               {"AWS_ENDPOINT_URL_STS", sts.url()}})
                         .value();
  sts.script({{503}});
  CHECK(rig.signer(*store) == "id/us-east-1/first");
  rig.file("token", "second");
  CHECK(rig.signer(*store) == "id/us-east-1/first");
  rig.bucket.script({service_error(400, "ExpiredToken")});
  CHECK(rig.signer(*store) == "id/us-east-1/second");

  rig.bucket.script({service_error(400, "ExpiredToken")});
  sts.script({{403,
               "<ErrorResponse><Error><Code>AccessDenied</Code><Message>SECRET</Message></Error>"
               "</ErrorResponse>"}});
  const Error error = error_of(store->list("", {}));
  CHECK(mentions(error, "STS returned HTTP 403 AccessDenied"));
  CHECK_FALSE(mentions(error, "SECRET"));
}

TEST_CASE("credentials: a container's are fetched again when they expire", "[tier][real]") {
  const CredentialsRig rig;
  const MockServer agent([calls = 0](MockRequest& request) mutable {
    if (request.headers["authorization"] != "pod" || request.path != "/v1")
      return MockResponse{401};
    ++calls;
    return json_keys(calls, calls == 1 ? "2001-01-01T00:00:00Z" : "2200-01-01T00:00:00Z");
  });
  const auto store = rig.open({{"AWS_CONTAINER_CREDENTIALS_FULL_URI", agent.url() + "/v1"},
                               {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", rig.file("t", "pod\n")}})
                         .value();
  CHECK(rig.signer(*store) == "id1/us-east-1/t1");
  CHECK(rig.signer(*store) == "id2/us-east-1/t2");
  CHECK(rig.signer(*store) == "id2/us-east-1/t2");
}

TEST_CASE("credentials: instance metadata is used only on request", "[tier][real]") {
  const CredentialsRig rig;
  const MockServer metadata([](MockRequest& request) {
    if (request.method == "PUT" && request.path == "/latest/api/token")
      return MockResponse{200, "s"};
    if (request.headers["x-aws-ec2-metadata-token"] != "s") return MockResponse{401};
    if (request.path == "/latest/meta-data/iam/security-credentials/")
      return MockResponse{200, "r\n"};
    return request.path.ends_with("/r") ? json_keys(7, "2200-01-01T00:00:00Z") : MockResponse{404};
  });
  const auto open = [&](bool wanted, const char* disabled) {
    auto options = options_with({{"AWS_EC2_METADATA_SERVICE_ENDPOINT", metadata.url()},
                                 {"AWS_EC2_METADATA_DISABLED", disabled}},
                                rig.bucket.url());
    options.instance_metadata = wanted;
    return tier::open_store("s3://bucket", options);
  };
  CHECK(mentions(error_of(open(false, "")), "no credentials"));
  CHECK(mentions(error_of(open(true, "true")), "no credentials"));
  CHECK(detail::cause_of(open(false, "").error()) == detail::Cause::rejected);
  CHECK(metadata.requests().empty());
  CHECK(rig.signer(*open(true, "").value()) == "id7/us-east-1/t7");
}

TEST_CASE("credentials: Azure takes a key, a SAS or a token from a callback", "[tier][real]") {
  CredentialsRig rig;
  const auto open = [&](TextMap variables) {
    return rig.open(std::move(variables), "az://bucket");
  };
  CHECK(mentions(error_of(open({{"AZURE_STORAGE_ACCOUNT", "me"}})), "AZURE_STORAGE_KEY"));
  auto store =
      open({{"AZURE_STORAGE_CONNECTION_STRING", "AccountName=me; AccountKey=AAA=;"}}).value();
  CHECK(rig.request_of(*store).headers["authorization"].starts_with("SharedKey me:"));

  store = open({{"AZURE_STORAGE_SAS_TOKEN", "?sv=1&sig=SECRET%2B+"}}).value();
  CHECK(rig.request_of(*store).target.ends_with("container&sv=1&sig=SECRET%2B%2B"));
  rig.bucket.script({{503}, {503}, {503}, {503}});
  CHECK_FALSE(mentions(error_of(store->list("", {})), "SECRET"));

  auto options = options_with({}, rig.bucket.url());
  options.credentials = [] { return tier::Credentials{.bearer_token = "token"}; };
  for (const char* url : {"az://bucket", "gs://bucket"}) {
    store = tier::open_store(url, options).value();
    CHECK(rig.request_of(*store).headers["authorization"] == "Bearer token");
  }
  options.credentials = [] { return tier::Credentials{.bearer_token = "SECRET\r\nHost: x"}; };
  CHECK(error_of(tier::open_store("az://bucket", options).value()->list("", {})) ==
        Errc::invalid_argument);
}

TEST_CASE("credentials: an AWS session token is not sent to Google", "[tier][real]") {
  CredentialsRig rig;
  auto options = options_with({{"AWS_ACCESS_KEY_ID", "id"},
                               {"AWS_SECRET_ACCESS_KEY", "SECRET"},
                               {"AWS_SESSION_TOKEN", "token"}},
                              rig.bucket.url());
  CHECK(rig.signer(*tier::open_store("gs://bucket", options).value()) == "id/auto/");
}

}  // namespace
}  // namespace varve::test
