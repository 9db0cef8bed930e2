#include "ops/cli/remote/ssh_host.h"

#include <utility>
#include <vector>

#include "base/shell_word.h"
#include "base/text.h"
#include "node/common/new_file.h"
#include "ops/cli/setup/run_program.h"

namespace holdfast::cli {
namespace {

// Separates a script's output from what the login shell's startup files print.
constexpr std::string_view kOutputMarker = "holdfast-output\n";
constexpr const char* kAsRoot =
    R"sh([ "$(id -u)" = 0 ] && exec sh -ec "$0"; exec sudo -n sh -ec "$0")sh";
constexpr const char* kSshArguments = R"( -T -o ConnectTimeout=20 -o ServerAliveInterval=15 "$@")";

// Output goes to a file, so that a lost connection does not interrupt the package manager. Only a
// first RPM goes through dnf, for the packages that it recommends: dnf would skip another build of
// the installed version.
constexpr const char* kInstallScript = R"sh(
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
file=$work/holdfast.$format
cat > "$file"
[ "$(wc -c < "$file")" = "$bytes" ]
command -v "$tool" > /dev/null ||
  { echo "this machine has no $tool, so it cannot install a .$format package" >&2; exit 1; }
export DEBIAN_FRONTEND=noninteractive
if [ "$format" = deb ]; then
  dpkg --force-confold --configure -a || true
  apt-get -q update || true
  apt-get -qy -o DPkg::Lock::Timeout=300 -o DPkg::Options::=--force-confold \
    install --allow-downgrades --no-remove "$file"
elif command -v dnf && ! rpm --quiet --query holdfast; then
  dnf -y install "$file"
else
  rpm --upgrade --oldpackage --replacepkgs --replacefiles "$file"
fi > "$work/log" 2>&1 || { tail -n 20 "$work/log" >&2; exit 1; }
)sh";

constexpr const char* kReplaceScript = R"sh(
file=$(readlink -e -- "$file")
new=$(mktemp "$file.new-XXXXXX")
trap 'rm -f "$new"' EXIT
cp -p "$file" "$new"
cat > "$new"
[ "$(wc -c < "$new")" = "$bytes" ]
sync "$new"
mv "$new" "$file"
)sh";

bool IsRpm(std::string_view package) { return package.starts_with("\xed\xab\xee\xdb"); }

}  // namespace

absl::StatusOr<std::string> SshHost::Run(std::string_view step, const std::string& script,
                                         std::string_view input) const {
  // Names may come from the cluster, and ssh can pass them to a ProxyCommand.
  if (name.empty() || name.starts_with('-') ||
      name.find_first_not_of(
          "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:") !=
          std::string::npos) {
    return absl::InvalidArgumentError(
        format("`{}` is not a host name{}", name,
               !name.contains('@') ? "" : "; name the user with --ssh-user"));
  }
  const std::string marked = format("echo {}{}", kOutputMarker, script);
  std::vector<std::string> words = {"sh", "-c", kAsRoot, marked};
  if (!is_local) {
    words = {"sh", "-c", options.command + kSshArguments, "sh"};
    if (!options.user.empty()) words.insert(words.end(), {"-l", options.user});
    words.insert(words.end(),
                 {"--", name, format("sh -c {} {}", ShellWord(kAsRoot), ShellWord(marked))});
  }
  const absl::StatusOr<std::string> output = RunFilter(std::move(words), input);
  const size_t at = output.ok() ? output->find(kOutputMarker) : std::string::npos;
  if (at != std::string::npos) return output->substr(at + kOutputMarker.size());
  return absl::FailedPreconditionError(format("cannot {} on {} as root{}; see the error above",
                                              step, name, is_local ? "" : " over ssh"));
}

absl::StatusOr<std::string> SshHost::Read(const std::string& path) const {
  return Run("read " + path, format("[ ! -e {0} ] || cat < {0}", ShellWord(path)));
}

absl::Status SshHost::Replace(const std::string& path, std::string_view bytes) const {
  return Run("replace " + path,
             format("file={} bytes={}{}", ShellWord(path), bytes.size(), kReplaceScript), bytes)
      .status();
}

absl::Status SshHost::Install(std::string_view package) const {
  const char* const kind = IsRpm(package) ? "format=rpm tool=rpm" : "format=deb tool=apt-get";
  return Run("install the package", format("{} bytes={}{}", kind, package.size(), kInstallScript),
             package)
      .status();
}

absl::StatusOr<std::string> ReadPackage(const std::string& path) {
  HOLDFAST_ASSIGN_OR_RETURN(std::string bytes, ReadRegularFile(path));
  if (bytes.starts_with("!<arch>\ndebian-binary") || IsRpm(bytes)) return bytes;
  return absl::InvalidArgumentError(format("{} is not a Debian package (.deb) or an RPM", path));
}

absl::StatusOr<std::string> PackageVersion(const std::string& path, std::string_view package) {
  if (IsRpm(package)) {
    return RunFilter({"rpm", "--query", "--queryformat=%{VERSION}", "--package", "--", path}, "");
  }
  return RunFilter({"dpkg-deb", "--showformat=${Version}", "--show", "--", path}, "");
}

}  // namespace holdfast::cli
