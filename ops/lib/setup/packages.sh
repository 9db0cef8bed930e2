# Sourced by ops/dev: installs or unpacks the packages of ops/packages.txt. Without apt, it names what is missing.

os_release() { (. "${HOLDFAST_OS_RELEASE:-/etc/os-release}" && echo "${!1:-}") 2>/dev/null || true; }

is_like_debian() { [[ " $(os_release ID) $(os_release ID_LIKE) " =~ \ (debian|ubuntu)\  ]]; }

# LINE...: ends the script.
lacks() {
  local system
  system=$(os_release PRETTY_NAME)
  {
    echo "ops/dev: this system (${system:-$(uname -s)}) lacks:"
    printf '  %s\n' "$@"
    echo "Install these and try again, or use the Dockerfile (see docs/guides/containers.md)."
  } >&2
  exit 2
}

# GROUP: its lines. "quick" includes build, and "test" also quick and package.
package_lines() {
  awk -v want="$1" '!/^#/ && NF >= 2 && ($2 == want || (want == "quick" && $2 == "build") ||
    (want == "test" && $2 ~ /^(build|quick|package)$/))' ops/packages.txt
}

# GROUP: its entries, each NAME or NAME|NAME...
packages() { package_lines "$1" | cut -d' ' -f1; }

# ENTRY...: for each, the last alternative that apt has, or else "!ENTRY".
choose_packages() {
  set -- "${@//[()]/}"
  LC_ALL=C apt-cache -o APT::Cmd::Pattern-Only=true policy ${*//|/ } | awk -v entries="$*" '
    /^[^ ]/ { name = $1; sub(/:$/, "", name) }
    $1 == "Candidate:" && $2 != "(none)" { offered[name] }
    END {
      count = split(entries, entry, " ")
      for (i = 1; i <= count; i++) {
        last = split(entry[i], names, "|")
        while (last && !(names[last] in offered)) last--
        print last ? names[last] : "!" entry[i]
      }
    }'
}

# COMMAND...: runs apt-get or dpkg as root, and leaves its error output in APT_ERRORS. It waits for their locks;
# apt's own option for that covers neither the package lists nor the downloads.
apt_run() {
  local sudo=() status waiting=
  [ "$(id -u)" = 0 ] || sudo=(sudo)
  while :; do
    # Ubuntu's needrestart would restart the machine's services.
    { APT_ERRORS=$("${sudo[@]}" env LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 "$@" 2>&1 >&3 3>&-) &&
      status=0 || status=$?; } 3>&2
    [[ $status != 0 && $APT_ERRORS =~ (Could not get lock|lock was locked by)[^$'\n']* ]] || break
    [ -n "$waiting" ] || say "setup: waiting for another package manager: ${BASH_REMATCH[0]}"
    waiting=yes
    sleep 2
  done
  [ -z "$APT_ERRORS" ] || echo "$APT_ERRORS" >&2
  return "$status"
}

# One broken source must not stop the installation from the others.
apt_update() { apt_run apt-get update -qq || say "warning: apt could not update all package lists"; }

# PACKAGE...
apt_install() {
  local install=(apt-get install -y -q --no-remove --no-install-recommends -o Dpkg::Use-Pty=0
    -o Dpkg::Options::=--force-confold)
  apt_run "${install[@]}" "$@" && return
  case $APT_ERRORS in
    *"dpkg was interrupted"* | *--fix-broken*)
      say "setup: completing an interrupted installation"
      apt_run dpkg --force-confold --configure -a || true # It fails for packages whose dependencies apt adds next.
      apt_run "${install[@]}" --fix-broken
      apt_run "${install[@]}" "$@"
      ;;
    *"remove is disabled"*)
      say "setup: nothing was installed, because apt would have to remove the packages that it lists above"
      return 1
      ;;
    *) return 1 ;;
  esac
}

