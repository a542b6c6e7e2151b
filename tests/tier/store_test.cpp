#include <cstdlib>
#include <fstream>

#include "mock_service.hpp"
#include "store_contract.hpp"
#include "support/temp_dir.hpp"
#include "tier/store/http_store.hpp"

namespace varve::test {
namespace {

using Spoil = MockResponse::Fault;

std::shared_ptr<tier::ObjectStore> open_mock(const std::string& url, const MockServer& server) {
  return tier::open_store(url, options_with(test_keys(), server.url())).value();
}

TEST_CASE("store: a directory keeps the contract", "[tier][real]") {
  const TempDir dir;
  check_store_contract(*tier::open_store("file://" + dir.path().string() + "/a%20b").value(), 40);
  CHECK(std::filesystem::exists(dir.path() / "a b/t/1/x"));
}

TEST_CASE("store: the HTTP stores keep the contract", "[tier][real]") {
  const std::string scheme = GENERATE("s3", "gs", "az");
  CAPTURE(scheme);
  const MockServer server{MockBucket()};
  put_text(*open_mock(scheme + "://bucket/prefix2", server), "neighbour", "x").value();
  check_store_contract(*open_mock(scheme + "://bucket/prefix/", server), scheme == "gs" ? 9 : 1003);
}

// Run by tests/integration/tier.
TEST_CASE("store: the server at VARVE_TEST_STORE keeps the contract", "[.server]") {
  const char* const url = std::getenv("VARVE_TEST_STORE");     // NOLINT(concurrency-mt-unsafe)
  const char* const many = std::getenv("VARVE_TEST_OBJECTS");  // NOLINT(concurrency-mt-unsafe)
  REQUIRE((url != nullptr && many != nullptr));
  tier::StoreOptions options;
  options.retry = {12, std::chrono::milliseconds(10), std::chrono::milliseconds(100)};
  check_store_contract(*tier::open_store(url, options).value(), std::stoul(many));
}

TEST_CASE("store: a directory that has gone is an error, not an empty store", "[tier][real]") {
  const TempDir dir;
  const auto root = dir.path() / "store";
  CHECK_FALSE(tier::open_store(root.string(), {.create = false}).has_value());
  const auto store = tier::open_store(root.string()).value();
  std::filesystem::remove(root);
  CHECK(error_of(store->list("a/", {})) == Errc::invalid_argument);
  CHECK(error_of(store->get_text("a/b", 1)) == Errc::invalid_argument);
  CHECK(error_of(put_text(*store, "a/b", "x")) == Errc::invalid_argument);
}

TEST_CASE("store: an abandoned upload is not listed, and is deleted later", "[tier][real]") {
  const TempDir dir;
  const auto abandoned = dir.path() / "~1000-0123456789abcdef";
  std::ofstream(abandoned) << "half";
  const auto store = tier::open_store(dir.path().string()).value();
  CHECK(store->list("", {}).value().empty());
  put_text(*store, "key", "x").value();
  CHECK_FALSE(std::filesystem::exists(abandoned));
}

TEST_CASE("store: throttling, server errors and broken connections are retried", "[tier][real]") {
  MockServer server{MockBucket()};
  const auto store = open_mock(GENERATE("s3://bucket", "az://bucket"), server);
  const std::string value = random_text(300'000, 1);
  server.script(
      {service_error(503, "SlowDown"), {.fault = Spoil::drop}, service_error(400, "BadDigest")});
  put_text(*store, "key", value).value();
  server.script({{429, "", "Retry-After: 1\r\n"}, {.fault = Spoil::cut}, {500}});
  CHECK((get_all(*store, "key") == value));
  server.script({{.fault = Spoil::cut}, {200, "<ListBucketResult><IsTrunc"}});
  CHECK(store->list("", {}).value().size() == 1);
  CHECK(store->statistics().retries >= 7);

  const std::size_t before = server.requests().size();
  server.script({{503}, {503}, {503}, service_error(503, "ServerBusy")});
  const Error error = error_of(store->remove("key", {}));
  CHECK(error.code() == std::errc::resource_unavailable_try_again);
  CHECK(mentions(error, "(4 attempts): HTTP 503 ServerBusy"));
  CHECK(server.requests().size() == before + 4);
}

TEST_CASE("store: half a response is neither an empty object nor a missing bucket",
          "[tier][real]") {
  MockServer server{MockBucket()};
  const auto store = open_mock(GENERATE("s3://bucket", "az://bucket"), server);
  put_text(*store, "key", "x").value();
  for (const Spoil fault : {Spoil::cut, Spoil::cut_headers}) {
    server.script({{.fault = fault}});
    CHECK(error_of(store->get_text("absent", 1)).code() == std::errc::no_such_file_or_directory);
  }
  server.script({{.fault = Spoil::cut_headers}});
  CHECK(get_all(*store, "key") == "x");
}

TEST_CASE("store: a silent server times out, and a stop request ends the wait", "[tier][real]") {
  MockServer server{MockBucket()};
  auto options = options_with(test_keys(), server.url());
  options.stall_timeout = std::chrono::milliseconds(500);
  options.retry.attempts = 50;
  const auto store = tier::open_store("s3://bucket", options).value();
  server.script({{.fault = Spoil::stall}});
  put_text(*store, "key", "x").value();
  CHECK(store->statistics().retries >= 1);

  options = options_with(test_keys(), server.url());
  options.stall_timeout = options.retry.pause_min = options.retry.pause_max = std::chrono::hours(1);
  for (const MockResponse& response : {MockResponse{.fault = Spoil::stall}, MockResponse{503}}) {
    server.script({response});
    std::stop_source stop;
    const std::jthread stopper([&, before = server.requests().size()] {
      while (server.requests().size() == before)
        std::this_thread::sleep_for(std::chrono::milliseconds(5));
      stop.request_stop();
    });
    const auto listed =
        tier::open_store("s3://bucket", options).value()->list("", stop.get_token());
    CHECK(error_of(listed).code() == std::errc::operation_canceled);
  }
}

TEST_CASE("store: refusals name the remedy and no secret", "[tier][real]") {
  MockServer server{MockBucket()};
  const auto store = open_mock("s3://bucket", server);
  const auto refused = [&](const MockResponse& response) {
    server.script({response, response, response, response});
    Error error = error_of(store->get_text("key", 1));
    CHECK_FALSE(mentions(error, "SECRET"));
    return error;
  };
  const Error denied = refused(service_error(403, "SignatureDoesNotMatch", "token:SECRET"));
  CHECK(denied.code() == std::errc::permission_denied);
  CHECK(mentions(denied, "SignatureDoesNotMatch; check the credentials"));
  CHECK(server.requests().size() == 2);
  CHECK(mentions(refused({301, "", "x-amz-bucket-region: eu-west-1\r\n"}), "region to eu-west-1"));
  CHECK(mentions(refused(service_error(403, "RequestTimeTooSkewed")), "clock differs"));
  CHECK(mentions(refused(service_error(403, "InvalidObjectState")), "offline tier"));
  // Neither a missing bucket nor a proxy's 404 means that an object was lost.
  CHECK(refused(service_error(404, "NoSuchBucket")) == Errc::invalid_argument);
  CHECK(refused({404, "<html>"}) == Errc::invalid_argument);
  server.script({{200, "<html/>"}, {200, "<html/>"}, {200, "<html/>"}, {200, "<html/>"}});
  CHECK(mentions(error_of(store->list("", {})), "not a listing"));
}

TEST_CASE("store: a policy limited to a prefix does not hide that an object is missing",
          "[tier][real]") {
  MockServer server{MockBucket()};
  const auto store = open_mock("s3://bucket/prefix", server);
  put_text(*store, "key", "x").value();
  const auto code_of = [&](const char* key) {
    server.script({service_error(403, "AccessDenied"), service_error(403, "AccessDenied")});
    return error_of(store->get_text(key, 1)).code();
  };
  CHECK(code_of("ke") == std::errc::no_such_file_or_directory);
  CHECK(code_of("key") == std::errc::permission_denied);
}

TEST_CASE("store: bad URLs are refused without being quoted", "[tier][real]") {
  const std::string url =
      GENERATE("", "s3://", "s3:/bucket", "ftp://x", "s3://a b/c", "s3://b/../c",
               "s3://key:SECRET@b", "az://c?sig=SECRET", "http://127.0.0.1/SECRET");
  CAPTURE(url);
  const Error error =
      error_of(tier::open_store(url, options_with(test_keys(), "http://127.0.0.1:1")));
  CHECK(error == Errc::invalid_argument);
  CHECK_FALSE(mentions(error, "SECRET"));
}

// Only strings are compared here; no store is opened.
TEST_CASE("store: endpoints follow each cloud's conventions", "[tier][real]") {
  const auto s3 = [](const char* scheme, const char* bucket, TextMap variables) {
    return tier::s3_endpoint({scheme, bucket}, options_with(std::move(variables), ""))
        .value()
        .url();
  };
  CHECK(s3("s3", "logs", {}) == "https://logs.s3.us-east-1.amazonaws.com");
  CHECK(s3("s3", "a.b", {{"AWS_REGION", "cn-north-1"}}) ==
        "https://s3.cn-north-1.amazonaws.com.cn/a.b");
  CHECK(s3("s3", "b", {{"AWS_ENDPOINT_URL", " http://127.0.0.1:9/ "}}) == "http://127.0.0.1:9/b");
  CHECK(s3("s3", "b", {{"AWS_ENDPOINT_URL", "http://x"}, {"AWS_ENDPOINT_URL_S3", "http://y"}}) ==
        "http://y/b");
  CHECK(s3("gs", "b", {{"AWS_ENDPOINT_URL", "http://x"}}) == "https://storage.googleapis.com/b");
  const auto azure = [](TextMap variables) {
    return tier::azure_endpoint({"az", "c"}, options_with(std::move(variables), "")).value().url();
  };
  CHECK(azure({{"AZURE_STORAGE_ACCOUNT", "me"}}) == "https://me.blob.core.windows.net/c");
  CHECK(azure({{"AZURE_STORAGE_CONNECTION_STRING", "AccountName=me;BlobEndpoint=http://x/me;"}}) ==
        "http://x/me/c");
  for (const char* endpoint :
       {"localhost:9000", "http://me:SECRET@127.0.0.1", "http://127.0.0.1?SECRET"})
    CHECK_FALSE(
        mentions(error_of(tier::s3_endpoint({"s3", "b"}, options_with({}, endpoint))), "SECRET"));
}

}  // namespace
}  // namespace varve::test
