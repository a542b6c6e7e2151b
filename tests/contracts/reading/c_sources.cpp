// The C interfaces of the reading contract.
#include <array>
#include <stdexcept>

#include "handover.hpp"
#include "source.hpp"
#include "varve/c.h"

namespace varve::probe {
namespace {

void check(int status) {
  if (status != VARVE_OK) throw std::runtime_error(varve_last_error());
}

Step c_record_step(const varve_record_view& record) {
  return {"record", {static_cast<const char*>(record.value.data), record.value.size}};
}

class Opened : public CSource {
 public:
  explicit Opened(const Opening& how) {
    const std::array<const char*, 2> settings{"access=read_only", nullptr};
    check(varve_open(how.directory.c_str(), settings.data(), &log_));
  }
  Opened(const Opened&) = delete;
  Opened& operator=(const Opened&) = delete;
  ~Opened() override { varve_close(log_); }

  void close_log() override { check(varve_shutdown(log_)); }

 protected:
  varve_log* log() const { return log_; }

 private:
  varve_log* log_ = nullptr;
};

std::uint64_t named_start(const Opening& how) {
  return how.start ? how.start->value : VARVE_FROM_START;
}

class CReader final : public Opened {
 public:
  explicit CReader(const Opening& how) : Opened(how), is_named_(how.kind == "c_named") {
    if (is_named_)
      check(varve_log_open_reader(log(), "worker", named_start(how), VARVE_COMMIT_OS, 0, &reader_));
    else if (how.kind == "c_forwards")
      check(varve_reader_open(log(), how.start.value_or(Offset{0}).value, 0, &reader_));
    else
      check(varve_reader_open_until(log(), UINT64_MAX, how.start.value_or(Offset{0}).value,
                                    VARVE_READ_NEWEST_FIRST, &reader_));
  }
  ~CReader() override { varve_reader_close(reader_); }

  Step next() override {
    const varve_record_view* record = nullptr;
    const int status = varve_reader_next(reader_, patience.count(), &record);
    if (status == VARVE_END) return {varve_reader_at_end(reader_) != 0 ? "end" : "timeout"};
    Step step = status == VARVE_OK ? c_record_step(*record) : Step{"error", varve_last_error()};
    if (is_named_) (void)varve_reader_commit_at(reader_, varve_reader_offset(reader_));
    return step;
  }
  void move_to(Offset offset) override { check(varve_reader_seek(reader_, offset.value)); }

 private:
  bool is_named_;
  varve_reader* reader_ = nullptr;
};

class CShared final : public Opened {
 public:
  explicit CShared(const Opening& how) : Opened(how) {
    check(varve_shared_reader_open(log(), "worker", named_start(how), VARVE_COMMIT_OS, 0, &jobs_));
  }
  ~CShared() override { varve_shared_reader_close(jobs_); }

  Step next() override {
    const varve_record_view* job = nullptr;
    const int status = varve_shared_reader_take(jobs_, patience.count(), &job);
    if (status == VARVE_END) return {"timeout"};
    check(status);
    Step step = c_record_step(*job);
    (void)varve_shared_reader_done(jobs_, job->offset);
    varve_job_free(job);
    return step;
  }
  void move_to(Offset offset) override { check(varve_shared_reader_skip_to(jobs_, offset.value)); }

 private:
  varve_shared_reader* jobs_ = nullptr;
};

class CSubscribed final : public Opened {
 public:
  explicit CSubscribed(const Opening& how) : Opened(how) {
    const auto handle = [](void* handover, const varve_record_view* record) -> int {
      static_cast<Handover*>(handover)->give(c_record_step(*record));
      return VARVE_OK;
    };
    check(varve_subscribe(log(), how.start.value_or(Offset{0}).value, 0, nullptr, handle,
                          &handover_, &subscription_));
  }
  ~CSubscribed() override {
    handover_.drain();
    varve_subscription_close(subscription_);
  }

  Step next() override {
    if (auto record = handover_.take()) return *std::move(record);
    return state_after(0);
  }
  Step next_in_child() override { return state_after(-1); }
  Step await_end() override {
    handover_.drain();
    return state_after(-1);
  }

 private:
  Step state_after(std::int64_t timeout_ms) const {
    const int status = varve_subscription_wait(subscription_, timeout_ms);
    if (status == VARVE_END) return {"end"};
    check(status);
    return {"timeout"};
  }

  Handover handover_;
  varve_subscription* subscription_ = nullptr;
};

class CIndexed final : public Opened {
 public:
  explicit CIndexed(const Opening& how) : Opened(how) {
    check(varve_key_index_open(log(), &index_));
  }
  ~CIndexed() override { varve_key_index_close(index_); }

  void select(const std::string& key) override { key_ = key; }
  Step next() override {
    const varve_record_view* record = nullptr;
    const int status = varve_key_index_find(index_, {key_.data(), key_.size()}, &record);
    if (status == VARVE_END) return {"end"};
    check(status);
    Step step = c_record_step(*record);
    varve_record_free(record);
    return step;
  }

 private:
  varve_key_index* index_ = nullptr;
  std::string key_;
};

}  // namespace

std::unique_ptr<CSource> open_c_source(const Opening& how) {
  if (how.kind == "c_keys") return std::make_unique<CIndexed>(how);
  if (how.kind == "c_shared") return std::make_unique<CShared>(how);
  if (how.kind == "c_subscription") return std::make_unique<CSubscribed>(how);
  return std::make_unique<CReader>(how);
}

}  // namespace varve::probe
