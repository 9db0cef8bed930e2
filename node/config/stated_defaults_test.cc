// Compares the defaults that the comments of proto/config.proto state with those of the readers: a
// configuration that omits a field must give the same settings as one that sets it to its default.
//
// A default is compared if it is a value of the field's type: `Default "5m"`, `Default 20`, or the
// enumerator whose comment says "The default". One in words, such as `Default: no limit`, is not.
#include <absl/strings/ascii.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <fstream>
#include <map>
#include <regex>
#include <set>

#include "base/text.h"
#include "node/config/access_settings.h"
#include "node/config/blocklist_settings.h"
#include "node/config/config_reader.h"
#include "node/config/domain_profiles.h"
#include "node/config/mail_rules.h"
#include "node/config/milter_settings.h"
#include "node/config/pool_settings.h"
#include "node/config/stream_settings.h"
#include "proto/config.pb.h"

// Only clang can list the members of a struct.
#ifdef __clang__

namespace holdfast::node {
namespace {

using google::protobuf::Descriptor;
using google::protobuf::FieldDescriptor;
using Texts = std::vector<std::string>;

// Fields whose stated default looks like a value, but is not one that the readers fill in.
const std::map<std::string, std::string_view> kNotCompared = {
    {"AdminConfig.socket", "the default is relative to data_dir, and a written path is not"},
    {"BackupConfig.directory", "the same"},
    {"ConsoleConfig.url", "the default has placeholders for the hostname and the bound port"},
    {"DomainProfile.smtputf8", "the default depends on what the primary offers"},
    {"ResolverConfig.trust_anchor_file", "the default depends on whether the file exists"},
    {"Route.dkim_signatures_max", "the default depends on the next hop"},
};

// What a block must contain to be valid. The node has a certificate, so that it may use TLS.
const std::map<std::string, Texts> kRequiredFields = {
    {"NodeConfig", {"tls { certificate_file: 'c' key_file: 'k' }"}},
    {"ApiConfig", {"address: '127.0.0.1:8080'"}},
    {"ClusterConfig", {"tls { certificate_file: 'c' key_file: 'k' authority_file: 'a' }"}},
    {"ConsoleConfig", {"address: '127.0.0.1:7443'"}},
    {"Listener", {"address: '127.0.0.1:25'"}},
    {"SsoConfig", {"proxies: '192.0.2.1'", "secret_file: 's'"}},
    {"TlsFiles", {"certificate_file: 'c'", "key_file: 'k'"}},

    {"Blocklist", {"name: 'a'", "zone: 'bl.example'"}},
    {"DestinationRule", {"destination: 'a.example'"}},
    {"Directory", {"name: 'a'", "urls: 'ldap://a'", "base: 'dc=a'", "users { filter: 'a=*' }"}},
    {"DirectoryUsers", {"filter: 'a=*'"}},
    {"DomainProfile", {"name: 'a'"}},
    {"Fallback", {"next_hop: '[b.example]'"}},
    {"InboundCheck", {"name: 'a'", "senders: 'a.example'"}},
    {"MailRule", {"name: 'a'", "rewrite_sender: 'a@a.example'"}},
    {"Milter", {"name: 'a'", "address: '127.0.0.1:11332'"}},
    {"PolicyServer", {"name: 'a'", "address: '127.0.0.1:10023'"}},
    {"Pool", {"name: 'a'"}},
    {"PoolAddress", {"ip: '192.0.2.1'", "ehlo_name: 'a.example'"}},
    {"RelayDomain", {"domain: 'a.example'"}},
    {"Route", {"destination: 'a.example'"}},
    {"Stream", {"name: 'a'"}},
};

// Lists every value in a struct of settings as "member = value".
struct SettingsLister {
  template <typename T>
  void Add(std::string_view name, const T& value) {
    if constexpr (std::is_arithmetic_v<T> || std::is_same_v<T, std::string>) {
      lines.push_back(format("{} = {}", name, value));
    } else if constexpr (std::is_enum_v<T>) {
      Add(name, static_cast<int>(value));
    } else if constexpr (std::is_same_v<T, absl::Duration>) {
      Add(name, absl::FormatDuration(value));
    } else if constexpr (requires { std::begin(value); }) {
      for (const auto& element : value) Add(name, element);
    } else if constexpr (requires { value.second; }) {
      Add(name, value.first);
      Add(name, value.second);
    } else if constexpr (requires { *value; }) {
      Add(name, value ? 1 : 0);
      if (value) Add(name, *value);
    } else if constexpr (requires { value.load(); }) {
      Add(name, value.load());
    } else if constexpr (requires { value.target_type(); }) {
      Add(name, value != nullptr);
    } else {
      __builtin_dump_struct(&value, Print, this);
    }
  }

