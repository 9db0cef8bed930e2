// Imports ten Postfix configurations. Each is a directory in tests/cli/postfix with its files and
// `expected.txt`, which holds the complete output. After an intended change, HOLDFAST_REWRITE=$PWD
// regenerates the expected files; review them line by line.
#include "ops/cli/postfix/postfix_import.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <set>
#include <utility>

#include "base/text.h"
#include "node/config/config_reader.h"

namespace holdfast::cli {
namespace {

constexpr std::string_view kFolder = "tests/cli/postfix/";
constexpr std::string_view kPostfix = "/etc/postfix/";

std::optional<std::string> ReadFile(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  if (!file || std::filesystem::is_directory(path)) return std::nullopt;
  return std::string(std::istreambuf_iterator<char>(file), {});
}

PostfixSource SourceOf(const std::string& name) {
  const std::string folder = format("{}{}/", kFolder, name);
  PostfixSource source;
  source.main = ReadFile(folder + "main.cf").value_or("");
  source.main_name = "main.cf";
  source.master = ReadFile(folder + "master.cf").value_or("");
  source.machine = "host.example";
  source.read = [folder](const std::string& path) {
    return ReadFile(path.starts_with(kPostfix) ? folder + path.substr(kPostfix.size())
                                               : folder + path.substr(1));
  };
  return source;
}

std::string Everything(const PostfixImport& result) {
  std::string text;
  constexpr std::string_view kVerdicts[] = {"converted", "no meaning", "NOT POSSIBLE",
                                            "not understood"};
  for (const PostfixFinding& finding : result.findings) {
    text +=
        format("{} {}:{} {}{}{}\n", kVerdicts[static_cast<size_t>(finding.verdict)], finding.file,
               finding.line, finding.name, finding.text.empty() ? "" : ": ", finding.text);
  }
  for (const PostfixSecret& secret : result.secrets) {
    text += format("secret {}: {} at {}, {}:{}, {} characters\n", secret.name, secret.user,
                   secret.host, secret.from.file, secret.from.line, secret.password.size());
  }
  for (const std::string& line : result.general) text += format("always: {}\n", line);
  for (const std::string& command : result.users) text += command + '\n';
  return text + "\n---- policy\n" + result.policy + "\n---- node file\n" + result.node_file;
}

class PostfixImportTest : public ::testing::TestWithParam<const char*> {};

TEST_P(PostfixImportTest, IsAsExpected) {
  const std::string file = format("{}{}/expected.txt", kFolder, GetParam());
  const std::string text = Everything(ImportPostfix(SourceOf(GetParam())));
  if (const char* const root = std::getenv("HOLDFAST_REWRITE")) {
    std::ofstream(format("{}/{}", root, file)) << text;
    return;
  }
  EXPECT_EQ(text, ReadFile(file).value_or(""));
}

TEST_P(PostfixImportTest, TheNodesOwnReadersTakeBothFiles) {
  const PostfixImport result = ImportPostfix(SourceOf(GetParam()));
  const auto policy = node::ReadPolicy(result.policy, {.beyond_loopback = true});
  EXPECT_TRUE(policy.ok()) << policy.ProblemText("policy") << result.policy;
  const auto node = node::ReadNodeConfig(result.node_file, {.check_files = false});
  EXPECT_TRUE(node.ok()) << node.ProblemText("node") << result.node_file;
}

TEST_P(PostfixImportTest, NoSettingIsLeftOut) {
  const PostfixSource source = SourceOf(GetParam());
  std::set<int> told;
  for (const PostfixFinding& finding : ImportPostfix(source).findings) {
    if (finding.file == "main.cf") told.insert(finding.line);
  }
  const auto settings = ReadPostfixSettings(*PlainPostfixText("main.cf", source.main), "main.cf");
  EXPECT_GT(settings.size(), 5u);
  for (const PostfixEntry& setting : settings) {
    EXPECT_TRUE(told.contains(setting.line)) << setting.line << " " << setting.name;
  }
}

TEST_P(PostfixImportTest, NoPasswordIsShown) {
  const PostfixImport result = ImportPostfix(SourceOf(GetParam()));
  const std::string text = Everything(result);
  for (const PostfixSecret& secret : result.secrets) {
    EXPECT_EQ(text.find(secret.password), std::string::npos) << secret.name;
  }
}

INSTANTIATE_TEST_SUITE_P(Kinds, PostfixImportTest,
                         ::testing::Values("backup-mx", "debian-smarthost", "hostile", "postfix2",
                                           "provider", "satellite", "sender-relays", "submission",
                                           "transports", "variables"),
                         [](const auto& info) {
                           std::string name = info.param;
                           for (char& c : name) c = c == '-' ? '_' : c;
                           return name;
                         });

// What `postconf -n` prints has no lines of its own, and no master.cf beside it.
TEST(PostfixImportOneTest, AnEmptyConfigurationHasPostfixsDefaults) {
  PostfixSource source;
  source.main_name = "postconf";
  source.machine = "mail";
  source.read = [](const std::string&) { return std::nullopt; };
  const PostfixImport result = ImportPostfix(source);
  EXPECT_NE(result.policy.find("message_bytes_max: 10240000"), std::string::npos) << result.policy;
  EXPECT_NE(result.node_file.find("mail.localdomain"), std::string::npos) << result.node_file;
  EXPECT_TRUE(node::ReadPolicy(result.policy, {.beyond_loopback = true}).ok()) << result.policy;
}

PostfixImport ImportWithTables(std::string main, std::map<std::string, std::string> tables) {
  PostfixSource source;
  source.main = std::move(main);
  source.main_name = "main.cf";
  source.machine = "mail.example";
  source.read = [&tables](const std::string& path) {
    const auto found = tables.find(path);
    return found == tables.end() ? std::nullopt : std::optional(found->second);
  };
  return ImportPostfix(source);
}

TEST(PostfixImportOneTest, EachOfThousandsOfLoginsAtOneHostHasANameOfItsOwn) {
  constexpr size_t kLogins = 3000;
  std::string logins;
  for (size_t i = 0; i < kLogins; ++i) logins += format("u{0}@x.example u{0}:p{0}\n", i);
  const PostfixImport result = ImportWithTables(
      "relayhost = [smtp.example]\nsmtp_sasl_auth_enable = yes\n"
      "smtp_sender_dependent_authentication = yes\nsmtp_sasl_password_maps = hash:/logins\n",
      {{"/logins", logins}});
  std::set<std::string> names;
  for (const PostfixSecret& secret : result.secrets) names.insert(secret.name);
  EXPECT_EQ(names.size(), kLogins);
  EXPECT_TRUE(names.contains("smtp.example"));
  EXPECT_TRUE(names.contains("smtp.example-3000"));
}

TEST(PostfixImportOneTest, ListsThatAreTooLargeForThePolicyBecomeFiles) {
  std::string recipients = "@open.example x\n";
  const auto add = [&recipients](std::string_view domain, int count) {
    for (int i = 0; i < count; ++i) recipients += format("recipient{}@{} x\n", i, domain);
  };
  add("small.example", 100);
  add("large.example", 40'000);
  // A primary cannot have a login, so these two stay in the policy.
  add("tls.example", 100);
  add("large-tls.example", 40'000);
  const PostfixImport result = ImportWithTables(
      "relay_domains = small.example, large.example, open.example, empty.example, tls.example,\n"
      "  large-tls.example\n"
      "relay_recipient_maps = hash:/recipients\n"
      "transport_maps = inline:{large.example=smtp:[mx.example]:2525,\n"
      "  tls.example=smtp:[login.example], large-tls.example=smtp:[login.example]}\n"
      "smtp_tls_policy_maps = inline:{small.example=encrypt}\nsmtp_sasl_auth_enable = yes\n"
      "smtp_sasl_password_maps = inline:{login.example=a:b}\n",
      {{"/recipients", recipients}});
  EXPECT_EQ(result.hosted.domains,
            "domain,primary,profile,contact\n"
            "small.example,small.example,postfix,\n"
            "large.example,[mx.example]:2525,,\n"
            "open.example,open.example,,\n"
            "empty.example,empty.example,,\n");
  const std::string& list = result.hosted.recipients;
  EXPECT_EQ(std::count(list.begin(), list.end(), '\n'), 40'101);
  EXPECT_TRUE(list.ends_with("recipient39999@large.example\npostmaster@empty.example\n"));
  EXPECT_EQ(result.policy.find("\"large.example\""), std::string::npos);

  const auto policy = node::ReadPolicy(result.policy, {.beyond_loopback = true});
  ASSERT_TRUE(policy.ok());
  EXPECT_EQ(policy.settings.relay_domains.at("tls.example").recipients->size(), 100u);
  EXPECT_EQ(policy.settings.relay_domains.at("large-tls.example").recipients->size(), 1u);
  EXPECT_TRUE(std::any_of(result.findings.begin(), result.findings.end(), [](const auto& finding) {
    return finding.text.starts_with("its 40000 recipients are too many for a policy");
  }));
}

}  // namespace
}  // namespace holdfast::cli
