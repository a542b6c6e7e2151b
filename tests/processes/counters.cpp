// The program of docs/library/state-machine.md.
#include <chrono>
#include <cstdint>
#include <iostream>
#include <map>
#include <mutex>
#include <sstream>
#include <string>

#include "varve/raft/node.hpp"
#include "varve/varve.hpp"

// Last, because the excerpt has no includes of its own.
#include "counters.inc"
