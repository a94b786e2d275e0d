# shellcheck shell=bash disable=SC2154
# What the steps need of the system. Each need_NAME installs that if it is missing, and fails if it cannot.
# Programs come from Debian where there are apt and root, and from conda-forge where there is micromamba.

kubernetes=$cache/kubernetes-1.34
PATH=$PATH:/usr/sbin:$bin

has() { command -v "$1" >/dev/null; }

apt_get() { flock "$logs/apt.lock" apt-get "$@"; } # apt fails if a step in the other lane is using it

apt_update() { # once in a check
	[ -e "$logs/apt-updated" ] || { apt_get update -qq && touch "$logs/apt-updated"; }
}

apt_install() { # apt_install PACKAGE…
	[ "$(id -u)" = 0 ] && has apt-get && apt_update &&
		DEBIAN_FRONTEND=noninteractive apt_get install -y -qq --no-install-recommends "$@" >/dev/null
}

conda_install() { # conda_install FOLDER PROGRAM PACKAGE…: unless FOLDER/PROGRAM is there
	[ -x "$1/$2" ] || { has micromamba && micromamba create -q -y -p "$1" -c conda-forge "${@:3}" >&2; }
}

unpack_program() ( # unpack_program NAME PACKAGE…: takes a program from the first package that Debian has; nothing is installed, started or registered
	if has "$1"; then exit 0; fi
	has apt-get || exit 1

	dir=$(mktemp -d)
	trap 'rm -r "$dir"' EXIT
	apt-cache show "${@: -1}" >/dev/null 2>&1 || apt_update
	for package in "${@:2}"; do
		if apt-cache show "$package" 2>/dev/null | grep '^Filename:' >/dev/null; then break; fi
	done
	cd "$dir" && { apt-get download -qq "$package" || { apt_update && apt-get download -qq "$package"; }; } &&
		dpkg --fsys-tarfile ./*.deb | tar -x "./usr/bin/$1" && install -D "usr/bin/$1" "$bin/$1"
)

build_tool() { # build_tool PACKAGE: builds a tool that tools/go.mod pins
	GOGC=400 go build -C tools -ldflags=-s -o "$bin/" "$1"
}

need_c_compiler() { has "$(go env CC)" || apt_install gcc libc6-dev; }

need_ip() { has ip || apt_install iproute2; }

need_chromium() { has "${CHROMIUM:-chromium}" || apt_install chromium fonts-dejavu-core; }

need_systemd() { has systemd-analyze || apt_install systemd; }

need_haproxy() { has haproxy || apt_install haproxy; }

need_promtool() { unpack_program promtool promtool prometheus; } # the latter up to Debian 12

need_shellcheck() { unpack_program shellcheck shellcheck; }

need_actionlint() { has actionlint || { conda_install "$cache/actionlint" bin/actionlint actionlint && PATH=$PATH:$cache/actionlint/bin; }; }

need_qemu() { unpack_program qemu-aarch64-static qemu-user-static; }

need_kubernetes() { conda_install "$kubernetes" bin/kube-apiserver kubernetes-server=1.34 etcd; }

need_npm() { has npm || { conda_install "$cache/nodejs" bin/npm 'nodejs>=26' && PATH=$cache/nodejs/bin:$PATH; }; }

need_sshd() { # the tests start their own; Debian's service does not start while that file exists
	need_ip && { has ssh || apt_install openssh-client; } || return
	has sshd || { [ "$(id -u)" = 0 ] && has apt-get && install -D -m 644 /dev/null /etc/ssh/sshd_not_to_be_run && apt_install openssh-server; }
}

has_postgres() { has initdb || compgen -G '/usr/lib/postgresql/*/bin/initdb' >/dev/null; }

need_postgres() { # root runs the server as another user, who cannot read the cache; so conda-forge's copy is then elsewhere
	local prefix=$cache/postgresql
	if [ "$(id -u)" = 0 ]; then prefix=/opt/distgear-postgresql; fi
	has_postgres || apt_install postgresql || { conda_install "$prefix" bin/initdb postgresql && PATH=$PATH:$prefix/bin; }
}

need_weed() { has weed || { conda_install "$cache/seaweedfs" bin/weed seaweedfs && PATH=$PATH:$cache/seaweedfs/bin; }; }

need_rivals() { # the servers that bench/ measures beside DistGear, and starts on ports of its own
	local want=()
	has redis-server || want+=(redis-server)
	has_postgres || want+=(postgresql)
	[ ${#want[@]} = 0 ] || apt_install "${want[@]}"
}

# The linter refuses a module that needs a later Go than it was built with, so a packaged build will not do.
need_linter() { build_tool github.com/golangci/golangci-lint/v2/cmd/golangci-lint; }
