// varve profile create, alter, use, list and delete.
#include <algorithm>
#include <cctype>

#include <fmt/format.h>

#include "cli/common_flags.hpp"
#include "cli/deletion.hpp"
#include "commands.hpp"
#include "connection_flags.hpp"
#include "positions.hpp"
#include "report.hpp"

namespace varve::cli {
namespace {

struct ProfileRequest {
  std::string name{};
  std::vector<std::string> resets{};
  bool none = false;
  bool json = false;
  bool dry_run = false;
};

Result<void> save_profile(Profiles& profiles, const std::string& name, const ConnectionFlags& flags,
                          const Profile& base) {
  Result<Profile> profile = flags.over(base, profiles);
  if (!profile) return profile.error();
  if (!profile->contains("broker"))
    return Error(Errc::invalid_argument, "a profile needs an address; give --broker");
  VARVE_CLI_TRY(connection_of(*profile));
  for (auto& [flag, value] : *profile) {
    const bool is_path = flag.starts_with("tls-") || flag == "password-file";
    if (is_path && !value.empty()) value = std::filesystem::absolute(value);
    if (!json_of(value).is_string()) return bad_value(value, "is not UTF-8, so it cannot be saved");
  }
  profiles.all[name] = *std::move(profile);
  return {};
}

Result<std::string> create_profile(Profiles& profiles, const std::string& name,
                                   const ConnectionFlags& flags) {
  const auto is_allowed = [](unsigned char c) {
    return std::isalnum(c) != 0 || c == '.' || c == '_' || c == '-';
  };
  if (name.empty() || !std::ranges::all_of(name, is_allowed))
    return bad_value(name, "is not a name of letters, digits, '.', '_' and '-'");
  if (profiles.all.contains(name))
    return broker_error(
        fmt::format("profile '{}' exists; change it with 'varve profile alter'", name));
  VARVE_CLI_TRY(save_profile(profiles, name, flags, {}));
  profiles.current = name;
  return "created profile " + name + ", which is now the current one";
}

Result<std::string> alter_profile(Profiles& profiles, const ProfileRequest& request,
                                  const ConnectionFlags& flags) {
  Result<Profile> old = profiles.find(request.name);
  if (!old) return old.error();
  for (const std::string& flag : request.resets)
    if (old->erase(flag) == 0)
      return bad_value(flag, "is not in the profile; see 'varve profile list'");
  VARVE_CLI_TRY(save_profile(profiles, request.name, flags, *old));
  for (const std::string& flag : request.resets)
    announce(request.dry_run, fmt::format("remove --{} from profile '{}'", flag, request.name));
  return (request.dry_run ? "would alter profile " : "altered profile ") + request.name;
}

Result<std::string> use_profile(Profiles& profiles, const ProfileRequest& request) {
  if (request.none != request.name.empty())
    return Error(Errc::invalid_argument, "give either NAME or --none");
  if (!request.none) VARVE_CLI_TRY(profiles.find(request.name));
  profiles.current = request.name;
  return request.none ? "there is no current profile" : "the current profile is " + request.name;
}

Result<std::string> delete_profile(Profiles& profiles, const ProfileRequest& request) {
  const std::string& name = request.name;
  VARVE_CLI_TRY(profiles.find(name));
  announce(request.dry_run,
           fmt::format("delete profile '{}'{}", name,
                       profiles.current == name ? ", which is the current one" : ""));
  profiles.all.erase(name);
  if (profiles.current == name) profiles.current.clear();
  return (request.dry_run ? "would delete profile " : "deleted profile ") + name;
}

void warn_if_profile_is_overridden(const Profiles& profiles) {
  for (const char* variable : {"VARVE_BROKER", "VARVE_PROFILE"})
    if (!profiles.current.empty() && !environment_value(variable).empty())
      complain(fmt::format("warning: {} is set, and overrides the current profile", variable));
}

Result<void> list_profiles(Report& report) {
  const Result<Profiles> profiles = load_profiles();
  if (!profiles) return profiles.error();
  Json rows = Json::array();
  for (const auto& [name, profile] : profiles->all) {
    std::string flags;
    for (const auto& [flag, value] : profile)
      flags += fmt::format("{}--{}={}", flags.empty() ? "" : " ", flag, value);
    rows.push_back({{"profile", name},
                    {"current", name == profiles->current},
                    {"flags", report.json() ? Json(profile) : Json(flags)}});
  }
  report.list(rows, {"profile", "current", "flags"});
  warn_if_profile_is_overridden(*profiles);
  return {};
}

Result<void> try_on_profiles(const std::function<Result<void>(Profiles&)>& change) {
  Result<Profiles> profiles = load_profiles();
  if (!profiles) return profiles.error();
  return change(*profiles);
}

// `change` returns what to print once the file is written.
void on_profiles(Command& command, const ProfileRequest& request,
                 std::function<Result<std::string>(Profiles&)> change) {
  command.on_run([&request, change = std::move(change)] {
    Result<std::string> outcome = std::string();
    const auto apply = request.dry_run ? try_on_profiles : change_profiles;
    const Result<void> saved = apply([&](Profiles& profiles) -> Result<void> {
      outcome = change(profiles);
      if (!outcome) return outcome.error();
      warn_if_profile_is_overridden(profiles);
      return {};
    });
    Report report(false);
    if (saved) report.line(*outcome);
    return report.finish(saved);
  });
}

}  // namespace

void add_profile_commands(Command& varve) {
  Command& profile = varve.add_command("profile", "Save connection flags under a name");
  auto& request = profile.state<ProfileRequest>();
  profile.footer(
      "A command without --profile, --broker and VARVE_BROKER uses the profile in VARVE_PROFILE, "
      "or "
      "the current one. Profiles are in ~/.config/varve/profiles.json, and hold no passwords.");

  Command& create = profile.add_command("create", "Save a profile and make it the current one");
  create.argument("NAME", request.name, "Letters, digits, '.', '_' and '-'");
  on_profiles(create, request,
              [&request, &flags = ConnectionFlags::add_to(create)](Profiles& profiles) {
                return create_profile(profiles, request.name, flags);
              });

  Command& alter = profile.add_command("alter", "Change the flags of a profile");
  alter.argument("NAME", request.name, "Name of the profile");
  alter
      .option("--reset", "FLAG", append_to(request.resets),
              "Remove a flag, such as tls-ca; repeatable")
      .repeatable();
  add_dry_run(alter, request.dry_run);
  on_profiles(alter, request,
              [&request, &flags = ConnectionFlags::add_to(alter)](Profiles& profiles) {
                return alter_profile(profiles, request, flags);
              });

  Command& use = profile.add_command("use", "Make a profile the current one");
  use.argument("NAME", request.name, "Name of the profile").optional();
  use.flag("--none", request.none, "Have no current profile");
  on_profiles(use, request,
              [&request](Profiles& profiles) { return use_profile(profiles, request); });

  Command& list = profile.add_command("list", "List the profiles with their flags");
  add_json(list, request.json);
  list.on_run([&request] {
    Report report(request.json);
    return report.finish(list_profiles(report));
  });

  Command& remove = profile.add_command("delete", "Delete a profile");
  remove.argument("NAME", request.name, "Name of the profile");
  add_dry_run(remove, request.dry_run);
  on_profiles(remove, request,
              [&request](Profiles& profiles) { return delete_profile(profiles, request); });
}

}  // namespace varve::cli
