// What the documentation's code takes from the program that surrounds it.
#pragma once

#include <sched.h>

#include <string>
#include <string_view>
#include <vector>

#include <varve/compress/codecs.hpp>
#include <varve/raft/node.hpp>
#include <varve/varve.hpp>

struct Running {
  explicit operator bool() const;
};

inline Running running;
inline varve::Options options;
inline std::vector<std::string> events;
inline std::vector<varve::Record> batch;
extern varve::Offset oldest_needed;
extern varve::Log leader;
extern varve::Log follower;
extern varve::raft::Tls certificates;

int fail(std::string_view why);
void handle(const varve::RecordView& record);
void read_up_to(varve::Offset end);
