// Waiting jobs: their budget, their pages, and a model that follows them through crashes.
#include <fstream>
#include <set>

#include "stream/share/share_partition.hpp"
#include "stream/share_retry_suite.hpp"
#include "support/paths.hpp"
#include "varve/log.hpp"

namespace varve::stream::suite {
namespace {

constexpr const char* waiting_setting = "share.partition.max.waiting.records";

Errc judge_jobs(const ShareWorker& worker, const std::vector<ShareVerdicts::Range>& ranges,
                std::optional<Millis> delay = 1h) {
  const ShareVerdicts item{worker.id, ranges, delay};
  return wait_for<ItemErrors>([&](const auto& done) { worker.session->acknowledge({item}, done); })
      .items.at(0);
}

std::vector<ShareVerdicts::Range> fail_even_jobs(std::int64_t begin, std::int64_t end) {
  std::vector<ShareVerdicts::Range> ranges;
  for (std::int64_t offset = begin; offset < end; ++offset)
    ranges.push_back(
        {offset, offset + 1, offset % 2 == 0 ? ShareVerdict::release : ShareVerdict::accept});
  return ranges;
}

// It restarts the broker.
std::size_t count_share_pages(Rig& rig) {
  rig.broker.reset();
  std::set<std::string> keys;
  {
    const Log table = Log::open(rig.volume->folder("_groups")).value();
    for (const RecordView& record : table.reader(table.start_offset())) {
      const std::string key(text(record.key.value()));
      if (!record.value)
        keys.erase(key);
      else if (SharePageKey::decode(key))
        keys.insert(key);
    }
  }
  rig.restart();
  return keys.size();
}

// A partition whose even records are delayed, each at its own time.
struct WaitingJobs {
  explicit WaitingJobs(std::int64_t count) {
    for (std::int64_t offset = 0; offset < 2 * count; offset += 2) {
      take(offset, 2);
      retry.now += 1ms;
      ++retry.now_ms;
      partition.acknowledge("a", {{}, fail_even_jobs(offset, offset + 2)}, {}, retry);
    }
  }
  bool take(std::int64_t offset, std::int64_t count) {
    ShareDemand demand{request, std::make_shared<ShareLock>(ShareLock{"a", 1, {}, 5}), count, retry,
                       ShareRetryRules::waiting_limit};
    return !partition.acquire({{{}, offset, 1}, offset + count, {{offset, offset + count}}}, demand)
                .empty();
  }
  StoredShares save() {
    StoredShares stored = partition.begin_save(last_id);
    partition.end_save();
    return stored;
  }

