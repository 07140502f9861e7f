#!/usr/bin/env bash
# Provides what tests need besides Rust: clients with pinned versions in target/compat, and Debian's packages if it runs as root.
# usage: install.sh python | java | jdk | node | kcat | go | chromium | spreadsheet | linters | faketime | root | namespaces | history | docker
#                   | dockerd | docker-stop | helm | kubernetes | minio | azurite | prometheus | wheel | checkers | cross | qemu | xfs | btrfs
#                   | oidc-provider | keycloak | kafkajs | jq | name-services | control-plane
# Prints nothing if everything is there. Fails with the reason if this machine cannot have it.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
target=${CARGO_TARGET_DIR:-$here/../../target}/compat
python_version=$(cat "$here/../../.python-version")
mkdir -p "$target"
# Tests run at the same time and each calls this script. The lock lets one install while the others wait.
exec 9>"$target/install.lock"
flock 9

lack() {
  echo "$1" >&2
  exit 3
}

apt_install() {
  [ "$(id -u)" = 0 ] || lack "$1 is missing and only root can install it: apt-get install $1"
  apt-get install -y --no-install-recommends "$1" >"$target/apt.log" 2>&1 \
    || { apt-get update >"$target/apt.log" 2>&1 && apt-get install -y --no-install-recommends "$1" >>"$target/apt.log" 2>&1; } \
    || lack "installing $1 failed, see $target/apt.log"
}

# The container image is built from it.
static_busybox() {
  if ! command -v busybox >/dev/null || ldd "$(command -v busybox)" >/dev/null 2>&1; then apt_install busybox-static; fi
}

# conda_install FOLDER PACKAGE...
conda_install() {
  stamp=$target/$1-$(sha256sum <<<"$*" | cut -c1-12)
  [ -e "$stamp" ] && return
  command -v micromamba >/dev/null || lack "$1 comes from conda-forge: install micromamba"
  micromamba create --quiet --yes --prefix "$target/$1" --channel conda-forge "${@:2}" >&2
  touch "$stamp"
}

# has_version MINIMUM COMMAND...: checks the first version that the command prints.
has_version() {
  found=$("${@:2}" 2>/dev/null | grep -oE '[0-9]+(\.[0-9]+)*' | sed -n 1p) && printf '%s\n' "$1" "$found" | sort --check=quiet --version-sort
}

