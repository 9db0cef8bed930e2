#include "ops/cli/setup/bundle.h"

#include <google/protobuf/io/tokenizer.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/text_format.h>
#include <sys/stat.h>

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <vector>

#include "base/text.h"
#include "node/common/new_file.h"
#include "ops/cli/setup/grow_plan.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kHead =
    "# The files of a Holdfast node, including private keys. Keep this bundle confidential, and\n"
    "# delete it after `holdfast setup --bundle`.\n";
constexpr size_t kNameBytesMax = 100;

// Without a collector, protobuf logs syntax errors. Their details do not help: bundles are
// generated.
class Silent final : public google::protobuf::io::ErrorCollector {
  void AddError(int, google::protobuf::io::ColumnNumber, const std::string&) override {}
};

bool IsPlainName(const std::string& name) {
  return !name.empty() && name.size() <= kNameBytesMax && name.front() != '.' &&
         std::all_of(name.begin(), name.end(), [](unsigned char one) {
           return std::isalnum(one) != 0 || one == '.' || one == '-' || one == '_';
         });
}

// Whatever the umask, the node must be able to enter them.
absl::Status MakeOpenDirectories(const std::filesystem::path& path) {
  constexpr mode_t kOpenMode = 0755;
  if (path.empty() || FileExists(path)) return absl::OkStatus();
  HOLDFAST_RETURN_IF_ERROR(MakeOpenDirectories(path.parent_path()));
  HOLDFAST_RETURN_IF_ERROR(MakeDirectory(path));
  if (chmod(path.c_str(), kOpenMode) == 0) return absl::OkStatus();
  return absl::UnavailableError(format("cannot set the mode of {}", path.string()));
}

absl::Status UnpackCertificate(const admin::BundledCertificate& pair,
                               const std::string& directory) {
  const std::string& key = pair.key_file();
  // The machine's own certificate is kept. A key that is ours is from an interrupted run.
  if (FileExists(pair.certificate_file()) ||
      (FileExists(key) && ReadRegularFile(key).value_or("") != pair.key())) {
    return absl::OkStatus();
  }
  for (const std::string& file : {key, pair.certificate_file()}) {
    HOLDFAST_RETURN_IF_ERROR(MakeOpenDirectories(std::filesystem::path(file).parent_path()));
  }
  NewFileOptions options{
      .secret = true, .replace = true, .for_node = true, .node_directory = directory};
  HOLDFAST_RETURN_IF_ERROR(WriteNewFile(key, pair.key(), options));
  options.secret = pair.certificate().contains("PRIVATE KEY");
  return WriteNewFile(pair.certificate_file(), pair.certificate(), options);
}

}  // namespace

std::string BundleText(const admin::Bundle& bundle) {
  std::string text;
  google::protobuf::TextFormat::PrintToString(bundle, &text);
  return std::string(kHead) + text;
}

absl::StatusOr<admin::Bundle> ReadBundle(std::string_view text) {
  admin::Bundle bundle;
  google::protobuf::TextFormat::Parser parser;
  google::protobuf::io::ArrayInputStream stream(text.data(), static_cast<int>(text.size()));
  Silent silent;
  parser.RecordErrorsTo(&silent);
  if (!parser.Parse(&stream, &bundle) || bundle.node_id() == 0 || bundle.files().empty()) {
    return absl::InvalidArgumentError(
        "the file is not a complete bundle from `holdfast cluster grow` or `cluster replace`");
  }
  if (!bundle.directory().starts_with('/')) {
    return absl::InvalidArgumentError("the bundle has no absolute directory for its files");
  }
  for (const admin::BundledFile& file : bundle.files()) {
    if (IsPlainName(file.name())) continue;
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "the bundle contains the invalid file name `{}`", file.name());
  }
  return bundle;
}

absl::Status UnpackBundle(const admin::Bundle& bundle) {
  const std::string& directory = bundle.directory();
  const absl::StatusOr<std::string> node_file = ReadRegularFile(directory + "/node.textproto");
  // The node file is written last, and may have been edited since.
  const bool is_complete = node_file.ok() && NodeIdOf(*node_file) == bundle.node_id();
  std::vector<const admin::BundledFile*> wanted;
  for (const admin::BundledFile& file : bundle.files()) {
    const std::string path = format("{}/{}", directory, file.name());
    // Each bundle for a node has another key and certificate, which must not be mixed.
    const bool is_identity = file.name().starts_with(format("node{}.", bundle.node_id()));
    const bool is_copy = file.name() == kBundledServices;
    if (!FileExists(path) || ((is_identity || is_copy) && !is_complete)) {
      wanted.push_back(&file);
      continue;
    }
    HOLDFAST_ASSIGN_OR_RETURN(const std::string there, ReadRegularFile(path));
    if (there == file.text() || is_identity ||
        (is_complete && (is_copy || file.name() == "node.textproto")))
      continue;
    return MakeStatus(absl::StatusCode::kAlreadyExists,
                      "{} already exists with other contents. If this is the machine for node {}, "
                      "stop the node that runs here, and move {} and its data directory away",
                      path, bundle.node_id(), directory);
  }
  for (const admin::BundledCertificate& pair : bundle.certificates()) {
    HOLDFAST_RETURN_IF_ERROR(UnpackCertificate(pair, directory));
  }
  for (const admin::BundledFile* const file : wanted) {
    const NewFileOptions options{.secret = file->secret(), .replace = true, .for_node = true};
    HOLDFAST_RETURN_IF_ERROR(
        WriteNewFile(format("{}/{}", directory, file->name()), file->text(), options));
  }
  return absl::OkStatus();
}

}  // namespace holdfast::cli
