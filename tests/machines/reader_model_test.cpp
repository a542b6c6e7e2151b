// The named readers of three replicas against a single table, through lost, late and repeated
// messages, isolated and paused leaders, full and failing disks, and power loss. After each event, the replica
// must hold exactly one version of that table, and all records that its readers need.
#include <array>
#include <deque>
#include <map>

#include "machines/reader_cluster.hpp"
#include "machines/reader_reference.hpp"
#include "support/catch.hpp"

namespace varve::test::machines::reader_model {
namespace {

using Kind = ReaderCall::Kind;

// The first is opened before any record is appended, is never removed, and never moves back.
const std::array<std::string, 2> names{"kept", "other"};

class Model {
 public:
  explicit Model(ModelRun& run) : run_(run), reference_(run) {
    for (const std::uint64_t id : {1u, 2u, 3u})
      nodes_.emplace_back(run, network_, id).start(forwards_);
  }
  ~Model() { is_over_ = true; }

  void run() {
    for (int step = 0; step < 200 && run_.ok(); ++step) {
      Node& node = run_.one_of(nodes_);
      const std::uint64_t choice = run_.below(100);
      if (choice < 55)
        use_reader(forwards_ || run_.one_in(3) ? node : leader_or(node));
      else if (choice < 58)
        use_log(leader_or(node));
      else if (choice < 78)
        append(leader_or(node));
      else if (choice < 83)
        inject_fault(run_.one_in(2) ? node : leader_or(node));
      else if (choice < 88)
        repeat_messages();
      else
        tick();
      for (std::uint64_t left = run_.below(24); left > 0 && run_event(); --left) continue;
    }
    settle();
  }

 private:
  struct User {
    std::uint64_t id = 0;  // 0: the name is not open
    std::uint64_t resumed_at = 0;
    std::uint64_t offset = 0;
    bool is_busy = false;
  };
  struct Node {
    Node(ModelRun& run, std::deque<ModelMessage>& network, std::uint64_t id)
        : host(run, network, id) {}
    void start(bool forwards) { host.start(forwards); }
    raft::Replica& replica() const { return *host.replica; }

    std::map<std::string, User> users;
    std::uint64_t version = 0;  // of its table when it was last checked
    bool is_blocked = false;    // a call of its Log waits
    ModelReplica host;
  };
  using Answer = std::shared_ptr<std::optional<Result<Offset>>>;

  Node& leader_or(Node& other) {
    const auto leads = [](const Node& one) { return one.replica().leads(); };
    if (leads(other)) return other;
    const auto found = std::ranges::find_if(nodes_, leads);
    return found == nodes_.end() ? other : *found;
  }

  void append(Node& node) {
    if (reference_.at(node.version).contains(names[0])) node.host.append();
    check(node);
  }

  void tick() {
    run_.pass(std::chrono::milliseconds(50));
    for (Node& node : nodes_) {
      if (node.host.id == isolated_ && is_paused_ && !node.is_blocked) continue;
      node.replica().tick();
      (void)node.host.log->tick();
      check(node);
      if (node.replica().failure() && !node.is_blocked) restart(node, "has failed");
    }
  }

  // Runs a disk job or delivers a message. Returns false if there is none.
  bool run_event() {
    for (std::size_t i = 0, first = run_.pick(nodes_.size()); i < nodes_.size(); ++i) {
      Node& node = nodes_[(first + i) % nodes_.size()];
      if (!node.host.has_job() || (!network_.empty() && run_.one_in(2))) continue;
      node.host.run_job();
      check(node);
      return true;
    }
    if (network_.empty()) return false;
    if (!is_calm_ && run_.one_in(8)) std::swap(network_.front(), run_.one_of(network_));
    const ModelMessage message = std::move(network_.front());
    network_.pop_front();
    if (raft::has_kind<raft::ChangeReader>(message.bytes) ||
        (raft::has_kind<raft::ReaderReport>(message.bytes) && run_.one_in(8)))
      sent_.push_back(message);
    if (message.from != isolated_ && message.to != isolated_ && (is_calm_ || !run_.one_in(30)))
      deliver(message);
    return true;
  }

  void deliver(const ModelMessage& message) {
    Node& node = nodes_[message.to - 1];
    node.replica().receive(message.from, ModelReplica::address_of(message.from), message.group,
                           message.bytes);
    check(node);
  }

  void run_events() {
    for (int count = 0; run_.ok() && run_event(); ++count)
      run_.expect(count < 5000, "the replicas fall silent while no time passes");
  }