  Counters counters;
  SharePartition partition{counters, 0, 1};
  AcquireShares request{.records_max = 2, .locks_max = 10, .deliveries_max = 5};
  ShareRetry retry{1h, 1h, false, Clock::time_point(1h), 50'000};
  std::int64_t last_id = 0;
};

TEST_CASE("share groups: a job changes few pages, however many others wait") {
  constexpr std::int64_t count = 20'000;
  WaitingJobs jobs(count);
  CHECK(jobs.partition.progress().jobs == ShareJobs{0, 0, count, 0});
  CHECK(jobs.partition.memory_bytes() < std::uint64_t{100 * count});
  jobs.save();
  std::size_t pages = 0;
  for (std::int64_t offset = 2 * count; offset < 2 * count + 100; ++offset) {
    REQUIRE(jobs.take(offset, 1));
    pages += jobs.save().pages.size();
    jobs.partition.acknowledge("a", {{}, {{offset, offset + 1}}}, {});
    pages += jobs.save().pages.size();
  }
  CHECK(pages <= 2);
  REQUIRE(jobs.partition.end_delays(Clock::time_point(2h + 1ms)));
  CHECK(jobs.partition.position({}, 10, count).offset == 0);
  REQUIRE(jobs.take(0, 1));
  CHECK(jobs.save().pages.size() == 1);
}

// A head that has all runs, and so no pages.
std::string as_one_value(StoredShares stored) {
  std::vector<ShareRun> runs;
  for (const auto& [base, page] : stored.pages) runs.insert(runs.end(), page.begin(), page.end());
  stored.head.runs.insert(stored.head.runs.begin(), runs.begin(), runs.end());
  stored.head.pages_id.reset();
  return stored.head.encode();
}

TEST_CASE("share groups: a stored head of version 2 becomes pages") {
  WaitingJobs jobs(100);
  const std::string value = as_one_value(jobs.save());
  CHECK(value[0] == 2);

  WaitingJobs upgraded(0);
  upgraded.partition.load({ShareHead::decode(value).value()}, jobs.retry);
  CHECK(upgraded.partition.position({}, 100, 101).offset == 200);
  StoredShares paged = upgraded.save();
  CHECK(paged.head.encode()[0] == 3);
  std::erase_if(paged.pages, [](const auto& page) { return page.second.empty(); });
  SECTION("as written") {}
  SECTION("salvaged, with a page that was deleted") { paged.pages[1] = {paged.pages.at(0).at(1)}; }
  paged.head.pages_id.reset();  // so that it writes all pages again
  WaitingJobs loaded(0);
  loaded.partition.load(paged, jobs.retry);
  CHECK(as_one_value(loaded.save()) == value);
  CHECK(loaded.partition.next_delay() == jobs.partition.next_delay());
}

TEST_CASE("golden: share state of version 3") {
  const std::vector<ShareRun> runs{{10, 11, 1},
                                   {12, 15, 2, SharePhase::delayed, 1000, 300},
                                   {15, 16, 2, SharePhase::delayed, 1000, 299},
                                   {200, 201, 5, SharePhase::exhausted},
                                   {201, 202, 5, SharePhase::rejected}};
  const std::string head = ShareHead{"t", 7, 210, {{205, 206, 1}}}.encode();
  const std::string page = encode_share_page(8, runs);
  std::string lines;
  for (const std::string& one : {head, SharePageKey{7, 8}.encode(), page}) {
    for (const char byte : one) lines += fmt::format("{:02x}", static_cast<unsigned char>(byte));
    lines += "\n";
  }
  std::ifstream file(test::tests_dir / "stream/golden/shares_v3.txt");
  CHECK(lines == std::string(std::istreambuf_iterator<char>(file), {}));
  CHECK(ShareHead::decode(head).value().encode() == head);
  CHECK(encode_share_page(8, decode_share_page(8, page).value()) == page);
  CHECK_FALSE(decode_share_page(8, "\4" + page.substr(1)));
  CHECK_FALSE(ShareHead::decode("\4" + head.substr(1)));
  for (std::size_t at = 0; at < page.size(); ++at) {
    for (int byte = 0; byte < 256; ++byte) {
      std::string changed = page;
      changed[at] = static_cast<char>(byte);
      std::int64_t next = ShareRuns::all - 300;
      for (const ShareRun& run : decode_share_page(next, changed).value_or(std::vector<ShareRun>()))
        if (run.begin < std::exchange(next, run.end) || run.size() <= 0) FAIL(at << " " << byte);
    }
  }
}

TEST_CASE("share groups: waiting jobs have their own budget, and a finding") {
  Rig rig;
  enqueue_records(rig, "t", 30);
  REQUIRE(configure_group(rig, "t",
                          {{waiting_setting, "10"}, {"share.partition.max.record.locks", "4"}}) ==
          Errc::none);
  const ShareWorker a(rig, "t");
  for (std::int64_t next = 0; next < 20; next += 4) {
    CHECK(rig.service().direct().own_findings().empty());
    REQUIRE(a.take() == fmt::format("{}-{}x1", next, next + 4));
    REQUIRE(judge_jobs(a, fail_even_jobs(next, next + 4)) == Errc::none);
  }
  CHECK(a.finds_nothing());
  CHECK(a.progress().jobs_in(0, 30) == ShareJobs{10, 0, 10, 0});
  const Finding full = rig.service().direct().own_findings().at(0);
  CHECK(full.check == "queue-full");
  CHECK(full.scope == FindingScope{"t", 0, "t"});
  CHECK(full.remedy.ends_with(waiting_setting));
  REQUIRE(configure_group(rig, "t", {{waiting_setting, "11"}}) == Errc::none);
  CHECK(rig.service().direct().own_findings().empty());
  CHECK(a.take() == "20-24x1");
}

TEST_CASE("share groups: waiting jobs leave memory for other groups") {
  Rig rig([](BrokerOptions& options) { options.groups.memory_bytes = 256 << 10; });
  for (int i = 0; i < 20; ++i) enqueue_records(rig, "t", 500);
  const ShareWorker a(rig, "t");
  for (std::int64_t next = 0; !a.start_take(500, 0ms).get().empty(); next += 500)
    REQUIRE(judge_jobs(a, fail_even_jobs(next, next + 500)) == Errc::none);
  CHECK(rig.service().direct().own_findings().at(0).remedy.ends_with("groups.memory_bytes"));
  CHECK(rig.commit({"other"}, 1) == Errc::none);
  rig.options.groups.memory_bytes *= 16;
  rig.restart();
  CHECK(rig.service().direct().own_findings().empty());
}

TEST_CASE("share groups: a retry does not read the waiting jobs behind it") {
  Rig rig;
  for (int i = 0; i < 100; ++i) enqueue_records(rig, "t", 20);
  const ShareWorker a(rig, "t");
  REQUIRE(a.take(2000) == "0-2000x1");
  REQUIRE(judge_jobs(a, fail_even_jobs(1, 2000)) == Errc::none);
  std::uint64_t before = 0;
  for (int delivery = 2; delivery < 4; ++delivery) {
    REQUIRE(judge_jobs(a, fail_even_jobs(0, 1), 0ms) == Errc::none);
    before = rig.service().counters().bytes_out;
    REQUIRE(a.take() == fmt::format("0-1x{}", delivery));
  }
  CHECK(rig.service().counters().bytes_out - before <= 4096);
}

TEST_CASE("share groups: a reset or a deletion leaves no page") {
  Rig rig([](BrokerOptions& options) { options.journal_bytes = 0; });
  enqueue_records(rig, "t", 200);
  {
    const ShareWorker a(rig, "t");
    REQUIRE(a.take(200) == "0-200x1");
    REQUIRE(judge_jobs(a, fail_even_jobs(0, 200)) == Errc::none);
  }
  REQUIRE(count_share_pages(rig) > 1);
  const Uuid topic = rig.service().catalog().topic("t")->id;
  SECTION("reset") { CHECK(rig.ask(AlterShareOffsets{"t", {{{"t", 0}, 5}}}).error == Errc::none); }
  SECTION("rewind") { CHECK(rig.ask(RewindOffsets{{"t", 0}, topic, 0}) == Errc::none); }
  SECTION("offsets") { CHECK(rig.ask(DeleteShareOffsets{"t", {"t"}}).error == Errc::none); }
  SECTION("topic") { CHECK(rig.call<Status>(&Catalog::delete_topic, "t").ok()); }
  SECTION("group") { CHECK(rig.ask(DeleteGroup{"t"}) == Errc::none); }
  rig.cut_power();
  CHECK(count_share_pages(rig) == 0);
}

// What the coordinator should know of partition 0.
struct BacklogModel {
  struct Job {
    ShareState state = ShareState::ready;
    int deliveries = 0;
    int due_hour = 0;
  };
  std::map<std::int64_t, Job> open{};
  std::int64_t end = 0;

