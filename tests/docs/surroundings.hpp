// Connects the samples that samples.py collects with the program that runs them.
#pragma once

#include <functional>
#include <map>
#include <string>

#include "prelude.hpp"

using Sample = std::function<int(int, char**)>;

inline Sample as_sample(int (*sample)(int, char**)) { return sample; }

inline Sample as_sample(int (*sample)()) {
  return [sample](int, char**) { return sample(); };
}

// By page and line.
std::map<std::string, Sample> all_samples();
