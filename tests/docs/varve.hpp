// Stands in for the single header in the manual's samples. tests/single builds with the real one.
#pragma once

#include <varve/varve.hpp>
