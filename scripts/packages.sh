# shellcheck shell=bash disable=SC2034
# What varve needs from Debian, conda-forge, Maven Central, PyPI and npm, and the functions that
# install it. ./dev and the integration suites source this file.

# Debian 12's default Boost is too old for varve::http. Later releases have no package of this name.
boost_package=libboost-dev
if grep -qsx VERSION_CODENAME=bookworm /etc/os-release; then boost_package=libboost1.81-dev; fi

core_packages=(g++ cmake ninja-build ccache libxxhash-dev)
build_packages=("${core_packages[@]}" pkg-config libfmt-dev libcli11-dev
  nlohmann-json3-dev libsimdjson-dev libhowardhinnant-date-dev libutfcpp-dev)
module_packages=(libzstd-dev liblz4-dev libsnappy-dev zlib1g-dev libraft-dev libasio-dev libssl-dev
  libcurl4-openssl-dev libpugixml-dev libisal-dev libre2-dev libspdlog-dev librdkafka-dev "$boost_package"
  libgrpc++-dev libprotobuf-dev protobuf-compiler protobuf-compiler-grpc)
test_packages=(btrfs-progs e2fsprogs xfsprogs curl netcat-openbsd python3-jsonschema
  catch2 iproute2 openssl python3 python3-dev python3-xxhash kcat python3-confluent-kafka
  python3-kafka python3-lz4 python3-snappy python3-zstandard python3-jwt python3-cryptography
  python3-grpcio python3-protobuf groff-base zsh doxygen nodejs
  libabsl-dev libgoogle-glog-dev strace systemd make meson)
speed_packages=(mold) # builds work without them
bench_packages=(curl libbenchmark-dev librocksdb-dev libleveldb-dev liblmdb-dev libsqlite3-dev python3
  libnats-dev nats-server libuv1-dev)
python_bench_packages=(python3-lmdb)
cli_bench_packages=(sqlite3)
http_bench_packages=(redis-tools) # has the server too, without its service
sanitizer_packages=(clang libclang-rt-dev)
lint_packages=(clang clang-tidy flake8 git libbenchmark-dev libnats-dev libuv1-dev mypy python3 shellcheck)

# Programs that do not come from Debian are installed here, outside the system's directories.
export VARVE_TOOLS=${VARVE_TOOLS:-${XDG_CACHE_HOME:-$HOME/.cache}/varve}

say() { printf '== %s\n' "$*"; }
die() {
  printf 'dev: %s\n' "$*" >&2
  exit 1
}

is_installed() { [[ $(dpkg-query -W -f '${db:Status-Status}' "$1" 2>/dev/null) == installed ]]; }