  void pass(int ticks) {
    for (; ticks > 0 && run_.ok(); --ticks) {
      tick();
      run_events();
    }
  }

  // Mostly recent ones, whose user still has its name.
  void repeat_messages() {
    const std::size_t count = std::min<std::size_t>(sent_.size(), run_.one_in(4) ? 1000 : 12);
    for (int i = 0; i < 4 && count > 0; ++i) {
      run_.reach("late message");
      deliver(sent_[sent_.size() - 1 - run_.pick(count)]);
    }
  }

  void inject_fault(Node& node) {
    const std::uint64_t choice = run_.below(10);
    if (choice < 2) return restart(node, "loses power");
    if (choice < 8) {
      isolated_ = isolated_ == 0 ? node.host.id : 0;
      is_paused_ = run_.one_in(2);
      run_.note("isolated: {}, without ticks: {}", isolated_, is_paused_);
      pass(run_.pick(6));
    } else if (choice < 9 || !may_fill_disks_) {
      node.host.storage->inject(
          {.ops = {StorageOp::write, StorageOp::sync}, .after = run_.below(3)});
    } else {
      for (Node& one : nodes_) {
        if (&one != &node && run_.one_in(2)) continue;
        run_.note("the disk of {} is full", one.host.id);
        one.host.storage->inject({.ops = {StorageOp::allocate},
                                  .times = 40,
                                  .error = std::make_error_code(std::errc::no_space_on_device)});
      }
    }
  }

  void restart(Node& node, const char* why) {
    run_.note("{} {}", node.host.id, why);
    run_.reach(why);
    (void)node.host.storage->cut_power({.seed = run_.bits(), .keep = run_.fraction()});
    node.host.stop();
    node.users.clear();
    node.version = 0;
    node.start(forwards_);
    check(node);
    if (run_.one_in(4)) restart(node, "loses power while it starts");
  }

  void use_reader(Node& node) {
    const bool may_add = reference_.at(reference_.version()).contains(names[0]);
    const std::string& name = may_add ? run_.one_of(names) : names[0];
    User& user = node.users[name];
    const std::uint64_t end = node.host.log->high_watermark().value;
    if (user.is_busy) return;
    if (user.id == 0 && name != names[0] && run_.one_in(3)) {
      call(node, {Kind::remove, name});
    } else if (user.id == 0) {
      call(node, {.kind = Kind::open, .name = name, .offset = name == names[0] ? 0 : end});
    } else if (run_.one_in(4)) {
      close(node, name);
    } else {
      const std::uint64_t least =
          name != names[0] && run_.one_in(4) ? 0 : std::min(user.offset, end);
      call(node,
           {.kind = Kind::commit,
            .name = name,
            .offset = std::max(run_.between(least, end), name == names[0] ? user.offset : 0)});
    }
  }

  void close(Node& node, const std::string& name) {
    node.replica().close_reader(name);
    node.users[name] = {};
  }

  // The same through the Log, whose calls block while the cluster runs on.
  void use_log(Node& node) {
    const std::string& name = names[0];
    if (node.users[name].is_busy || !reference_.at(node.version).contains(name)) return;
    close(node, name);
    ModelReplicator& replicator = *node.host.replicator;
    replicator.on_open = [&](Offset start) {
      return await(node, {.kind = Kind::open, .name = name, .offset = start.value});
    };
    replicator.on_commit = [&](Offset offset) -> Result<void> {
      const auto stored = await(node, {.kind = Kind::commit, .name = name, .offset = offset.value});
      return stored ? Result<void>() : stored.error();
    };
    const int closes = replicator.closes;
    if (auto reader = node.host.log->open_reader(name)) {
      const std::uint64_t resumed_at = node.users[name].resumed_at;
      run_.expect(reader->next_offset().value == resumed_at, "a Reader begins at its position");
      const auto beyond = reader->commit({node.host.log->high_watermark().value + 1});
      run_.expect(!beyond && node.users[name].offset == resumed_at,
                  "no position passes the committed records");
      const auto record = reader->next();
      if (record.has_value() && *record && reader->commit()) {
        run_.reach("commit of a Reader");
        run_.expect(node.users[name].offset == resumed_at + 1, "a Reader commits what it has read");
      }
    }
    run_.expect(replicator.closes == closes + 1, "a Reader gives up its name");
    close(node, name);
  }