  // The builtin calls these like printf: the first for a member, the second for all other text.
  template <typename T>
  static void Print(SettingsLister* lister, const char* /*format*/, const char* /*indent*/,
                    const char* /*type*/, const char* member, const T& value) {
    const std::string_view name = member;
    // Such members record whether a field is written, so they must differ.
    if (name.starts_with("has_") || name.ends_with("_given")) return;
    if constexpr (std::is_pointer_v<T>) {
      lister->Add(name, *value);
    } else {
      lister->Add(name, value);
    }
  }
  static void Print(SettingsLister*, ...) {}

  Texts lines;
};

struct ListedSettings {
  std::string problems;
  Texts lines;

  bool operator==(const ListedSettings&) const = default;
};

template <typename Settings>
ListedSettings ListSettings(const ConfigResult<Settings>& result) {
  SettingsLister lister;
  lister.Add("", result.settings);
  return {result.ProblemText("configuration"), std::move(lister.lines)};
}

// The fields that lead from the top of a file to a value.
using FieldPath = std::vector<const FieldDescriptor*>;

// Reads the smallest configuration with `value` at `path`. An empty value omits the last field.
ListedSettings SettingsWith(const FieldPath& path, std::string text) {
  for (auto field = path.rbegin(); field != path.rend(); ++field) {
    const std::string& name = (*field)->name();
    if ((*field)->message_type() != nullptr) text = format("{{ {} }}", text);
    if (!text.empty()) text = format("{}: {}", name, text);
    const auto required = kRequiredFields.find((*field)->containing_type()->name());
    if (required == kRequiredFields.end()) continue;
    for (const std::string& other : required->second) {
      if (other.substr(0, other.find_first_of(": ")) != name) text += " " + other;
    }
  }
  return path.front()->containing_type() == config::Policy::descriptor()
             ? ListSettings(ReadPolicy(text))
             : ListSettings(ReadNodeConfig(text, {.check_files = false}));
}

struct ProtoComment {
  std::string text;
  size_t position = 0;  // Among the adjacent fields that share it.
};

// By "Message.field" or "Enum.VALUE". The compiled descriptors have no comments.
std::map<std::string, ProtoComment> ReadProtoComments() {
  const std::regex opening(R"(^(?:message|enum) (\w+))");
  const std::regex member(R"((\w+) = \d+)");
  std::map<std::string, ProtoComment> comments;
  std::ifstream file("proto/config.proto");
  std::string block;
  ProtoComment comment;
  for (std::string line; std::getline(file, line);) {
    absl::StripAsciiWhitespace(&line);
    std::smatch found;
    if (line.starts_with("//")) {
      if (comment.position > 0) comment = {};
      comment.text += line.substr(2);
    } else if (std::regex_search(line, found, member)) {
      comments[format("{}.{}", block, found.str(1))] = comment;
      ++comment.position;
    } else {
      if (std::regex_search(line, found, opening)) block = found.str(1);
      comment = {};
    }
  }
  return comments;
}

// The values that follow the word "default" in a comment, or precede "; the default" in a table.
class DefaultPattern {
 public:
  explicit DefaultPattern(std::string_view value)
      : value_(std::string(value)),
        phrase_(format(R"([Dd]efaults?[a-z ]*?:? ((?:{0})(?:(?:,| and) (?:{0}))*))"
                       R"(|^ ({0})[^"]*; the default)",
                       value)) {}

  Texts Find(const std::string& comment) const {
    std::smatch found;
    if (!std::regex_search(comment, found, phrase_)) return {};
    const std::string values = found.str(1) + found.str(2);
    return {std::sregex_token_iterator(values.begin(), values.end(), value_),
            std::sregex_token_iterator()};
  }

 private:
  std::regex value_;
  std::regex phrase_;
};

// A value of the field's type that differs from `value`.
std::string AnotherValue(const FieldDescriptor& field, std::string value) {
  if (field.type() == FieldDescriptor::TYPE_BOOL) return value == "true" ? "false" : "true";
  if (const auto* values = field.enum_type()) {
    return values->value(values->value(1)->name() == value ? 2 : 1)->name();
  }
  const size_t digit = value.find_last_of("0123456789");
  if (digit == std::string::npos) return value.insert(value.rfind('"'), "x");
  value[digit] = value[digit] == '9' ? '8' : static_cast<char>(value[digit] + 1);
  return value;
}

