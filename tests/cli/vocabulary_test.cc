// Walks the whole command tree, and checks that one word means one thing.
#include "ops/cli/core/vocabulary.h"

#include <gtest/gtest.h>

#include <CLI/CLI.hpp>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "ops/cli/commands/cli.h"

namespace holdfast::cli {
namespace {

using WordSet = std::set<std::string>;

// Released spellings that mean something else in other commands. This list does not grow.
const WordSet kReleasedHomonyms = {"cert admin --node",
                                   "cluster grow --node",
                                   "cluster grow --store-only",
                                   "cluster join --address",
                                   "cluster raise-level --to",
                                   "cluster transfer --to",
                                   "cluster upgrade --to",
                                   "context add --node",
                                   "policy diff --from",
                                   "policy diff --to",
                                   "policy show --version",
                                   "queue reroute --to",
                                   "redeliver --to",
                                   "suppression add --reason",
                                   "suppression export --reason",
                                   "suppression import --reason",
                                   "suppression list --reason",
                                   "suppression remove --reason",
                                   "suppression show --reason",
                                   "user add --limit",
                                   "user change --limit",
                                   "user key add --comment"};
const WordSet kIrregularVerbs = {"del", "delete", "get",  "load",    "ls",
                                 "rm",  "start",  "stop", "suspend", "update"};
const WordSet kNumericPlaceholders = {"NUMBER", "PORT", "SIZE"};
const std::map<std::string, std::string> kOptionSynonyms = {{"--recipient", "--to"},
                                                            {"--sender", "--from"}};

class VocabularyCheck {
 public:
  explicit VocabularyCheck(const CLI::App& root) : root_(root) { CheckCommand(root, ""); }
  const std::string& findings() const { return findings_; }

 private:
  void Require(bool holds, const std::string& finding) {
    if (!holds) findings_ += finding + "\n";
  }

  void CheckCommand(const CLI::App& command, const std::string& path) {
    Require(!kIrregularVerbs.contains(command.get_name()), path + "is a synonym of another verb");
    Require(command.get_parent() != &root_ || command.get_group().starts_with("Commands for "),
            path + "belongs to no task");
    for (const char* const type : {"UINT", "FLOAT", "TEXT:", " in ["}) {
      Require(command.help().find(type) == std::string::npos, path + "shows a type in its help");
    }
    for (const CLI::Option* const option : command.get_options()) {
      if (option->get_positional() || option == command.get_help_ptr()) continue;
      CheckValue(*option, path + option->get_name());
      CheckNames(command, *option, path);
    }
    for (const CLI::App* const below : command.get_subcommands({})) {
      CheckCommand(*below, path + below->get_name() + " ");
    }
  }

  void CheckValue(const CLI::Option& option, const std::string& where) {
    const auto placeholder = PlaceholderOf(option.get_name());
    if (!placeholder) return Require(false, where + " is not in ops/cli/core/vocabulary.cc");
    const std::string type = option.get_type_name();
    // The number of --port is parsed later, as part of an address.
    const bool is_number = option.get_name() == "--port" || type.starts_with("UINT") ||
                           type.starts_with("INT") || type.starts_with("FLOAT");
    Require(placeholder->empty() == (option.get_items_expected_max() == 0) &&
                (placeholder == "DURATION" || placeholder == "NODE" ||
                 is_number == kNumericPlaceholders.contains(std::string(*placeholder))),
            where + " takes another kind of value");
    if (option.get_name() == "--reason") {
      Require(!option.get_required() && type == "TEXT", where + " is not optional free text");
    }
  }

  void CheckNames(const CLI::App& command, const CLI::Option& option, const std::string& path) {
    const std::string regular = option.get_name();
    for (const std::string& word : option.get_lnames()) {
      const std::string name = "--" + word;
      if (kReleasedHomonyms.contains(path + name) && name != regular) continue;
      Require(meanings_.emplace(name, regular).first->second == regular,
              path + name + " has two meanings");
      Require(&command == &root_ || root_.get_option_no_throw(name) == nullptr,
              path + name + " hides a global option");
    }
    if (const auto synonym = kOptionSynonyms.find(regular); synonym != kOptionSynonyms.end()) {
      Require(command.get_option_no_throw(synonym->second) != nullptr,
              path + regular + " lacks its synonym");
    }
  }

  const CLI::App& root_;
  std::map<std::string, std::string> meanings_;  // The regular name for each spelling.
  std::string findings_;
};

// `plant` changes the command `version` first.
std::string VocabularyFindings(const std::function<void(CLI::App&)>& plant) {
  std::string findings = "not inspected";
  InspectCommands([&](CLI::App& root) {
    plant(*root.get_subcommand("version"));
    findings = VocabularyCheck(root).findings();
  });
  return findings;
}

TEST(VocabularyTest, OneWordMeansOneThingInAllCommands) {
  EXPECT_EQ(VocabularyFindings([](CLI::App&) {}), "");
}

TEST(VocabularyTest, IrregularWordsAreFound) {
  std::string text;
  EXPECT_EQ(VocabularyFindings([&text](CLI::App& command) {
              command.group("Other");
              for (const char* const names :
                   {"--max-rows", "--bits", "--force", "--domain,--to", "--socket", "--sender"}) {
                command.add_option(names, text);
              }
              command.add_option("--reason", text)->required();
              command.add_subcommand("delete");
            }),
            "version belongs to no task\n"
            "version --max-rows is not in ops/cli/core/vocabulary.cc\n"
            "version --bits takes another kind of value\n"
            "version --force takes another kind of value\n"
            "version --to has two meanings\n"
            "version --socket hides a global option\n"
            "version --sender lacks its synonym\n"
            "version --reason is not optional free text\n"
            "version delete is a synonym of another verb\n");
}

}  // namespace
}  // namespace holdfast::cli