  Result<Offset> await(Node& node, const ReaderCall& request) {
    const Answer answer = call(node, request);
    node.is_blocked = true;
    for (int events = 0; !*answer && run_.ok(); ++events) {
      run_.expect(events < 5000, "each request ends");
      if (!run_event()) tick();
    }
    node.is_blocked = false;
    return answer->value_or(Error(Errc::timed_out));
  }

  Answer call(Node& node, ReaderCall request) {
    User& user = node.users[request.name];
    user.is_busy = true;
    request.replica = node.host.id;
    request.resumed_at = user.resumed_at;
    request.user = request.kind == Kind::open ? last_user_ += 2 : user.id;
    if (request.kind == Kind::commit) user.offset = request.offset;
    if (request.kind == Kind::commit && request.name == names[0])
      finished_ = std::max(finished_, request.offset);
    constexpr std::array verbs{"opens", "commits", "removes"};
    run_.note("user {} on {} {} {} at {}", request.user, request.replica,
              verbs.at(static_cast<std::size_t>(request.kind)), request.name, request.offset);
    ReaderCall& made = reference_.add(request);
    const Answer answer = std::make_shared<Answer::element_type>();
    const auto done = [this, &node, &made, answer](const Result<Offset>& result) {
      if (is_over_) return;
      run_.expect(!answer->has_value(), "a request has one result");
      answer->emplace(result);
      answered_.push_back({&node, &made, result});
    };
    if (request.kind == Kind::open) {
      node.host.next_random = request.user;  // becomes the owner in the table
      node.replica().open_reader(request.name, {request.offset}, done);
    } else if (request.kind == Kind::commit) {
      node.replica().commit_reader(request.name, {request.offset}, done);
    } else {
      node.replica().remove_reader(request.name, done);
    }
    check(node);
    return answer;
  }

  void check_answer(Node& node, ReaderCall& made, const Result<Offset>& result) {
    run_.note("user {} on {}, {}: {}", made.user, made.replica, made.name,
              result ? std::to_string(result->value) : result.error().code().message());
    User& user = node.users[made.name];
    user.is_busy = false;
    made.is_answered = true;
    if (!result) {
      const bool is_locked = result.error() == Errc::locked;
      run_.reach(made.kind == Kind::commit ? "earlier user is refused" : "name is in use",
                 is_locked);
      run_.reach("unknown outcome", result.error() == Errc::indeterminate);
      run_.reach("full disk", result.error() == Errc::no_space);
      if (is_locked) close(node, made.name);
    } else if (made.kind == Kind::open) {
      user = {made.user, result->value, result->value};
      made.is_spent = true;
      const auto& table = reference_.at(node.replica().readers().version);
      const auto row = table.find(made.name);
      const bool is_exact = row != table.end() && row->second.offset == result->value;
      run_.reach("reader resumes after finished records", !is_exact);
      run_.expect(is_exact || may_fill_disks_, "a reader resumes at its position");
      run_.expect(made.name != names[0] || result->value <= finished_, "no record is skipped");
      run_.expect(*result <= node.host.log->high_watermark(),
                  "a reader resumes at a committed record");
    } else if (made.kind == Kind::remove) {
      run_.expect(reference_.shows(made), "a name is gone when its removal succeeds");
    } else {
      // A commit that moves nothing is not sent, so it may not notice a takeover.
      run_.expect(
          made.is_spent ||
              ReaderReference::shows(reference_.at(node.replica().readers().version), made) ||
              reference_.shows(made),
          "a position is committed when its commit succeeds");
    }
  }

  // A leader is the first to know that an entry is committed.
  void follow_log(const raft::Replica& replica) {
    const raft::Tail& tail = replica.tail();
    if (replica.leads()) {
      for (std::uint64_t index = replica.applied() + 1; index <= tail.last_index(); ++index) {
        const raft::ReaderTable* const table = tail.readers_at(index);
        if (table != nullptr && table != tail.readers_at(index - 1))
          appended_.try_emplace({index, tail.term_of(index).value_or(0)}, *table);
      }
    }
    while (committed_ < replica.applied()) {
      ++committed_;
      const auto table = appended_.find({committed_, tail.term_of(committed_).value_or(0)});
      if (table != appended_.end()) reference_.on_committed(table->second);
      version_at_.push_back(reference_.version());
    }
  }

