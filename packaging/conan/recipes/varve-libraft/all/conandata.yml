sources:
  "0.22.1":
    url:
      - "https://deb.debian.org/debian/pool/main/r/raft/raft_0.22.1.orig.tar.gz"
      - "https://snapshot.debian.org/file/b0dbe987c4db8372cab97b3c424435789e72e28e"
    sha256: "7e45b6f24f3671c9bfd5b146814493f87cb2e560712bd469c1f5969a4b94291a"
