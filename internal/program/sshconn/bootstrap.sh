# The sh of a host reads this from ssh's standard input, behind the assignments of hash, size, dir and command.
# It puts the agent into the cache and executes it. All is one command, so that sh has read all of it
# before it answers; what is sent after an answer is then left for head, or for the agent.
{
	case $dir in
	'') dir=${DISTGEAR_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/distgear}/programs ;;
	/*) ;;
	*) dir=$HOME/${dir#\~/} ;;
	esac
	agent=$dir/$hash

	# Prints the first folder on the way to $dir that does not exist yet.
	first_missing() {
		missing= at=$dir
		while [ ! -e "$at" ]; do missing=$at at=$(dirname "$at"); done
		echo "$missing"
	}

	clean_up() {
		rm -f "$partial"
		at=$dir
		while [ -n "$made" ] && rmdir "$at" 2>/dev/null && [ "$at" != "$made" ]; do at=$(dirname "$at"); done
	}

	has_agent() { [ -x "$agent" ] && [ "$(($(wc -c <"$agent")))" = "$size" ]; }

	if has_agent; then
		touch -c "$agent" 2>/dev/null
	else
		made=$(first_missing) partial=$dir/.distgear-partial-$$-$(uname -n)
		trap clean_up EXIT
		trap 'exit 1' HUP INT PIPE TERM

		why=$( (umask 077 && mkdir -p "$dir" && : >"$partial" && chmod 700 "$partial") 2>&1) ||
			fail "cannot write to the directory $dir: ${why##*: }"
		[ -x "$partial" ] || fail "programs in the directory $dir cannot be executed: its file system is mounted noexec"
		command -v gzip >/dev/null || fail "it has no gzip"

		answer lacks
		read -r packed || exit 1
		answer reads
		why=$( (head -c "$packed" | gzip -d >"$partial") 2>&1) || fail "cannot write to the directory $dir: ${why##*: }"

		# The agent is linked as the user's distgear is, which may need a newer C library.
		why=$("$partial" version 2>&1 </dev/null) ||
			fail "distgear does not start there; if it lacks a library, set CGO_ENABLED=0 and install distgear again: ${why##*"$partial": }"

		# Another host with the same folder may run the agent by now, and NFS does not keep a replaced file for it.
		ln "$partial" "$agent" 2>/dev/null || has_agent || mv -f "$partial" "$agent" || fail "cannot write to the directory $dir"
		rm -f "$partial"
		trap - EXIT HUP INT PIPE TERM
	fi

	exec "$agent" "$command" "$dir"
}