  void check(Node& node) {
    const raft::Replica& replica = node.replica();
    follow_log(replica);
    const raft::ReaderTable& table = replica.readers();
    if (!run_.ok() ||
        !run_.expect(table.version <= reference_.version(), "only committed tables are used"))
      return;
    for (const Answered& one : std::exchange(answered_, {}))
      if (one.result || one.result.error() != Errc::closed)
        check_answer(*one.node, *one.call, one.result);
    if (replica.failure()) return;
    run_.expect(table.version >= node.version,
                "a running replica never returns to an earlier table");
    run_.expect(table.version >= version_at_.at(replica.applied()), "a table is as new as its log");
    run_.reach("table is ahead of its log", table.version > version_at_.at(replica.applied()));
    node.version = table.version;
    run_.reach("deposed leader lacks a change",
               replica.leads() && table.version < reference_.version());
    const ReaderReference::Table& expected = reference_.at(table.version);
    const auto is_same = [](const raft::ReaderRow& row, const auto& one) {
      return row.name == one.first && row.owner == one.second.user &&
             row.holder == one.second.replica && row.offset == one.second.offset;
    };
    if (!std::ranges::equal(table.rows, expected, is_same))
      run_.expect_same(ReaderReference::text_of(table), ReaderReference::text_of(expected),
                       "table");
    // The Log hears of finished records, and of all that follows them, once they are persisted.
    run_.expect(may_fill_disks_ || lists_table(node), "the Log lists the table's positions");
    check_records(node);
  }

  static bool lists_table(const Node& node) {
    const auto is_same = [](const NamedPin& pin, const raft::ReaderRow& row) {
      return pin.name == row.name && pin.offset.value == row.offset;
    };
    return std::ranges::equal(node.host.log->readers().value(), node.replica().readers().rows,
                              is_same);
  }

  void check_records(const Node& node) {
    const std::uint64_t start = node.host.log->start_offset().value;
    if (start == 0) return;
    run_.reach("finished records are deleted");
    const std::uint64_t position = reference_.at(reference_.version()).at(names[0]).offset;
    run_.expect(start <= (may_fill_disks_ ? finished_ : position),
                "no unfinished record is deleted");
  }

  // Without faults, all replicas reach the last table, and each name can be used again.
  void settle() {
    is_calm_ = true;
    isolated_ = 0;
    for (Node& node : nodes_) node.host.storage->clear_faults();
    const auto is_settled = [&](const Node& node) {
      return node.version == reference_.version() && lists_table(node) &&
             node.replica().leader_id() != 0 &&
             std::ranges::none_of(node.users, [](const auto& one) { return one.second.is_busy; });
    };
    bool has_committed = false;
    for (int round = 0; round < 100 && run_.ok(); ++round) {
      pass(2);
      if (!std::ranges::all_of(nodes_, is_settled)) continue;
      if (has_committed) return;
      for (Node& node : nodes_) close(node, names[0]);
      Node& node = forwards_ ? run_.one_of(nodes_) : leader_or(nodes_[0]);
      if (!await(node, {Kind::open, names[0]})) continue;
      const std::uint64_t end = node.host.log->high_watermark().value;
      has_committed =
          await(node, {.kind = Kind::commit, .name = names[0], .offset = end}).has_value();
    }
    run_.expect(false, "the readers work once the faults end");
  }

  struct Answered {
    Node* node;
    ReaderCall* call;
    Result<Offset> result;
  };

  ModelRun& run_;
  const bool forwards_ = !run_.one_in(4);
  const bool may_fill_disks_ = run_.one_in(2);
  bool is_paused_ = false;  // the isolated replica, so that a leader does not step down
  bool is_calm_ = false;
  bool is_over_ = false;
  ReaderReference reference_;
  std::deque<ModelMessage> network_;
  std::vector<ModelMessage> sent_;  // about readers
  std::vector<Answered> answered_;  // and not yet checked
  std::map<std::pair<std::uint64_t, std::uint64_t>, raft::ReaderTable>
      appended_;  // by index and term
  std::uint64_t committed_ = 0;
  std::vector<std::size_t> version_at_{0};  // by index
  std::uint64_t isolated_ = 0;
  std::uint64_t last_user_ = 1;
  std::uint64_t finished_ = 0;  // the highest offset that a user of the first name has committed
  std::deque<Node> nodes_;
};

TEST_CASE("machines: replicated readers follow a single table", "[machines]") {
  check_model(
      660,
      {"takeover", "reopening without a change", "removal", "earlier user is refused",
       "name is in use", "unknown outcome", "full disk", "late message", "has failed",
       "loses power while it starts", "table is ahead of its log", "finished records are deleted",
       "commit of a Reader", "deposed leader lacks a change"},
      [](ModelRun& run) { Model(run).run(); });
}

}  // namespace
}  // namespace varve::test::machines::reader_model
