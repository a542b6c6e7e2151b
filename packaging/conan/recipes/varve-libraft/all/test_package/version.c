#include <raft.h>

int main(void) { return raft_version_number() == RAFT_VERSION_NUMBER ? 0 : 1; }
