// The command line of varve consume.
#include <algorithm>

#include "cli/common_flags.hpp"
#include "commands.hpp"
#include "consume.hpp"
#include "positions.hpp"
#include "report.hpp"

namespace varve::cli {
namespace {

// As in kcat, a word that starts with ^ is a pattern for the start of a name.
void expand_caret_patterns(TopicSelection& topics) {
  const auto is_pattern = [](const std::string& word) { return word.starts_with('^'); };
  if (topics.regex || std::ranges::none_of(topics.words, is_pattern)) return;
  topics.regex = true;
  for (std::string& word : topics.words) {
    if (is_pattern(word))
      word.insert(0, "(").append(").*");
    else
      word.insert(0, "\\Q").append("\\E");
  }
}

Exit run_consume(ConsumeRequest request, const Connection& connection) {
  if (!request.group.empty() && !std::holds_alternative<Start>(request.from) &&
      !std::holds_alternative<End>(request.from))
    return fail_request({Errc::invalid_argument,
                         "with --group, --from takes start or end and applies only where the group "
                         "has no offset; move a group with 'varve group reset'"});
  expand_caret_patterns(request.topics);
  if (request.topics.regex && request.partition)
    return fail_request(
        {Errc::invalid_argument, "--partition needs names of topics, not patterns"});
  return consume_topics(request, connection);
}

}  // namespace

void add_consume_command(Command& varve) {
  Command& command = varve.add_command("consume", "Print the records of topics, one per line");
  auto& request = command.state<ConsumeRequest>();
  request.topics.add_to(command);
  const Flag group = command.option(
      "-g,--group", "GROUP", request.group,
      "Join this consumer group, continue at its offsets, and commit what was printed");
  add_partition_flag(command, request.partition, "Read only this partition").excludes(group);
  command.option("--from", "POSITION", request.from, read_place,
                 "First record of each partition (default: start). With --group: start or end, "
                 "for partitions without a committed offset");
  command.option("--until", "POSITION", request.until, read_place,
                 "Stop before this record in each partition");
  command.option("--max", "N", request.max, count_between(0, UINT64_MAX), "Stop after N records");
  command.flag("-f,--follow", request.follow, "Wait for new records at the end, until interrupted");
  command.flag("--uncommitted", request.uncommitted,
               "Also print the records of open and aborted transactions");
  add_print_flags(command, request.output);
  command.footer(
      "POSITION is an offset, start, end, -N for N offsets before the end, or a time such as "
      "'2024-02-29 12:30' (UTC) or '2h ago'. Records are in order within each partition. Without "
      "--follow and --group, --json keeps the order of each key instead, also across partitions, "
      "and "
      "for that may read all records before it prints them. A TOPIC "
      "such as '^orders' stands for all topics whose names start that way.");
  on_connection(command, [&request](const Connection& connection) {
    return run_consume(request, connection);
  });
}

}  // namespace varve::cli