  ShareJobs jobs() const {
    const auto count = [&](ShareState state) {
      return std::ranges::count(open, state, [](const auto& one) { return one.second.state; });
    };
    return {count(ShareState::ready), count(ShareState::running), count(ShareState::delayed),
            count(ShareState::dead)};
  }
  bool matches(const ShareProgress& seen) const {
    return seen.jobs == jobs() && seen.end == end &&
           seen.start == (open.empty() ? end : open.begin()->first);
  }
  void restart(int hour) {
    for (auto& [offset, job] : open) {
      const bool is_due = job.state == ShareState::delayed && job.due_hour <= hour;
      if (is_due || job.state == ShareState::running) job.state = ShareState::ready;
    }
  }
};

class BacklogRun {
 public:
  explicit BacklogRun(std::uint64_t seed)
      : random_(seed), rig_([seed](BrokerOptions& options) {
          if (seed % 2 == 0) options.journal_bytes = 0;
        }) {
    rig_.create("t", 1, {{"retention.ms", "-1"}});
    rig_.create("dead");
    for (std::int64_t sent = 0; sent < total; sent += 100) enqueue_records(rig_, "t", 100);
    REQUIRE(configure_group(rig_, "t",
                            {{waiting_setting, std::to_string(budget)},
                             {"share.partition.max.record.locks", "40"},
                             {"share.delivery.count.limit", "1000"},
                             {"errors.deadletterqueue.topic.name", "dead"}}) == Errc::none);
    join();
  }

