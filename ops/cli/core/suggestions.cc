#include "ops/cli/core/suggestions.h"

#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <vector>

#include "base/text.h"
#include "node/config/config_values.h"
#include "node/config/setting_hints.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

// Guesses with commas between them, and the answer.
using Guess = std::pair<std::string_view, std::string_view>;

constexpr Guess kGuessedCommands[] = {
    {"node add,node create,node join,cluster add,cluster add-node,cluster create,cluster init",
     "to add nodes, use `holdfast cluster grow`"},
    {"node delete,node rm", "did you mean `holdfast cluster remove`?"},
    {"nodes,members,cluster nodes,cluster members", "did you mean `holdfast node list`?"},
    {"update,node update,cluster update", "did you mean `holdfast cluster upgrade`?"},
    {"log,logs,tail,node log,node logs,cluster log,cluster logs",
     "use `holdfast trace` for one message, `holdfast events` for all mail, `holdfast audit list` "
     "for changes, or `journalctl -u holdfastd` for a node's log"},
    {"config,configure,settings,reload,cluster config,node config",
     "use `holdfast export` and `holdfast apply`, `holdfast policy edit` for the policy alone, or "
     "`holdfast setup` for this node"},
    {"diff,plan", "use `holdfast apply --dry-run` or `holdfast policy diff`"},
    {"test,check,health",
     "use `holdfast doctor`, `holdfast route test` or `holdfast policy check`"},
    {"init,install", "did you mean `holdfast setup`?"},
    {"start,stop,node start,node stop",
     "use `systemctl` for the service holdfastd, or `holdfast node drain` and `holdfast node "
     "undrain`"},
    {"mailq", "did you mean `holdfast queue list`?"},
    {"search,find", "did you mean `holdfast trace`?"},
    {"postqueue,qshape",
     "use `holdfast queue list`, `holdfast queue flush` or `holdfast queue summary`"},
    {"queue requeue",
     "use `holdfast queue retry`, or `holdfast redeliver` for mail that has left the queue"},
    {"recipients list,recipients ls,recipients show", "did you mean `holdfast recipients export`?"},
    {"postsuper,purge,queue purge",
     "use `holdfast queue remove`, `holdfast queue hold` or `holdfast queue release`"},
    {"postcat", "did you mean `holdfast queue cat`?"},
    {"postconf,postfix,migrate",
     "use `holdfast policy show` for the settings, or `holdfast import postfix` to convert "
     "Postfix's"},
    {"pflogsumm,report,reports,metrics", "did you mean `holdfast stats`?"},
    {"backup-mx,backupmx,backup_mx,mx,primary,gateway,domain add,domain create,domain new",
     "to accept mail for a domain, use `holdfast hosted add`; to sign its mail, `holdfast dkim "
     "add`"},
    {"domain list,domain ls,domain show,domain remove,domain delete,domain rm,domains",
     "use `holdfast hosted` for the domains that receive mail, and `holdfast dkim` for signing "
     "keys"},
    {"alias,aliases,virtual,postalias,postmap,newaliases,forward,catchall,catch-all,hosted "
     "alias,recipients alias",
     "use `holdfast recipients import --aliases` for a hosted domain, or `rules { redirect_to }` "
     "in "
     "the policy for the mail of your own clients"},
    {"mailbox,mailboxes", "did you mean `holdfast recipients`?"},
    {"route add,route create,route set,route new,route remove,route delete,route edit",
     "change `routes { next_hop }` with `holdfast policy edit`"},
    {"route list,route show,route ls,routes",
     "use `holdfast policy show`, or `holdfast explain` for one recipient"},
    {"send,mail,sendmail",
     "use `sendmail` to send a message, or `holdfast route test` to test its route"},
    {"bounces,failed,dead-letters,quarantine",
     "use `holdfast trace --status bounced`, `holdfast kept list` or `holdfast queue list`"},
    {"unsubscribe,unsubscribes,suppress", "did you mean `holdfast suppression`?"},
    {"ssl,certificate,certificates,certs", "use `holdfast acme` or `holdfast tls`"},
    {"letsencrypt,certbot", "did you mean `holdfast acme`?"},
    {"spf,dmarc,dns", "did you mean `holdfast domain check`?"},
    {"sasl,login,account,accounts,password",
     "use `holdfast user` for SMTP AUTH, or `holdfast admin` for the web console"},
    {"ui,web,gui,dashboard", "did you mean `holdfast console`?"},
};

// The first that a command has is suggested.
constexpr Guess kGuessedWords[] = {
    {"create,new", "add"},
    {"add,create,update", "set"},
    {"edit,modify,set,update", "change"},
    {"del,rm", "remove"},
    {"describe,export,get,info", "show"},
    {"get,ls,show,status", "list"},
    {"info,list,show", "status"},
    {"password", "passwd"},
    {"disable,suspend", "pause"},
    {"enable", "resume"},
    {"check,diff,noop", "dry-run"},
    {"format,json", "output"},
};

// Groups whose commands are mistaken for each other's.
constexpr std::string_view kRelatedGroups[] = {"holdfast,cluster,node", "acme,cert,tls"};

