// The one place where varve's version is written; CMake, Conan and the version check read this
// file.
#pragma once

#define VARVE_VERSION_MAJOR 0
#define VARVE_VERSION_MINOR 7
#define VARVE_VERSION_PATCH 0
#define VARVE_VERSION_STRING "0.7.0"
