# shellcheck shell=bash
# What the scenarios share. Each runs in an empty directory, and in namespaces that end its processes and mounts.
set -Eeuo pipefail
exec 2>&1 </dev/null
trap 'echo "FAILED after $SECONDS s, in line $LINENO of ${BASH_SOURCE[0]##*/}: $BASH_COMMAND" >&2' ERR
repository=$(realpath "$(dirname "${BASH_SOURCE[0]}")/../../..")
unset "${!RQ_@}" "${!XDG_@}" "${!AWS_@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
export HOME=$PWD

# FUNCTION...: runs the parts of a scenario.
run_parts() {
  local part
  for part; do
    echo "== $part, after $SECONDS s"
    "$part"
  done
}

# COMMAND...: repeats a command until it succeeds.
eventually() {
  local deadline=$((SECONDS + 180)) output
  until output=$("$@" 2>&1); do
    [ $SECONDS -lt $deadline ] || { echo "timed out: $*: $output"; return 1; }
    sleep 0.3
  done
}

# PATTERN COMMAND...: the command must succeed, and print a line that matches. Sets $printed.
prints() {
  printed=$("${@:2}" 2>&1) && grep -Eq -- "$1" <<<"$printed" && return
  echo "expected success and '$1' from ${*:2}: $printed"
  return 1
}

# PATTERN COMMAND...: the command must fail, and print a line that matches. Sets $printed.
fails_with() {
  ! printed=$("${@:2}" 2>&1) && grep -Eq -- "$1" <<<"$printed" && return
  echo "expected a failure and '$1' from ${*:2}: $printed"
  return 1
}

# PAGE TEXT [LANGUAGE]: prints the first code block of a page of the manual that contains the text.
# The default language is sh.
block() {
  awk -v text="$2" -v language="${3:-sh}" '
    $0 == "```" language { inside = 1; lines = ""; next }
    /^```$/ { if (inside && index(lines, text)) { found = 1; exit }; inside = 0 }
    inside { lines = lines $0 "\n" }
    END { printf "%s", lines; exit !found }' "$repository/man/$1.md"
}

# PAGE TEXT...: runs those blocks.
follow() {
  local text commands
  for text in "${@:2}"; do
    commands=$(block "$1" "$text")
    eval "$commands"
  done
}

# COUNT: whether that many voters are reachable, and each has reported its status.
has_voters() {
  prints "$1 of $1 voters reachable" rqctl status && echo "$printed" && ! grep -F '?' <<<"$printed"
}

# TEXTS: whether the table notes has exactly these rows.
has_notes() { prints "^$1\$" rqsh -c "SELECT group_concat(text, '+') FROM notes"; }