# need PACKAGE..: installs those that are missing.
need() {
  command -v dpkg-query >/dev/null || return 0 # not a Debian: CMake will name what is missing
  local missing=() package
  for package in "$@"; do
    is_installed "$package" || missing+=("$package")
  done
  ((${#missing[@]})) || return 0

  local as_root=()
  if ((EUID != 0)); then
    command -v sudo >/dev/null ||
      die "these packages are missing, install them as root: apt-get install ${missing[*]}"
    as_root=(sudo)
  fi
  local apt=("${as_root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get -q -y)
  say "installing ${missing[*]}"
  for package in "${missing[@]}"; do
    apt-cache show "$package" >/dev/null 2>&1 && continue
    "${apt[@]}" update || die "apt-get update failed; are there package sources, and a network?"
    break
  done
  # Lists may be there and out of date.
  "${apt[@]}" install --no-install-recommends "${missing[@]}" ||
    { "${apt[@]}" update && "${apt[@]}" install --no-install-recommends "${missing[@]}"; } ||
    die "apt-get could not install: ${missing[*]}"
}

# want PACKAGE..: installs those that are missing and that this system offers, and names the others.
want() {
  command -v dpkg-query >/dev/null || return 0
  local offered=() package
  for package in "$@"; do
    if is_installed "$package"; then
      continue
    elif LC_ALL=C apt-cache policy "$package" | grep 'Candidate: [0-9]' >/dev/null ||
      [[ -z $(apt-get indextargets) ]]; then
      offered+=("$package")
    else
      say "this system offers no package $package; continuing without it"
    fi
  done
  (need "${offered[@]}") || say "continuing without ${offered[*]}"
}

# need_unpacked PACKAGE: adds the programs of a Debian package to PATH without installing it, because
# installing would start its service on all interfaces.
need_unpacked() {
  local prefix=$VARVE_TOOLS/deb/$1
  if [[ ! -f $prefix/installed ]]; then
    say "unpacking $1"
    rm -rf "$prefix"
    mkdir -p "$prefix"
    (cd "$prefix" && apt-get -q download "$1" && dpkg-deb -x ./*.deb . && rm ./*.deb) ||
      die "could not download $1; run apt-get update and try again"
    touch "$prefix/installed"
  fi
  PATH=$prefix/usr/bin:$PATH
}

# need_conda PACKAGE..: installs programs from conda-forge and adds them to PATH.
need_conda() {
  local package prefix
  for package in "$@"; do
    prefix=$VARVE_TOOLS/conda/${package//=/-}
    if [[ ! -f $prefix/installed ]]; then
      command -v micromamba >/dev/null ||
        die "$package comes from conda-forge; install micromamba and put it on PATH"
      say "installing $package from conda-forge"
      micromamba create -q -y -p "$prefix" -c conda-forge "$package" ||
        die "micromamba could not install $package"
      touch "$prefix/installed"
    fi
    PATH=$PATH:$prefix/bin
  done
}

# need_maven GROUP:ARTIFACT:VERSION: installs it with its dependencies and adds them to CLASSPATH.
need_maven() {
  command -v java >/dev/null || need default-jre-headless
  local prefix=$VARVE_TOOLS/maven/${1//:/-} group artifact version
  if [[ ! -f $prefix/installed ]]; then
    command -v mvn >/dev/null || need maven
    say "installing $1 from Maven Central"
    IFS=: read -r group artifact version <<<"$1"
    mkdir -p "$prefix"
    cat >"$prefix/pom.xml" <<END
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>varve</groupId><artifactId>tools</artifactId><version>0</version>
  <dependencies><dependency>
    <groupId>$group</groupId><artifactId>$artifact</artifactId><version>$version</version>
  </dependency></dependencies>
</project>
END
    mvn -q -B -f "$prefix/pom.xml" -DoutputDirectory="$prefix/lib" \
      org.apache.maven.plugins:maven-dependency-plugin:3.8.1:copy-dependencies ||
      die "Maven could not install $1"
    touch "$prefix/installed"
  fi
  export CLASSPATH="$prefix/lib/*${CLASSPATH:+:$CLASSPATH}"
}

# need_classes SOURCE..: compiles Java files against CLASSPATH and adds the classes to it.
need_classes() {
  command -v javac >/dev/null || need default-jdk-headless
  local classes
  classes=$VARVE_TOOLS/java/$(cat "$@" - <<<"$CLASSPATH" | sha256sum | cut -c1-16)
  if [[ ! -f $classes/compiled ]]; then
    say "compiling the Java clients"
    javac -J-XX:TieredStopAtLevel=1 -proc:none -d "$classes" "$@" || die "javac failed"
    touch "$classes/compiled"
  fi
  CLASSPATH=$classes:$CLASSPATH
}

# pip_install DESCRIPTION PREFIX PIP_ARG..
pip_install() {
  /usr/bin/python3 -m pip --version >/dev/null 2>&1 || need python3-pip
  say "installing $1 from PyPI"
  rm -rf "$2"
  /usr/bin/python3 -m pip install -q --only-binary :all: --target "$2" "${@:3}" ||
    die "pip could not install $1"
  touch "$2/installed"
}

# need_pypi PACKAGE==VERSION..: installs wheels for /usr/bin/python3 and adds them to PYTHONPATH,
# where they take precedence over Debian's packages.
need_pypi() {
  local package prefix
  for package in "$@"; do
    prefix=$VARVE_TOOLS/pypi/${package//==/-}
    [[ -f $prefix/installed ]] || pip_install "$package" "$prefix" "$package"
    export PYTHONPATH=$prefix${PYTHONPATH:+:$PYTHONPATH}
  done
}

# need_pypi_list FILE: like need_pypi for a requirements file, which must also pin every dependency.
need_pypi_list() {
  local prefix
  prefix=$VARVE_TOOLS/pypi/$(/usr/bin/python3 --version | cat - "$1" | sha256sum | cut -c1-16)
  [[ -f $prefix/installed ]] || pip_install "the packages of $1" "$prefix" --no-deps --requirement "$1"
  export PYTHONPATH=$prefix${PYTHONPATH:+:$PYTHONPATH}
}

# need_npm PACKAGE@VERSION..: installs packages from npm and adds them to NODE_PATH and PATH.
need_npm() {
  command -v npm >/dev/null || need nodejs npm
  local prefix
  prefix=$VARVE_TOOLS/npm/$(printf '%s\n' "$@" | sha256sum | cut -c1-16)
  if [[ ! -f $prefix/installed ]]; then
    say "installing $* from npm"
    mkdir -p "$prefix"
    npm install --prefix "$prefix" --silent --no-audit --no-fund --ignore-scripts "$@" ||
      die "npm could not install: $*"
    touch "$prefix/installed"
  fi
  export NODE_PATH=$prefix/node_modules${NODE_PATH:+:$NODE_PATH}
  PATH=$prefix/node_modules/.bin:$PATH
}