void ExpectDefault(const FieldPath& path, const std::string& value) {
  const ListedSettings omitted = SettingsWith(path, "");
  const ListedSettings stated = SettingsWith(path, value);
  ASSERT_EQ(omitted.problems, "") << "add what this block needs to kRequiredFields";
  ASSERT_EQ(stated.problems, "") << "the stated default " << value << " is refused";
  const auto [in_effect, written] = std::mismatch(omitted.lines.begin(), omitted.lines.end(),
                                                  stated.lines.begin(), stated.lines.end());
  ASSERT_TRUE(omitted == stated) << format(
      "the stated default {} gives `{}`, but without the field the settings have `{}`", value,
      written == stated.lines.end() ? "" : *written,
      in_effect == omitted.lines.end() ? "" : *in_effect);
  // Otherwise any stated default would pass.
  const std::string other = AnotherValue(*path.back(), value);
  EXPECT_FALSE(omitted == SettingsWith(path, other)) << other << " has no effect on the settings";
}

class StatedDefaultsTest : public ::testing::Test {
 protected:
  void CompareBlock(const Descriptor& block, const FieldPath& outer) {
    for (int i = 0; i < block.field_count(); ++i) {
      FieldPath path = outer;
      const FieldDescriptor& field = *path.emplace_back(block.field(i));
      const std::string name = format("{}.{}", block.name(), field.name());
      SCOPED_TRACE(name);
      if (field.message_type() != nullptr) {
        CompareBlock(*field.message_type(), path);
        continue;
      }
      for (const std::string& value : DefaultsOf(field, comments_.at(name))) {
        (kNotCompared.contains(name) ? not_compared_ : compared_).insert(name);
        if (!kNotCompared.contains(name)) ExpectDefault(path, value);
      }
    }
  }

  // In text format. There are two if the comments of a field and of its enum disagree.
  std::set<std::string> DefaultsOf(const FieldDescriptor& field, const ProtoComment& comment) {
    const auto* enumerators = field.enum_type();
    const DefaultPattern& pattern = enumerators != nullptr                         ? enumerator_
                                    : field.type() == FieldDescriptor::TYPE_STRING ? text_
                                    : field.type() == FieldDescriptor::TYPE_BOOL   ? flag_
                                                                                   : number_;
    const Texts values = pattern.Find(comment.text);
    std::set<std::string> defaults;
    if (values.empty()) {
      EXPECT_FALSE(std::regex_search(comment.text, promises_value_))
          << "write the default as a value of the field's type, or in words after \"Default: \"";
    } else if (field.is_repeated()) {
      defaults.insert(format("[{}]", fmt::join(values, ", ")));
    } else {
      defaults.insert(values[std::min(comment.position, values.size() - 1)]);
    }
    for (int i = 0; enumerators != nullptr && i < enumerators->value_count(); ++i) {
      const std::string& value = enumerators->value(i)->name();
      const std::string& text = comments_.at(format("{}.{}", enumerators->name(), value)).text;
      if (text.find("The default") != std::string::npos) defaults.insert(value);
    }
    return defaults;
  }

  const std::map<std::string, ProtoComment> comments_ = ReadProtoComments();
  const DefaultPattern text_{R"("[^"]*")"};
  const DefaultPattern number_{R"(\d+)"};
  const DefaultPattern flag_{"true|false"};
  const DefaultPattern enumerator_{R"([A-Z][A-Z0-9_]+)"};
  const std::regex promises_value_{R"(Defaults?( |: ["\d]))"};
  std::set<std::string> compared_;
  std::set<std::string> not_compared_;
};

TEST_F(StatedDefaultsTest, EachDefaultInACommentIsTheOneInEffect) {
  CompareBlock(*config::NodeConfig::descriptor(), {});
  const size_t of_node_file = compared_.size();
  CompareBlock(*config::Policy::descriptor(), {});
  const size_t of_policy = compared_.size() - of_node_file;
  fmt::print("compared {} fields of the node file and {} of the policy\n", of_node_file, of_policy);
  EXPECT_GE(of_node_file, 80U);
  EXPECT_GE(of_policy, 70U);
  for (const auto& [name, reason] : kNotCompared) {
    EXPECT_TRUE(not_compared_.contains(name)) << "remove " << name << " from kNotCompared";
  }
}

TEST_F(StatedDefaultsTest, ASizeInParenthesesEqualsItsBytes) {
  const std::regex size(R"((\d+) \((\d+) ([KMG])iB\))");
  int sizes = 0;
  for (const auto& [name, comment] : comments_) {
    std::smatch found;
    if (!std::regex_search(comment.text, found, size)) continue;
    ++sizes;
    const size_t bits = 10 * std::string_view(" KMG").find(found.str(3));
    EXPECT_EQ(std::stoull(found.str(1)), std::stoull(found.str(2)) << bits) << name;
  }
  EXPECT_GE(sizes, 10);
}

}  // namespace
}  // namespace holdfast::node

#endif
