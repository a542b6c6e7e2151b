// The linker puts this in the place of libFuzzer's hooks for comparisons; see CMakeLists.txt.
extern "C" void varve_ignore_comparison() {}