  void step() {
    take();
    const std::uint64_t fault = random_() % 12;
    if (fault == 0) rig_.volume->lose_power(1 + random_() % 4);
    if (fault == 1) rig_.volume->folder("_groups")->inject({.after = random_() % 2});
    judge();
    if (fault == 1) rig_.volume->clear_faults();
    if (fault == 0 || random_() % 10 == 0) crash();
    REQUIRE(model_.matches(worker_->progress()));
  }

  // The dead letters are copied once each.
  void finish() {
    crash();
    // Opening the partition voids the claims that were made before, whose copies then repeat.
    REQUIRE(rig_.offset(ListOffset::latest).status.ok());
    const std::int64_t dead = model_.jobs().dead;
    const ShareWorker copier(rig_, "t", "b");
    REQUIRE(comes_true([&] {
      copier.start_take(1, 0ms).get();
      return copier.progress().jobs.value().dead == 0;
    }));
    CHECK(std::ssize(dead_letters_in(rig_, "dead")) == dead);
    CHECK(was_full_);
  }

 private:
  static constexpr std::int64_t total = 3000;
  static constexpr std::int64_t budget = 150;

  void join() {
    worker_.emplace(rig_, "t");
    worker_->session->restrict_dead_letters("");
  }

  void take() {
    const ShareJobs before = model_.jobs();
    const bool is_full = before.delayed + before.dead >= budget;
    was_full_ = was_full_ || is_full;
    const ShareFetch request{
        {worker_->id}, 0ms, 1 + static_cast<std::int32_t>(random_() % 40), true};
    const auto result = wait_for<ShareFetchResult>(
        [&](const auto& done) { worker_->session->fetch(request, done); });
    REQUIRE(result.error == Errc::none);
    REQUIRE(result.items.empty() == (before.ready == 0 && (is_full || model_.end == total)));
    if (result.items.empty()) return;
    for (const ShareRange& range : result.items[0].acquired) {
      for (std::int64_t offset = range.begin; offset < range.end; ++offset) {
        if (offset == model_.end && !is_full) model_.open[model_.end++] = {};
        BacklogModel::Job& job = model_.open.at(offset);
        REQUIRE(std::exchange(job.state, ShareState::running) == ShareState::ready);
        REQUIRE(++job.deliveries == range.deliveries);
      }
    }
    unsure_.reset();
  }

  void judge() {
    const BacklogModel before = model_;
    const int hours = 1 + static_cast<int>(random_() % 4);
    std::vector<ShareVerdicts::Range> ranges;
    for (const auto& [offset, job] : before.open) {
      if (job.state != ShareState::running) continue;
      const std::uint64_t draw = random_() % 32;
      ranges.push_back({offset, offset + 1, ShareVerdict::accept});
      if (draw > 16) {
        model_.open.erase(offset);
        continue;
      }
      ranges.back().verdict = draw == 0 ? ShareVerdict::reject : ShareVerdict::release;
      model_.open[offset] = {draw == 0 ? ShareState::dead : ShareState::delayed, job.deliveries,
                             hour_ + hours};
    }
    if (!ranges.empty() && judge_jobs(*worker_, ranges, hours * 1h) != Errc::none) unsure_ = before;
  }

  // A change that has failed is stored as a whole, or not at all.
  void crash() {
    worker_->session->await_dead_letters(patience);
    worker_.reset();
    ++hour_;
    rig_.clock->advance(1h);
    rig_.cut_power({random_(), 0.5});
    join();
    model_.restart(hour_);
    if (unsure_) unsure_->restart(hour_);
    REQUIRE(comes_true([&] {
      const ShareProgress seen = worker_->progress();
      if (unsure_ && unsure_->matches(seen)) model_ = *unsure_;
      return model_.matches(seen);
    }));
    unsure_.reset();
  }

  std::mt19937_64 random_;
  Rig rig_;
  std::optional<ShareWorker> worker_;
  BacklogModel model_;
  std::optional<BacklogModel> unsure_;  // before a write that has failed
  int hour_ = 0;
  bool was_full_ = false;
};

TEST_CASE("share groups: waiting jobs follow a model through crashes and failed writes") {
  const std::uint64_t seed = GENERATE(1u, 2u, 3u, 4u);
  CAPTURE(seed);
  BacklogRun run(seed);
  for (int step = 0; step < 150; ++step) run.step();
  run.finish();
}

}  // namespace
}  // namespace varve::stream::suite