bool IsAmong(std::string_view word, std::string_view words) {
  return format(",{},", words).contains(format(",{},", word));
}

std::string CommandPath(const CLI::App& command) {
  const CLI::App* const parent = command.get_parent();
  return (parent == nullptr ? "" : CommandPath(*parent) + " ") + command.get_name();
}

std::optional<std::string> SynonymAmong(const std::string& word,
                                        const std::vector<std::string>& names) {
  for (const auto& [guesses, name] : kGuessedWords) {
    if (IsAmong(word, guesses) && std::ranges::contains(names, name)) return std::string(name);
  }
  return std::nullopt;
}

// Adds the commands named `word` in and below `group` that may be meant after `typed`.
void FindNamesakes(const CLI::App& group, const CLI::App& typed, const std::string& word,
                   std::vector<std::string>& paths) {
  const bool is_near =
      typed.get_parent() == nullptr || group.get_parent() == &typed ||
      std::ranges::any_of(kRelatedGroups, [&](std::string_view names) {
        return IsAmong(group.get_name(), names) && IsAmong(typed.get_name(), names);
      });
  for (const CLI::App* const below : group.get_subcommands({})) {
    if (is_near && below->get_name() == word) paths.push_back(CommandPath(*below));
    FindNamesakes(*below, typed, word, paths);
  }
}

std::string UnknownOptionText(const CLI::App& command, const std::string& word) {
  std::vector<std::string> names;
  for (const CLI::App* at = &command; at != nullptr; at = at->get_parent()) {
    for (const CLI::Option* const option : at->get_options()) {
      names.insert(names.end(), option->get_lnames().begin(), option->get_lnames().end());
    }
  }
  const std::string given = word.substr(0, word.find('='));  // The value may be a secret.
  const std::string name = given.substr(given.starts_with("--") ? 2 : 1);
  if (given.starts_with("--") && std::ranges::contains(names, name)) {
    return format("`{}` must follow `{}`", given, CommandPath(command));
  }
  if (name == "yes") return format("{} needs no `--yes`", CommandPath(command));
  std::optional<std::string> meant = SynonymAmong(name, names);
  if (!meant) meant = node::NearestName(name, names);
  return format("{} has no option `{}`{}", CommandPath(command), Shown(given, 40),
                meant ? format("; did you mean `--{}`?", *meant) : "");
}

}  // namespace

std::string UnknownCommandText(const CLI::App& command, const std::string& word) {
  const std::string path = CommandPath(command);
  std::vector<std::string> names;
  for (const CLI::App* verb : command.get_subcommands({})) names.push_back(verb->get_name());
  if (word.empty()) return format("{} requires a command: {}", path, fmt::join(names, ", "));
  const std::string typed = format("{} {}", path, word);
  // As in `holdfast restart node`.
  if (std::ranges::contains(names, word)) return format("did you mean `{}`?", typed);
  const std::string problem = format("{} has no command `{}`", path, Shown(word, 40));
  for (const auto& [guesses, advice] : kGuessedCommands) {
    if (IsAmong(typed.substr(typed.find(' ') + 1), guesses))
      return format("{}; {}", problem, advice);
  }
  const CLI::App* root = &command;
  while (root->get_parent() != nullptr) root = root->get_parent();
  std::vector<std::string> meant;
  if (const auto synonym = SynonymAmong(word, names); synonym && root != &command) {
    meant = {*synonym};
  } else {
    FindNamesakes(*root, command, word, meant);
  }
  const std::optional<std::string> nearest = node::NearestName(word, names);
  const bool is_plural = nearest && (*nearest + "s" == word || word + "s" == *nearest);
  const bool may_be_setting =
      meant.empty() && !is_plural && (root == &command || command.get_name() == "policy");
  if (const auto setting = may_be_setting ? node::FindSetting(word) : std::nullopt) {
    return format("{}; set {}{}", problem, setting->Text(),
                  setting->in_policy ? ", with `holdfast policy edit`" : "");
  }
  if (nearest && meant.empty()) meant = {*nearest};
  if (!meant.empty()) return format("{}; did you mean `{}`?", problem, fmt::join(meant, "` or `"));
  if (root == &command) return problem + "; `holdfast help` lists the commands by subject";
  return names.empty() ? problem
                       : format("{}; its commands are {}", problem, fmt::join(names, ", "));
}

std::string UnknownWordText(const CLI::App& app, const std::vector<std::string>& arguments) {
  const CLI::App* command = &app;
  while (!command->get_subcommands().empty()) command = command->get_subcommands().front();
  const std::vector<std::string> unknown = app.remaining(true);
  const std::string word = unknown.empty() ? "" : unknown.front();
  if (word.starts_with('-') && word.size() > 2) return UnknownOptionText(*command, word);
  if (command->get_require_subcommand_min() > 0) return UnknownCommandText(*command, word);
  // In `holdfast polcy apply`, the second word is a command too.
  const bool is_first = !word.empty() && word == arguments.front() && word != command->get_name();
  return is_first ? UnknownCommandText(app, word) : "";
}

}  // namespace holdfast::cli
