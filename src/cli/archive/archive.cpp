// varve archive: pushes a log to an object store, and lists, verifies, restores and prunes archives.
#include "varve/tier/archive.hpp"

#include <charconv>

#include <fmt/format.h>

#include "../broker_folder.hpp"
#include "../codecs.hpp"
#include "../commands.hpp"
#include "../common_flags.hpp"
#include "../deletion.hpp"
#include "../json.hpp"
#include "../retention_plan.hpp"
#include "../terminal.hpp"
#include "varve/tier/stores.hpp"
#ifdef VARVE_CLI_STREAM
#include "varve/stream/tiering.hpp"
#endif

namespace varve::cli {
namespace {

struct ArchiveCommand {
  std::string url{};
  std::filesystem::path directory{};
  tier::StoreOptions store{.create = false};
  std::optional<std::uint64_t> keep_bytes{};
  std::string pin{tier::default_pin_name};
  std::optional<Offset> from{};
  std::optional<std::uint64_t> history{};
  std::string claim_id{};
  bool empty = false;
  bool force = false;
  bool yes = false;
  bool dry_run = false;
  bool roll = false;
  bool allow_gap = false;
  OpenTimeout open_timeout{};
  std::shared_ptr<const Cipher> cipher{};
  bool json = false;
};

std::string archive_range(OffsetRange offsets) {
  return fmt::format("[{}, {})", offsets.begin.value, offsets.end.value);
}

std::string history_text(std::uint64_t id) { return fmt::format("{:016x}", id); }

Result<std::uint64_t> parse_history(std::string_view text) {
  std::uint64_t id = 0;
  const char* const last = text.data() + text.size();
  const auto [end, error] = std::from_chars(text.data(), last, id, 16);
  if (error == std::errc() && end == last) return id;
  return bad_value(text, "is not the ID of a history; 'varve archive list' shows them");
}

// The remedies that fail() adds are for local logs.
Exit fail_archive(const Error& error) {
  complain(error.context().empty() ? error.message() : error.context());
  return exit_for(error);
}

Result<std::shared_ptr<tier::ObjectStore>> open_named_store(const ArchiveCommand& command) {
  auto store = tier::open_store(command.url, command.store);
  if (store || store.error() == Errc::invalid_argument) return store;
  return Error(store.error().code(), store.error().message());
}

// An archive that must exist. The error names those below the URL, such as a broker's partitions.
Result<tier::Archive> open_existing_archive(const ArchiveCommand& command) {
  const auto store = open_named_store(command);
  if (!store) return store.error();
  auto archive = tier::Archive::open(*store, {.codecs = all_codecs(), .history = command.history});
  if (!archive || archive->offsets().end > Offset{} || archive->histories().size() > 1)
    return archive;
  const auto found = tier::find_archives(**store);
  if (!found) return found.error();
  if (!found->empty() && found->front().empty()) return archive;
  const std::string url = (*store)->describe();
  std::string message = "there is no archive at " + url;
  for (std::size_t i = 0; i < found->size() && i < 20; ++i)
    message += fmt::format("{} {}/{}", i == 0 ? "; there are archives at" : ",", url, (*found)[i]);
  if (found->size() > 20) message += fmt::format(" and {} more", found->size() - 20);
  return Error(Errc::not_a_log, message);
}

Result<tier::PushReport> push_log(const ArchiveCommand& command, tier::Archive& archive, Log& log) {
  ProgressLine line("uploading");
  tier::PushOptions options{.pin = command.pin, .allow_gap = command.allow_gap};
  options.progress = [&](std::uint64_t done, std::uint64_t total) { line.update(done, total); };
  if (command.roll)
    if (const auto rolled = log.roll(); !rolled) return rolled.error();
  if (!command.keep_bytes) return archive.push(log, options);
  auto report = archive.push(log, options);
  // A new pin needs disk space. It can wait until that is free, because this is the log's writer.
  const bool pins_later = !report && report.error() == Errc::no_space && !command.pin.empty() &&
                          !log.find_pin(command.pin).value_or(std::nullopt);
  if (pins_later) {
    options.pin = {};
    report = archive.push(log, options);
  }
  if (!report) return report;
  // Retention deletes the segments, because it respects the log's own pins too.
  const Offset end = std::max(archive.offsets().end, log.start_offset());
  const auto archived = log.pin(end);
  if (!archived) return archived.error();
  auto trimmed = log.set_retention({.bytes = std::max<std::uint64_t>(*command.keep_bytes, 1)});
  const Offset start = log.start_offset();
  if (trimmed) trimmed = log.tick();
  // It also prepares the next segment, for which a full disk has had no room.
  if (!trimmed && trimmed.error() == Errc::no_space && log.start_offset() > start) trimmed = {};
  if (trimmed && pins_later)
    if (const auto pinned = log.pin(command.pin, end); !pinned) return pinned.error();
  if (trimmed) trimmed = log.close();
  if (!trimmed) return trimmed.error();
  return report;
}

// The log's start after push_log(): retention stops at the checkpoint and at the first pin.
Result<Offset> start_after_push(const ArchiveCommand& command, const Log& log, Offset archived) {
  if (!command.keep_bytes) return log.start_offset();
  return start_after_retention(
      log, {.retention = {.bytes = std::max<std::uint64_t>(*command.keep_bytes, 1)}},
      {.rolls = command.roll, .limit = archived, .moved_pin = command.pin});
}

Exit preview_archive_push(const ArchiveCommand& command, const Log& log) {
  const auto store = open_named_store(command);
  Offset first = log.start_offset();
  // A push would create a missing directory.
  if (store || store.error().code() != std::errc::no_such_file_or_directory) {
    const auto archive =
        store ? tier::Archive::open(*store, {.cipher = command.cipher}) : store.error();
    if (!archive) return fail_archive(archive.error());
    first = std::max(first, archive->offsets().end);
  }
  OffsetRange uploaded{first, first};
  for (const SegmentInfo& segment : log.segments())
    if ((segment.sealed || command.roll) && segment.offsets.end <= log.high_watermark())
      uploaded.end = std::max(uploaded.end, segment.offsets.end);
  const Result<Offset> start = start_after_push(command, log, uploaded.end);
  if (!start) return fail(start.error());
  const Json json = {{"uploaded", json_of(uploaded)},
                     {"local", json_of(OffsetRange{*start, log.end_offset()})},
                     {"dry_run", true}};
  Output output;
  output.line(command.json ? json.dump()
                           : fmt::format("would upload offsets {}, and delete the local offsets {}",
                                         archive_range(uploaded),
                                         archive_range({log.start_offset(), *start})));
  return output.finish(Exit::ok);
}

Exit run_archive_push(ArchiveCommand& command) {
  if (!refuse_broker_folder(command.directory)) command.pin.clear();  // its pins are the broker's
  Options options = looking(command.cipher);
  options.create = false;
  options.background = Background::manual;
  if ((command.roll || command.keep_bytes) && !command.dry_run) options.access = Access::read_write;
  auto log = open_to_change(command.directory, options, command.open_timeout);
  if (!log) return fail(log.error());
  if (const Exit lost = fail_if_lost(log->recovery()); lost != Exit::ok) return lost;
  if (command.keep_bytes)
    announce(command.dry_run,
             fmt::format("upload, then delete the archived segments of {} but keep at least {}",
                         command.directory.string(), counted(*command.keep_bytes, "byte")));
  if (command.dry_run) return preview_archive_push(command, *log);
  command.store.create = true;
  const auto store = open_named_store(command);
  auto archive =
      store ? tier::Archive::open(*store, {.codecs = all_codecs(), .cipher = command.cipher})
            : store.error();
  if (!archive) return fail_archive(archive.error());
  const auto report = push_log(command, *archive, *log);
  if (!report) return fail_archive(report.error());
  const OffsetRange local{log->start_offset(), log->end_offset()};
  const OffsetRange left{std::min(std::max(archive->offsets().end, local.begin), local.end),
                         local.end};
  Output output;
  if (command.json) {
    const Json json = {{"uploaded", json_of(report->offsets)},
                       {"segments", report->segments},
                       {"bytes", report->bytes},
                       {"archive", json_of(archive->offsets())},
                       {"local", json_of(local)}};
    output.line(json.dump());
    return output.finish(Exit::ok);
  }
  output.line(fmt::format("uploaded  offsets {}, {} segments, {} bytes",
                          archive_range(report->offsets), report->segments, report->bytes));
  output.line("archive   offsets " + archive_range(archive->offsets()));
  output.line("local     offsets " + archive_range(local));
  if (!command.pin.empty())
    output.line(
        fmt::format("pin       '{}' keeps later records until they are pushed", command.pin));
  if (!left.empty())
    output.line(fmt::format("pending   offsets {}; --roll uploads the active segment too",
                            archive_range(left)));
  return output.finish(Exit::ok);
}

Exit run_archive_list(const ArchiveCommand& command) {
  const auto archive = open_existing_archive(command);
  if (!archive) return fail_archive(archive.error());
  Output output;
  Json objects = Json::array();
  const auto segments = archive->segments();
  for (const tier::ArchivedSegment& segment : segments) {
    if (!command.json) {
      output.line(fmt::format("{} {} bytes, last append {}, {}", archive_range(segment.offsets),
                              segment.bytes, to_text(segment.last_append), segment.key));
      continue;
    }
    const auto milliseconds = [](Timestamp time) { return Json(time.time_since_epoch().count()); };
    objects.push_back({{"key", segment.key},
                       {"offsets", json_of(segment.offsets)},
                       {"bytes", segment.bytes},
                       {"newest_ms", segment.newest ? milliseconds(*segment.newest) : Json()},
                       {"last_append_ms", milliseconds(segment.last_append)}});
  }
  Json histories = Json::array();
  for (const tier::ArchiveHistory& one : archive->histories()) {
    histories.push_back({{"id", history_text(one.id)},
                         {"offsets", json_of(one.offsets)},
                         {"abandoned_bytes", one.abandoned_bytes},
                         {"pending", one.pending}});
    if (command.json || one.id == archive->history()) continue;
    if (one.pending) {
      output.line(fmt::format("history {} is pending: it was forked, but has had no push",
                              history_text(one.id)));
      continue;
    }
    // Each leader of a broker's partition continues in a history of its own.
    if (one.abandoned_bytes == 0 && one.offsets.end <= one.shared_end) continue;
    output.line(fmt::format("history {} has offsets {}, and {} bytes of its own after offset {}",
                            history_text(one.id), archive_range(one.offsets), one.abandoned_bytes,
                            one.shared_end.value));
  }
  if (!command.json)
    for (const CipherKeyName key : archive->key_names()) output.line("key " + to_text(key));
  const Json json = {{"offsets", json_of(archive->offsets())},
                     {"bytes", archive->bytes()},
                     {"segments", std::move(objects)},
                     {"keys", json_of(archive->key_names())},
                     {"history", history_text(archive->history())},
                     {"histories", std::move(histories)}};
  output.line(command.json ? json.dump()
                           : fmt::format("offsets {}, {} segments, {} bytes",
                                         archive_range(archive->offsets()), segments.size(),
                                         archive->bytes()));
  return output.finish(Exit::ok);
}

Exit run_archive_verify(const ArchiveCommand& command) {
  const auto archive = open_existing_archive(command);
  if (!archive) return fail_archive(archive.error());
  const auto report = [&] {
    ProgressLine line("verifying");
    return archive->verify([&](std::uint64_t done, std::uint64_t all) { line.update(done, all); });
  }();
  if (!report) return fail_archive(report.error());
  const Exit printed = print_verify_report(*report, command.json);
  if (report->intact()) return printed;
  complain(fmt::format("the archive is damaged in {} place(s); all other offsets can be read",
                       report->damage.size()));
  return worse(printed, Exit::corrupt);
}

Exit run_archive_restore(const ArchiveCommand& command) {
  const auto archive = open_existing_archive(command);
  if (!archive) return fail_archive(archive.error());
  const auto report = [&] {
    ProgressLine line("downloading");
    const auto progress = [&](std::uint64_t done, std::uint64_t all) { line.update(done, all); };
    return archive->restore(command.directory, {command.from, progress});
  }();
  if (!report && report.error() != Errc::corrupt) {
    complain(report.error().message());
    return exit_for(report.error());
  }
  if (!report) {
    return fail_archive({Errc::corrupt, report.error().context() +
                                            "; --from restores the records after the damage"});
  }
  Output output;
  output.line(command.json
                  ? json_of(*report).dump()
                  : fmt::format("{} offsets {}, {} segments, {} bytes", command.directory.string(),
                                archive_range(report->offsets), report->segments, report->bytes));
  return output.finish(Exit::ok);
}

Exit run_archive_prune(const ArchiveCommand& command) {
  auto archive = open_existing_archive(command);
  if (!archive) return fail_archive(archive.error());
  const bool deletes = command.yes && !command.dry_run;
  const std::string kept = history_text(archive->history());
  announce(!deletes, fmt::format("delete the objects that history {} does not use: {}", kept,
                                 counted(archive->abandoned_bytes(), "byte")));
  const Result<std::uint64_t> bytes = deletes ? archive->prune() : archive->abandoned_bytes();
  if (!bytes) return fail_archive(bytes.error());
  Output output;
  if (command.json) {
    output.line(Json({{"history", kept}, {"bytes", *bytes}, {"deleted", deletes}}).dump());
  } else {
    output.line(fmt::format("{} {} bytes that history {} does not use{}",
                            deletes ? "deleted" : "would delete", *bytes, kept,
                            command.yes || *bytes == 0 ? "" : "; add --yes to delete them"));
  }
  return output.finish(Exit::ok);
}

#ifdef VARVE_CLI_STREAM
Exit run_archive_claim(const ArchiveCommand& command) {
  const auto store = open_named_store(command);
  if (!store) return fail_archive(store.error());
  const auto empty = command.empty ? stream::EmptyStore::accept : stream::EmptyStore::refuse;
  announce(command.dry_run,
           std::string(command.force ? "" : "check that the store's owner has stopped, and then ") +
               "let the restored broker's retention delete the objects of this store");
  auto claim = command.dry_run ? stream::check_claim : stream::claim_store;
  if (command.force) claim = command.dry_run ? stream::check_forced_claim : stream::force_claim;
  if (const auto claimed = claim(**store, command.claim_id, empty); !claimed)
    return fail_archive(claimed.error());
  Output output;
  const char* const summary = command.dry_run
                                  ? "would claim the store"
                                  : "claimed; the broker logs tier_claimed when it has noticed";
  output.line(command.json
                  ? Json({{"claim_id", command.claim_id}, {"claimed", !command.dry_run}}).dump()
                  : summary);
  return output.finish(Exit::ok);
}
#endif

void add_history_flag(Command& command, ArchiveCommand& settings) {
  command.option("--history", "ID", settings.history, parse_history,
                 "Use this history instead of the newest");
}

void add_archive_url(Command& command, ArchiveCommand& settings) {
  command.argument("URL", settings.url,
                   "file:///PATH, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX");
  tier::StoreOptions& store = settings.store;
  command.option("--endpoint", "URL", store.endpoint,
                 "Address of the service, such as http://127.0.0.1:9000");
  command.option("--region", "NAME", store.region, "S3 region");
  command.option("--addressing-style", "STYLE", store.addressing_style,
                 "Where requests name the bucket: auto, path or virtual (in the host name)");
  command.option("--server-side-encryption", "MODE", store.server_side_encryption,
                 "How S3 encrypts uploads: AES256, aws:kms or aws:kms:dsse");
  command.option("--kms-key-id", "KEY", store.kms_key_id, "The KMS key for uploads to S3");
  command.option("--ca-file", "FILE", store.ca_file, "Certificate authorities to trust");
  command.flag("--instance-metadata", store.instance_metadata,
               "Ask the EC2 instance metadata service if there are no other credentials");
  add_json(command, settings.json);
  command.footer(
      "Credentials come from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, an AWS profile, web "
      "identity or the container's role; for Azure, from AZURE_STORAGE_CONNECTION_STRING, or "
      "AZURE_STORAGE_ACCOUNT with AZURE_STORAGE_KEY or AZURE_STORAGE_SAS_TOKEN.");
}

}  // namespace

void add_archive_commands(Command& varve) {
  Command& archive = varve.add_command("archive", "Keep a log's history in an object store");
  auto& settings = archive.state<ArchiveCommand>();

  Command& push = archive.add_command("push", "Upload the sealed segments that the archive lacks");
  add_directory(push, settings.directory);
  add_archive_url(push, settings);
  push.flag("--roll", settings.roll, "Seal the active segment first; needs the writer's lock");
  push.option("--keep-bytes", "SIZE", settings.keep_bytes, size_between(0, UINT64_MAX),
              "Then delete archived, unpinned segments, keeping at least this much on disk; needs "
              "the writer's lock");
  push.option("--pin", "NAME", settings.pin,
              "Named pin that keeps records until they are pushed; '' for none. Default: "
              "varve.archive");
  push.flag("--allow-gap", settings.allow_gap,
            "Continue although records were deleted before they were archived");
  add_key_file(push, settings.cipher);
  add_open_timeout(push, settings.open_timeout);
  add_dry_run(push, settings.dry_run);
  push.on_run([&settings] { return run_archive_push(settings); });

  Command& list = archive.add_command("list", "List the segments of an archive");
  add_archive_url(list, settings);
  add_history_flag(list, settings);
  list.on_run([&settings] { return run_archive_list(settings); });

  Command& check = archive.add_command("verify", "Download an archive and check every record");
  add_archive_url(check, settings);
  add_history_flag(check, settings);
  check.on_run([&settings] { return run_archive_verify(settings); });

  Command& download = archive.add_command("restore", "Download an archive as a local log");
  add_archive_url(download, settings);
  add_history_flag(download, settings);
  download.argument("DIR", settings.directory, "An empty or missing directory");
  download.option("--from", "OFFSET", settings.from, parse_offset, "The first record to restore");
  download.on_run([&settings] { return run_archive_restore(settings); });

  Command& prune = archive.add_command("prune", "Delete the objects of abandoned histories");
  add_archive_url(prune, settings);
  prune.flag("--yes", settings.yes, "Delete them; without it, only their size is shown");
  add_dry_run(prune, settings.dry_run);
  prune.on_run([&settings] { return run_archive_prune(settings); });

#ifdef VARVE_CLI_STREAM
  Command& claim =
      archive.add_command("claim", "Let a restored broker upload to and delete from its store");
  add_archive_url(claim, settings);
  claim.argument("ID", settings.claim_id, "The claim_id in the broker's event tier_unclaimed");
  claim.flag("--empty", settings.empty, "Accept a store that no broker has used");
  claim.flag("--force", settings.force,
             "Do not watch the store for 30 s first, and claim it even if its owner is running");
  add_dry_run(claim, settings.dry_run);
  claim.on_run([&settings] { return run_archive_claim(settings); });
#endif
}

}  // namespace varve::cli