# GROUP
install_packages() {
  local installed entry name missing=() wanted=() lacking=()
  installed=$(dpkg-query -W -f='${Package} ${Status}\n' | awk '$4 == "installed" { printf " %s ", $1 }')
  for entry in $(packages "$1"); do
    for name in ${entry//|/ }; do [[ $installed != *" $name "* ]] || continue 2; done
    [[ $entry != \(* || $installed != *" $(choose_packages "$entry") "* ]] || continue
    missing+=("$entry")
  done
  if [ ${#missing[@]} = 0 ]; then
    say "setup: the packages of the group $1 are already installed"
    return
  fi
  [ "$(id -u)" = 0 ] || command -v sudo >/dev/null || lacks "${missing[@]}"
  say "setup: installing ${#missing[@]} packages of the group $1 in ops/packages.txt"
  apt_update
  for name in $(choose_packages "${missing[@]}"); do
    if [[ $name != !* ]]; then
      wanted+=("$name")
    elif [[ $1 = test ]] && ! grep -qxF "${name#!}" <<<"$(packages quick | tr -d '()')"; then
      say "warning: apt has no ${name#!}; the tests that need it will fail"
    else
      lacking+=("${name#!}, which apt does not offer")
    fi
  done
  [ ${#lacking[@]} = 0 ] || lacks "${lacking[@]}"
  [ ${#wanted[@]} = 0 ] || apt_install "${wanted[@]}"
}

# GROUP: looks for what its lines name in brackets.
check_packages() {
  local entry kind name lacking=()
  while read -r entry kind name; do
    case $kind in
      program) command -v $(tr '|' ' ' <<<"${name/#bazel/$BAZEL}") ;;
      library) pkg-config --maximum-traverse-depth=2 --libs "$name" ;;
      header) "$(find_gcc || echo c++)" -std=c++23 -E -xc++ - <<<"#include <$name>" ;;
      module) /usr/bin/python3 -c "import $name" ;;
    esac &>/dev/null || lacking+=("the $kind $name (Debian's ${entry##*|})")
  done < <(package_lines "$1" | sed -n 's/ .*\[\(.*\)\]$/ \1/p')
  [ ${#lacking[@]} = 0 ] || lacks "${lacking[@]}"
}

# GROUP
require_packages() { if is_like_debian; then install_packages "$1"; else check_packages "$1"; fi; }

# DIRECTORY ENTRY...
download_packages() (
  cd "$1"
  shift
  [[ $* != *\|* ]] || set -- $(choose_packages "$@")
  # Apt's own user can't write below a home directory; the package is verified all the same.
  apt-get download -qq -o APT::Sandbox::User=root "${@#!}"
)

# GROUP: unpacks its packages below the cache. Nothing is installed, and no script of theirs runs.
# exim4-daemon-light goes to holdfast-unpacked/exim4, dovecot-core and dovecot-submissiond both to dovecot.
unpack() {
  local name place fresh parts
  is_like_debian || return 0
  for name in $(packages "$1" | sed 's/-.*//' | sort -u); do
    place=$CACHE/holdfast-unpacked/$name
    mapfile -t parts < <(packages "$1" | grep -E "^$name(-|$)")
    [ "$(cat "$place/.packages" 2>/dev/null)" != "${parts[*]}" ] || continue
    say "setup: unpacking $name into $place"
    mkdir -p "$CACHE/holdfast-unpacked"
    fresh=$(mktemp -d "$place.XXXXXX")
    if ! download_packages "$fresh" "${parts[@]}" 2>/dev/null; then
      apt_update
      if ! download_packages "$fresh" "${parts[@]}"; then
        rm -r "$fresh"
        [[ $1 = unpack && $(choose_packages "${parts[@]}") = *!* ]] || return 1
        say "warning: apt has no complete $name; the tests that need it will fail"
        continue
      fi
    fi
    (
      cd "$fresh"
      for part in *.deb; do dpkg -x "$part" tree; done
      # Nobody needs a set-user-ID root program in a cache.
      find tree -type f -perm /6000 -exec chmod u-s,g-s {} +
      echo "${parts[*]}" >tree/.packages
      chmod 755 tree
    )
    # What was unpacked from an earlier list of packages is removed with the rest.
    [ ! -d "$place" ] || mv -T "$place" "$fresh/earlier"
    mv -T "$fresh/tree" "$place"
    rm -r "$fresh"
  done
}
