// Tiered storage: upload and cold scan beside curl, against a MinIO on loopback, and the memory that
// a history takes. `minio` and `curl` must be on PATH.
#include <thread>
#include <vector>

#include "support/files.hpp"
#include "support/process.hpp"
#include "support/server.hpp"
#include "varve/tier/archive.hpp"
#include "varve/tier/stores.hpp"

namespace {

using namespace bench;

constexpr std::size_t record_bytes = 1000;
constexpr std::uint64_t megabyte = 1'000'000;

bool curl(const Words& transfers) {
  Words words{"curl", "-q", "--silent", "--fail", "--fail-early", "--noproxy", "*"};
  words.insert(words.end(), {"--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "testkey:testsecret",
                             "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"});
  words.insert(words.end(), transfers.begin(), transfers.end());
  return Child([&] { execute(words); }).wait() == 0;
}

varve::Log open_log(const fs::path& directory, std::uint64_t retention_bytes) {
  varve::Options options;
  options.segment_bytes = 16u << 20;
  options.retention.bytes = retention_bytes;
  return varve::Log::open(directory, options).value();
}

void append_bytes(varve::Log& log, std::uint64_t bytes) {
  const std::string value(record_bytes, 'x');
  std::vector<varve::Record> batch(100);
  for (varve::Record& record : batch) record.value = varve::bytes(value);
  for (std::uint64_t done = 0; done < bytes; done += batch.size() * record_bytes)
    log.append(batch, {varve::Ack::os}).value();
}

void scan_archive(const std::shared_ptr<varve::tier::ObjectStore>& store, varve::Offset end) {
  auto reader = varve::tier::Archive::open(store).value().reader({0});
  std::uint64_t bytes = 0;
  while (const auto record = reader.next().value()) bytes += record->value->size();
  require(bytes == end.value * record_bytes, "records are missing");
}

void transfer(Sample& sample) {
  const Directory directory;
  const std::string address = "127.0.0.1:" + std::to_string(Socket().listen());
  const std::string bucket = "http://" + address + "/bench";
  require(Child([] {
            execute({"sh", "-c", "command -v minio"});
          }).wait() == 0,
          "minio is not on PATH");
  const Child server([&] {
    execute({"env", "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CALLHOME_ENABLE=off",
             "MINIO_ROOT_USER=testkey", "MINIO_ROOT_PASSWORD=testsecret",
             "AWS_EC2_METADATA_DISABLED=true", "minio", "server", "--quiet", "--address", address,
             "--certs-dir", directory / "certs", directory / "minio"});
  });
  for (int attempt = 0; !curl({"--request", "PUT", bucket}); ++attempt) {
    require(attempt < 300, "MinIO did not start");
    std::this_thread::sleep_for(std::chrono::milliseconds(200));
  }
  varve::tier::StoreOptions options{.endpoint = "http://" + address, .region = "us-east-1"};
  options.credentials = [] { return varve::tier::Credentials{"testkey", "testsecret"}; };
  const auto store = varve::tier::open_store("s3://bench/varve", options).value();
  varve::Log log = open_log(directory / "log", 0);
  append_bytes(log, scaled(500 * megabyte));
  log.roll().value();

  auto archive = varve::tier::Archive::open(store).value();
  const auto rate = [&](const char* name, auto work) {
    ::sync();
    const Stopwatch watch;
    work();
    sample.set(name, static_cast<double>(archive.bytes()) / watch.seconds());
  };
  rate("upload_bytes_per_s", [&] { archive.push(log).value(); });
  Words saves;
  Words gets;
  Words puts;
  for (const varve::tier::ArchivedSegment& segment : archive.segments()) {
    const std::string file = directory.path() / segment.key;
    saves.insert(saves.end(), {"--output", file, bucket + "/varve/" + segment.key});
    gets.insert(gets.end(), {"--output", "/dev/null", bucket + "/varve/" + segment.key});
    puts.insert(puts.end(), {"--upload-file", file, bucket + "/curl/" + segment.key});
  }
  require(curl(saves), "curl could not download");  // also warms the server for both readers
  rate("curl_upload_bytes_per_s", [&] { require(curl(puts), "curl could not upload"); });
  rate("scan_bytes_per_s", [&] { scan_archive(store, log.end_offset()); });
  rate("curl_download_bytes_per_s", [&] { require(curl(gets), "curl could not download"); });
}

// The peak of a process that writes, archives and then reads that much.
void memory(Sample& sample, std::uint64_t megabytes) {
  constexpr std::uint64_t step = 50;
  const Directory directory;
  const auto store = varve::tier::open_store((directory / "archive").string()).value();
  varve::Log log = open_log(directory / "log", 1);
  auto archive = varve::tier::Archive::open(store).value();
  archive.push(log).value();
  for (std::uint64_t done = 0; done < megabytes; done += step) {
    append_bytes(log, step * megabyte);
    log.roll().value();
    archive.push(log).value();
  }
  scan_archive(store, log.end_offset());
  sample.set("peak_bytes", process_status("VmHWM") * 1024);
}

const Registration samples([] {
  add("tier/transfer", transfer);
  for (const std::uint64_t megabytes : {250u, 1000u, 10'000u})
    add("tier/memory/" + std::to_string(megabytes),
        [=](Sample& sample) { memory(sample, megabytes); });
});

}  // namespace