# link_program PATH: never replaces what is there, because the owner of the machine may have put it there.
link_program() {
  link=/usr/local/bin/${1##*/}
  [ "$link" -ef "$1" ] || ln -sT "$1" "$link" || lack "$link cannot link to $1: upgrade or remove what is there"
  hash -r
}

# has_tool VERSION PROGRAM...: all programs exist, and the first reports at least this version.
has_tool() {
  for program in "${@:2}"; do command -v "$program" >/dev/null || return 1; done
  has_version "$1" "$2" --version
}

# current_tool PACKAGE VERSION PROGRAM...: for tools of which Debian has an older version.
current_tool() {
  has_tool "${@:2}" && return
  { [ "$(id -u)" = 0 ] && command -v micromamba >/dev/null; } || lack "$1 $2 or later is missing, with ${*:3}: install it"
  micromamba create --quiet --yes --prefix "/opt/$1-$2" --channel conda-forge "$1=$2" >&2
  for program in "${@:3}"; do link_program "/opt/$1-$2/bin/$program"; done
  has_tool "${@:2}" || lack "an older $3 precedes /usr/local/bin/$3 on the PATH"
}

# Sets $python. A later version is not enough for the clients, because some have no wheel for it.
current_python() {
  python=python$python_version
  current_tool python "$python_version" "$python"
  current_tool python "$python_version" python3
}

current_node() {
  current_tool nodejs 26 node npm npx
}

current_java() {
  for first in javac java; do current_tool openjdk 25 "$first" jar java javac javadoc jcmd keytool; done
  has_version 3.10 mvn --batch-mode --version && return
  # conda-forge has only Maven 3.9.
  [ "$(id -u)" = 0 ] || lack "Maven 3.10 or later is missing: install it"
  command -v curl >/dev/null || apt_install curl
  maven=apache-maven-3.10.3
  curl -fsS -o "$target/maven.tar.gz" "https://repo.maven.apache.org/maven2/org/apache/maven/apache-maven/${maven##*-}/$maven-bin.tar.gz"
  sha256sum --check --quiet <<<"b1700e1b386c37af31b844749c33b478b7074646af6bd7f399eede47538176a1  $target/maven.tar.gz"
  tar -xf "$target/maven.tar.gz" -C /opt
  link_program "/opt/$maven/bin/mvn"
  has_version 3.10 mvn --batch-mode --version || lack "an older mvn precedes /usr/local/bin/mvn on the PATH"
}

# pip_install FOLDER REQUIREMENTS
pip_install() {
  stamp=$target/python$python_version-$(sha256sum <"$2" | cut -c1-12)
  [ -e "$stamp" ] && return
  current_python
  "$python" -m venv --clear "$target/$1"
  "$target/$1/bin/pip" install --quiet --disable-pip-version-check -r "$2"
  touch "$stamp"
}

start_dockerd() {
  command -v dockerd >/dev/null || apt_install docker.io
  static_busybox
  docker info >/dev/null 2>&1 && return
  [ "$(id -u)" = 0 ] || lack "the docker daemon does not answer and only root can start it: start dockerd"
  # The daemon outlives the test that starts it, and that test's TMPDIR is then removed.
  env -u TMPDIR setsid dockerd --pidfile "$target/dockerd.pid" >"$target/dockerd.log" 2>&1 </dev/null 9>&- &
  for _ in $(seq 1200); do
    docker info >/dev/null 2>&1 && return
    read -r -t 0.1 <> <(:) || true
  done
  lack "dockerd does not start, see $target/dockerd.log"
}

# npm_install FOLDER PACKAGE...
npm_install() {
  current_node
  stamp=$target/$1-$(sha256sum <<<"${*:2}" | cut -c1-12)
  [ -e "$stamp" ] && return
  npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$target/$1" "${@:2}"
  touch "$stamp"
}

# apt_unpack FOLDER PACKAGE...: for packages that would start a daemon, or replace Docker's, if they were installed.
apt_unpack() {
  [ -e "$target/$1/debian" ] && return
  mkdir -p "$target/$1"
  cd "$(mktemp -d "$target/$1/download.XXXX")"
  { apt-get download "${@:2}" || { apt-get update && apt-get download "${@:2}"; }; } >"$target/apt.log" 2>&1 \
    || lack "downloading ${*:2} failed, see $target/apt.log"
  for package in *.deb; do dpkg-deb --extract "$package" . && rm "$package"; done
  mv "$PWD" ../debian
}

case $1 in
  python)
    pip_install venv "$here/python/requirements.txt"
    ;;
  wheel)
    pip_install wheel "$here/../../packages/python/build-requirements.txt"
    ;;
  java)
    stamp=$target/java-$(sha256sum <"$here/java/pom.xml" | cut -c1-12)
    [ -e "$stamp" ] && exit 0
    current_java
    rm -rf "$target/kafka-tools"
    mvn --quiet --batch-mode -f "$here/java/pom.xml" org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies \
      -DoutputDirectory="$target/kafka-tools"
    touch "$stamp"
    ;;
  jdk)
    current_java
    command -v openssl >/dev/null || apt_install openssl
    ;;
  node)
    current_node
    ;;
  jq)
    command -v jq >/dev/null || apt_install jq
    ;;
  kcat)
    command -v kcat >/dev/null || apt_install kcat
    ;;
  go)
    # Debian's is too old for franz-go.
    command -v go >/dev/null || lack "Go is missing: install it from go.dev"
    ;;
  chromium)
    command -v chromium >/dev/null || apt_install chromium
    ;;
  spreadsheet)
    command -v soffice >/dev/null || apt_install libreoffice-calc-nogui
    ;;
  linters)
    command -v shellcheck >/dev/null || apt_install shellcheck
    npm_install linters eslint@10.17.0 @eslint/js@10.0.1 globals@17.16.0 typescript@7.1.2 @types/node@26.6.13
    ;;
  checkers)
    conda_install checkers cargo-deny=0.19.0 mdbook=0.5.2 actionlint=1.7.12
    ;;
  cross)
    # Zig is a C compiler that includes the headers of macOS.
    conda_install cross zig=0.13.0
    rustup target add aarch64-apple-darwin aarch64-unknown-linux-gnu >&2 || lack "other platforms need Rust from rustup"
    ;;
  qemu)
    command -v aarch64-linux-gnu-gcc >/dev/null || apt_install gcc-aarch64-linux-gnu
    [ -e /usr/aarch64-linux-gnu/include/stdio.h ] || apt_install libc6-dev-arm64-cross
    command -v qemu-aarch64 >/dev/null || apt_install qemu-user
    unshare --map-root-user --mount mount -t binfmt_misc none /proc/sys/fs/binfmt_misc \
      || lack "a private binfmt_misc needs user namespaces and Linux 6.7"
    ;;
  faketime)
    command -v faketime >/dev/null || apt_install faketime
    ;;
  root)
    [ "$(id -u)" = 0 ] || lack "mounting disks and cutting networks takes root"
    command -v ip >/dev/null || apt_install iproute2
    command -v iptables >/dev/null || apt_install iptables
    command -v mkfs.ext4 >/dev/null || apt_install e2fsprogs
    static_busybox
    ;;
  xfs)
    command -v mkfs.xfs >/dev/null || apt_install xfsprogs
    ;;
  btrfs)
    command -v mkfs.btrfs >/dev/null || apt_install btrfs-progs
    ;;
  namespaces)
    command -v ip >/dev/null || apt_install iproute2
    unshare --map-root-user --net ip link set lo up || lack "unshare may not make a network namespace"
    ;;
  history)
    [ "$(git -C "$here" rev-parse --is-shallow-repository)" = false ] || lack "this copy lacks the history: git fetch --unshallow"
    ;;
  dockerd)
    start_dockerd
    ;;
  docker)
    start_dockerd
    command -v docker-compose >/dev/null || apt_install docker-compose
    # The tests use this folder as DOCKER_CONFIG. Debian 12 has only Compose 1, so its plugins may have to come from conda-forge.
    plugins=$target/docker-config/cli-plugins
    mkdir -p "$plugins"
    if ! DOCKER_CONFIG=$target/docker-config docker compose version >/dev/null 2>&1; then
      command -v micromamba >/dev/null || lack "docker compose is missing: install Docker's compose and buildx plugins, or micromamba"
      micromamba create --quiet --yes --prefix "$target/compose" --channel conda-forge docker-compose=5.5.1 docker-buildx=0.34.1 >&2
      ln -sf "$target"/compose/bin/docker-{compose,buildx} "$plugins"
    fi
    ;;
  helm)
    conda_install helm kubernetes-helm=4.2.0
    ;;
  minio)
    command -v curl >/dev/null || apt_install curl
    conda_install minio minio-server=2025.01.20.14.49.07
    ;;
  azurite)
    command -v curl >/dev/null || apt_install curl
    npm_install azurite azurite@3.38.0
    ;;
  kafkajs)
    npm_install kafkajs kafkajs@2.2.4
    ;;
  oidc-provider)
    npm_install oidc-provider oidc-provider@9.17.0
    ;;
  keycloak)
    version=26.7.3
    [ -e "$target/keycloak-$version" ] && exit 0
    current_java
    mvn --quiet --batch-mode org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy -Dmdep.stripVersion \
      -Dartifact="org.keycloak:keycloak-quarkus-dist:$version:tar.gz" -Dmdep.overWriteReleases -DoutputDirectory="$target/keycloak"
    touch "$target/keycloak-$version"
    ;;
  prometheus)
    # Since Debian 13 it is a package of its own.
    if apt-cache show promtool 2>/dev/null | grep -q .; then apt_unpack prometheus promtool; else apt_unpack prometheus prometheus; fi
    ;;
  kubernetes)
    command -v curl >/dev/null || apt_install curl
    command -v openssl >/dev/null || apt_install openssl
    conda_install kubernetes kubernetes-{server,node,client}=1.34.3 etcd coredns
    apt_unpack kubernetes containerd runc containernetworking-plugins busybox-static
    ;;
  control-plane)
    # conda-forge lacks the newer releases of Kubernetes. Its go.mod names its own modules without their versions.
    version=1.38.0 programs=(kube-apiserver kube-controller-manager kube-scheduler)
    [ -e "$target/control-plane/$version" ] && exit 0
    mkdir -p "$target/control-plane" && cd "$target/control-plane"
    printf 'module control-plane\ngo 1.27\nrequire k8s.io/kubernetes v%s\n' $version >go.mod
    upstream=$(go list -mod=mod -m -f '{{.GoMod}}' k8s.io/kubernetes@v$version)
    sed -nE "s|^\s*(k8s.io/\S+) => ./staging.*|replace \1 => \1 v0${version#1}|p" "$upstream" >>go.mod
    CGO_ENABLED=0 GOGC=400 go build -mod=mod -buildvcs=false -gcflags=all='-N -l -dwarf=false' -o bin/ \
      -ldflags="-s -w -X k8s.io/component-base/version.gitVersion=v$version" "${programs[@]/#/k8s.io/kubernetes/cmd/}" >&2
    touch $version
    ;;
  name-services)
    apt_unpack name-services libnss-myhostname libnss-resolve libcap2
    ;;
  docker-stop)
    # Ends only a daemon that this script started.
    [ -e "$target/dockerd.pid" ] && daemon=$(cat "$target/dockerd.pid") && grep -qs dockerd.pid "/proc/$daemon/cmdline" \
      && kill "$daemon" || exit 0
    timeout 60 tail --pid "$daemon" --follow /dev/null
    ;;
  *)
    echo "install.sh: unknown need '$1': see its first lines" >&2
    exit 2
    ;;
esac
