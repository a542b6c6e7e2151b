// What the whole machine has used. This includes the kernel's write-back, and other processes.
#pragma once

#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <optional>
#include <sstream>
#include <string>

#include "support/sample.hpp"

namespace bench {

inline double machine_cpu_seconds() {
  std::ifstream file("/proc/stat");
  std::string name;
  std::array<double, 7> fields{};
  file >> name;
  for (double& field : fields) file >> field;
  require(file.good(), "cannot read /proc/stat");
  const auto [user, nice, system, idle, waiting, irq, soft_irq] = fields;
  return (user + nice + system + irq + soft_irq) / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

inline double machine_context_switches() {
  std::ifstream file("/proc/stat");
  for (std::string word; file >> word && word != "ctxt";) continue;
  double count = 0;
  file >> count;
  require(file.good(), "cannot read /proc/stat");
  return count;
}

// How often a virtual machine has returned free memory to its host, which stalls its disk.
inline double memory_reports() {
  std::ifstream file("/proc/interrupts");
  double count = 0;
  for (std::string line; std::getline(file, line);) {
    if (!line.ends_with("-reporting_vq")) continue;
    std::istringstream fields(line.substr(line.find(':') + 1));
    for (std::uint64_t one = 0; fields >> one;) count += static_cast<double>(one);
  }
  return count;
}

struct DiskWrites {
  double requests = 0;
  double bytes = 0;
};

// Nullopt if `path` is not directly on a block device, as on tmpfs or an overlay.
inline std::optional<DiskWrites> disk_writes(const std::filesystem::path& path) {
  struct stat status {};
  require(::stat(path.c_str(), &status) == 0, "cannot examine the directory");
  std::ifstream file("/sys/dev/block/" + std::to_string(major(status.st_dev)) + ":" +
                     std::to_string(minor(status.st_dev)) + "/stat");
  std::array<double, 7> fields{};
  for (double& field : fields) file >> field;
  if (!file) return std::nullopt;
  return DiskWrites{fields[4], fields[6] * 512};
}

inline void raise_descriptor_limit() {
  rlimit limit{};
  ::getrlimit(RLIMIT_NOFILE, &limit);
  limit.rlim_cur = limit.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &limit);
}

}  // namespace bench
