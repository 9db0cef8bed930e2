#include "ops/cli/core/vocabulary.h"

#include <CLI/CLI.hpp>
#include <string>
#include <utility>

#include "base/text.h"
#include "node/config/config_values.h"

namespace holdfast::cli {
namespace {

// A placeholder, and the options that take such a value.
constexpr std::pair<std::string_view, std::string_view> kOptionsByValue[] = {
    {"",
     "--accept-loss --accept-terms --acme --again --aliases --all --allow-dead-link "
     "--allow-http --allow-raw-html --any-network --any-sender --api --body --by-sender "
     "--adopt --checksums --if-missing "
     "--complete --configured --console --csv --down --dry-run --ed25519 --everybody --failed "
     "--exit-code --follow "
     "--force --forget --help --hold-queued --include-quarantined --include-unsubscribed "
     "--discard --new-key --no-basic-auth --no-check --no-lock "
     "--no-summary --no-wait --offline "
     "--local --members --no-password --partial "
     "--password-stdin --problems --purge --quarantined --remote-admin --removed --require-https "
     "--prune --secret-stdin --set-secrets "
     "--shared-only --skip-invalid --skip-unhosted --ssh --store-only --submission --test-mail "
     "--test-route --track-clicks --track-opens "
     "--delivered --trusted-clients --undo --unreleased --unreported --version --waiting --watch "
     "--yes"},
    {"ADDRESS",
     "--contact --deliver-to --postmaster --recipient --reply-to --sender --senders --test-to"},
    {"CLUSTER_ID", "--cluster-id --yes-i-accept-loss"},
    {"COMMAND", "--install --restart --ssh-command --verb"},
    {"CURSOR", "--after"},
    {"DATE", "--expires"},
    {"DIR", "--ca --data --directory --hosted --into --maildir --secrets"},
    {"DOMAIN", "--cname --destination --dkim --domain --return-domain --via"},
    {"DURATION",
     "--deadline --for --keep-old --newer-than --older-than --settle --step --timeout --wait"},
    {"FILE",
     "--acme-authority --attach --authority --bundle --certificate --config --daemon --file "
     "--headers --html --key "
     "--list --master --node-file --package --passwd --receiver-authority --restore "
     "--secrets-key --signing-table --template --text "
     "--tls-file"},
    {"HOST", "--host --hostname --next-hop --peers --primary --shared-name --slot"},
    {"HOST:PORT",
     "--acme-address --address --admin-address --api-address --console-address --listen "
     "--peer-address"},
    {"ID", "--mailing --job --message-id --remote-id --resume --revoke"},
    {"ID=HOST", "--new-node"},
    {"IP", "--source"},
    {"NAME",
     "--actor --by --basic-auth --cause --column --context --format --include --name --object "
     "--output --profile "
     "--role "
     "--scheme --scopes "
     "--status --selector --service --sort --ssh-user --stage --state --stream --tag --types "
     "--user"},
    {"NETWORK", "--client --networks --trust"},
    {"NODE", "--node --replaces --store-only-node"},
    {"NUMBER",
     "--bits --connections-max --days --expected-version --from-version --group --keep --level "
     "--limit --policy-version --to-version"},
    {"PATH", "--out --socket"},
    {"PORT", "--admin-port --port"},
    {"RATE", "--rate-limit"},
    {"SIZE", "--message-bytes-max"},
    {"TEXT", "--beside --header --note --reason --reply --subject"},
    {"TIME", "--at --not-after --since --until"},
    {"URL", "--acme-directory --unsubscribe-url --url"},
    {"VERSION", "--release"},
};

constexpr std::pair<const char*, const char*> kSubcommandSynonyms[] = {
    {"import", "load"}, {"pause", "stop"}, {"remove", "delete"}, {"resume", "start"}};

// A CLI11 validator, which returns the error. A plain number already means seconds.
std::string ConvertToSeconds(std::string& text) {
  if (const std::optional<absl::Duration> duration = node::ParseDuration(text)) {
    text = format("{}", absl::ToDoubleSeconds(*duration));
  }
  double seconds = 0;
  return text.empty() || CLI::detail::lexical_cast(text, seconds)
             ? ""
             : "expected a duration such as 10s, 5m or 1h30m";
}

// With an empty shell variable, `--reason $WHY --dry-run` would be a real run.
std::string RefuseDryRunAsValue(const std::string& text) {
  return text == "--dry-run" ? "its value is missing before --dry-run" : "";
}

}  // namespace

std::optional<std::string_view> PlaceholderOf(std::string_view option) {
  const std::string word = format(" {} ", option);
  for (const auto& [placeholder, options] : kOptionsByValue) {
    if (format(" {} ", options).contains(word)) return placeholder;
  }
  return std::nullopt;
}

void ApplyVocabulary(CLI::App& command) {
  for (CLI::Option* const option : command.get_options()) {
    if (option->get_type_name() != "TEXT" && PlaceholderOf(option->get_name()) == "DURATION") {
      option->transform(CLI::Validator(ConvertToSeconds, ""));
    }
    if (option->nonpositional()) option->check(CLI::Validator(RefuseDryRunAsValue, ""));
  }
  for (CLI::App* const below : command.get_subcommands({})) {
    for (const auto& [name, synonym] : kSubcommandSynonyms) {
      if (command.get_parent() != nullptr && below->get_name() == name) below->alias(synonym);
    }
    ApplyVocabulary(*below);
  }
}

}  // namespace holdfast::cli
