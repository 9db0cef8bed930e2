// `holdfast dkim ...`: DKIM signing keys.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <filesystem>
#include <memory>
#include <set>
#include <utility>

#include "base/text.h"
#include "ops/cli/commands/commands.h"
#include "ops/cli/core/pages.h"
#include "ops/cli/core/session.h"
#include "ops/cli/core/time_span.h"
#include "ops/cli/formats/key_table.h"
#include "ops/cli/output/table_print.h"
#include "proto/dkim.grpc.pb.h"

namespace holdfast::cli {
namespace {

using DkimStub = admin::Dkim::Stub;

constexpr int kPerCall = 100;
// For commands that iterate over all domains.
constexpr double kDkimSeconds = 3600;

std::string ZoneLine(const admin::DkimRecord& record) {
  return format("{}. IN {} {}\n", record.name(), record.type(), record.zone_value());
}

void PrintKeys(Session& session, const google::protobuf::RepeatedPtrField<admin::DkimKey>& keys) {
  Table table({{"DOMAIN"}, {"SELECTOR"}, {"STATE"}, {"BITS", Align::kRight}, {""}});
  for (const admin::DkimKey& key : keys) {
    const bool is_rsa = key.algorithm() != "ed25519";
    table.AddRow({key.domain(), key.selector(), key.state(),
                  is_rsa ? std::to_string(key.bits()) : key.algorithm(), Shown(key.detail())});
  }
  table.Print(session.out());
}

// The record in the two forms that people paste.
void PrintRecord(Session& session, const std::string& domain, const admin::DkimRecord& record) {
  session.out() << "\nin a zone file:\n" << ZoneLine(record);
  // Some web forms append the domain, which would then appear twice.
  const std::string_view name = record.name();
  const bool has_domain = name.ends_with("." + domain);
  const std::string hint = has_domain
                               ? format("   (or {}, if the form appends {})",
                                        name.substr(0, name.size() - domain.size() - 1), domain)
                               : "";
  session.out() << format(
      "\n"
      "in a DNS provider's web form:\n"
      "name   {}{}\n"
      "type   {}\n"
      "value  {}\n",
      name, hint, record.type(), record.value());
}

void PrintNewKey(Session& session, const admin::DkimKey& key) {
  session.out() << format(
      "{} has the new key {}. It starts signing when its DNS record is published.\n", key.domain(),
      key.selector());
  if (key.records_size() > 1) {
    session.out() << format(
        "\n"
        "in the zone of {}, once for all current and future keys:\n",
        key.domain());
  }
  for (const admin::DkimRecord& record : key.records()) {
    if (record.type() == "CNAME") session.out() << ZoneLine(record);
  }
  PrintRecord(session, key.domain(), key.records(key.records_size() - 1));
  session.out() << format("\nThen: holdfast dkim check {}\n", key.domain());
}

void AddDkimAdd(CLI::App* dkim, Session& session) {
  CLI::App* const verb = dkim->add_subcommand("add", "Create a DKIM key for a domain");
  const auto request = std::make_shared<admin::DkimAddRequest>();
  verb->add_option("DOMAIN", *request->mutable_domain(), "domain of the From addresses")
      ->required();
  verb->add_option("--selector", *request->mutable_selector(), "DKIM selector; default: generated");
  verb->add_option_function<uint32_t>(
      "--bits", [request](uint32_t bits) { request->set_bits(bits); },
      "RSA key size, 1024 to 4096; default: 2048");
  verb->add_option(
      "--cname", *request->mutable_cname_zone(),
      "keep the records in this zone of yours; the domain's owner publishes two CNAMEs once");
  verb->add_flag_function(
      "--ed25519", [request](int64_t) { request->set_ed25519(true); },
      "create an Ed25519 key, which signs in addition to the domain's RSA key");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Examples:\n"
      "  holdfast dkim add example.com\n"
      "  holdfast dkim add customer.example --cname dkim.example.com");
  session.OnChange(verb, [&session, request] {
    session.Show(&DkimStub::DkimAdd, *request,
                 [&](const auto& response) { PrintNewKey(session, response.key()); });
  });
}

void AddDkimList(CLI::App* dkim, Session& session) {
  CLI::App* const verb = dkim->add_subcommand("list", "List DKIM keys and their state");
  const auto request = std::make_shared<admin::DkimListRequest>();
  verb->add_option("DOMAIN", *request->mutable_domain(), "only the keys of this domain");
  verb->footer("Examples:\n  holdfast dkim list");
  session.OnRun(verb, [&session, request] {
    session.Show(&DkimStub::DkimList, *request,
                 [&](const auto& response) { PrintKeys(session, response.keys()); });
  });
}

// The keys whose record has to be published or corrected. A waiting key that is older than the
// signing key of its algorithm will never sign, and needs none.
std::vector<const admin::DkimKey*> KeysWithoutRecord(const admin::DkimCheckResponse& checked) {
  std::vector<const admin::DkimKey*> keys;
  for (const admin::DkimKey& key : checked.keys()) {
    if (key.published() || key.state() == "retiring") continue;
    const auto supersedes = [&key](const admin::DkimKey& other) {
      return &other != &key && other.domain() == key.domain() && other.state() == "signing" &&
             other.algorithm() == key.algorithm() &&
             std::pair(other.created().seconds(), other.created().nanos()) >=
                 std::pair(key.created().seconds(), key.created().nanos());
    };
    if (std::none_of(checked.keys().begin(), checked.keys().end(), supersedes)) {
      keys.push_back(&key);
    }
  }
  return keys;
}

// What the table of keys does not show.
void PrintCheckNotes(Session& session, const admin::DkimCheckResponse& checked) {
  for (const std::string& text : checked.unanswered()) {
    session.err() << "note: no DNS answer for " << Shown(text) << "\n";
  }
  std::set<std::string> without_rsa;
  for (const admin::DkimKey& key : checked.keys()) without_rsa.insert(key.domain());
  for (const admin::DkimKey& key : checked.keys()) {
    if (key.algorithm() != "ed25519") without_rsa.erase(key.domain());
  }
  for (const std::string& domain : without_rsa) {
    session.err() << format(
        "note: the Ed25519 key of {0} signs only together with an RSA key: run `holdfast dkim add "
        "{0}`\n",
        domain);
  }
}

void AddDkimCheck(CLI::App* dkim, Session& session) {
  CLI::App* const verb = dkim->add_subcommand(
      "check", "Look up the DKIM records now, and show those that are missing");
  const auto request = std::make_shared<admin::DkimCheckRequest>();
  verb->add_option_function<std::vector<std::string>>(
          "DOMAIN",
          [request](const std::vector<std::string>& domains) {
            request->mutable_domains()->Assign(domains.begin(), domains.end());
          },
          "one or more domains")
      ->required();
  verb->footer(
      "Examples:\n  holdfast dkim check example.com\n"
      "Exit code 1 if a record has to be published or corrected.");
  session.OnRun(verb, [&session, request] {
    admin::DkimCheckResponse response;
    if (!session.Call(&DkimStub::DkimCheck, *request, &response)) return;
    const std::vector<const admin::DkimKey*> missing = KeysWithoutRecord(response);
    if (session.json()) {
      session.PrintJson(response);
    } else {
      PrintKeys(session, response.keys());
      PrintCheckNotes(session, response);
      for (const admin::DkimKey* key : missing) {
        for (const admin::DkimRecord& record : key->records()) {
          PrintRecord(session, key->domain(), record);
        }
      }
    }
    if (missing.empty()) return;
    session.Fail(format("DNS has no usable record for {}: publish the records shown above",
                        CountOf(missing.size(), "key")));
  });
}

void AddDkimRemove(CLI::App* dkim, Session& session) {
  CLI::App* const verb = dkim->add_subcommand("remove", "Remove the DKIM keys of a domain");
  const auto request = std::make_shared<admin::DkimRemoveRequest>();
  verb->add_option("DOMAIN", *request->mutable_domain(), "see `holdfast dkim list`")->required();
  verb->add_option("--selector", *request->mutable_selector(), "only the key with this selector");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->add_flag_function(
      "--force", [request](int64_t) { request->set_force(true); },
      "also remove the active signing key; the domain's mail is then sent unsigned");
  verb->footer("Examples:\n  holdfast dkim remove example.com --selector hf2606");
  session.OnChange(verb, [&session, request] {
    session.Show(&DkimStub::DkimRemove, *request, [&](const auto& response) {
      session.out() << CountOf(response.removed(), "key") << " removed\n";
    });
  });
}

void RotateOne(Session& session, const admin::DkimRotateRequest& request) {
  session.Show(&DkimStub::DkimRotate, request, [&](const auto& response) {
    for (const admin::DkimKey& key : response.keys()) PrintNewKey(session, key);
    if (response.keys_size() > 0) return;
    session.Fail(response.skipped_size() > 0
                     ? Shown(response.skipped(0))
                     : format("{} has a newer key: nothing was changed", request.domain()));
  });
}

// Prints each record as soon as its key is there: a thousand keys take minutes.
void RotateAll(Session& session, const admin::DkimRotateRequest& request) {
  admin::DkimRotateResponse all;
  uint64_t made = 0;
  const auto take = [&](const admin::DkimRotateResponse& response) {
    made += static_cast<uint64_t>(response.keys_size());
    if (session.json()) return all.MergeFrom(response);
    for (const std::string& text : response.skipped()) {
      session.err() << "note: " << Shown(text) << "\n";
    }
    for (const admin::DkimKey& key : response.keys()) {
      session.out() << ZoneLine(key.records(key.records_size() - 1)) << std::flush;
    }
  };
  if (!ForEachPage(session, &DkimStub::DkimRotate, request, TimeLimit::kAllPages, take)) return;
  all.clear_next();
  if (session.json()) return session.PrintJson(all);
  session.err() << CountOf(made, "new key")
                << (made == 0 ? "\n" : ": publish the records shown above\n");
}

void AddRotate(CLI::App* dkim, Session& session) {
  CLI::App* const verb = dkim->add_subcommand(
      "rotate", "Create new keys; the old ones sign until the new records are published");
  const auto request = std::make_shared<admin::DkimRotateRequest>();
  const auto all = std::make_shared<bool>(false);
  CLI::Option* const domain =
      verb->add_option("DOMAIN", *request->mutable_domain(), "domain whose keys to rotate");
  verb->add_flag("--all", *all, "all domains that have a key")->excludes(domain);
  verb->add_option_function<std::string>(
      "--older-than",
      [request](const std::string& text) {
        request->set_older_than_seconds(static_cast<int64_t>(SecondsOf("--older-than", text)));
      },
      "only domains whose newest key is older than this, such as 180d");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Examples:\n"
      "  holdfast dkim rotate example.com\n"
      "  holdfast dkim rotate --all --older-than 180d > new.zone");
  session.OnChange(verb, [&session, request, all] {
    if (request->domain().empty() && !*all) return session.Fail("specify a domain or --all");
    if (!*all) return RotateOne(session, *request);
    session.AllowSeconds(kDkimSeconds);
    RotateAll(session, *request);
  });
}

struct DkimImportArguments {
  std::string key_table;
  std::string signing_table;  // Empty: the one beside the KeyTable, if there is one.
};

std::string SigningTablePath(const DkimImportArguments& arguments) {
  if (!arguments.signing_table.empty() || arguments.key_table == "-") {
    return arguments.signing_table;
  }
  for (const char* name : {"SigningTable", "signing.table", "signingtable"}) {
    const auto path = std::filesystem::path(arguments.key_table).parent_path() / name;
    std::error_code unreadable;
    if (std::filesystem::exists(path, unreadable)) return path.string();
  }
  return "";
}

// False when it failed, as with Session::Call().
bool PlanDkimImport(Session& session, const DkimImportArguments& arguments, SigningPlan* plan) {
  const auto good = [&session](const std::string& path, const absl::Status& status) {
    if (!status.ok()) session.Fail(format("{}: {}", path, Message(status)));
    return status.ok();
  };
  std::string text;
  if (!session.ReadFile(arguments.key_table, SavedFormat::kCommentTails, &text)) return false;
  absl::StatusOr<std::vector<KeyTableEntry>> keys = ReadKeyTable(text);
  if (!good(arguments.key_table, keys.status())) return false;
  const std::string path = SigningTablePath(arguments);
  if (path.empty()) {
    plan->keys = *std::move(keys);
    plan->notes = {
        "no SigningTable was read (see --signing-table). Each key signs for its own domain and its "
        "subdomains; of several keys for one domain, the last one signs"};
    return true;
  }
  if (!session.ReadFile(path, SavedFormat::kCommentTails, &text)) return false;
  absl::StatusOr<SigningPlan> applied = ApplySigningTable(text, *keys);
  if (!good(path, applied.status())) return false;
  *plan = *std::move(applied);
  return true;
}

// Loads the key files that the table refers to. False on failure.
bool ReadKeys(Session& session, const std::string& path, const std::vector<KeyTableEntry>& entries,
              std::vector<admin::DkimImported>* keys) {
  for (const KeyTableEntry& entry : entries) {
    admin::DkimImported& key = keys->emplace_back();
    key.set_domain(entry.domain);
    key.set_selector(entry.selector);
    if (!entry.key_is_path) {
      key.set_private_key(entry.key);
      continue;
    }
    const std::filesystem::path file = std::filesystem::path(path).parent_path() / entry.key;
    if (!session.ReadPem(file.string(), key.mutable_private_key())) return false;
  }
  return true;
}

// Batch by batch. False when it failed.
bool SendKeys(Session& session, const std::string& path, const std::vector<KeyTableEntry>& entries,
              const std::vector<admin::DkimImported>& keys, bool check_only, uint32_t* imported) {
  bool good = true;
  for (size_t begin = 0; begin < keys.size(); begin += kPerCall) {
    admin::DkimImportRequest request;
    request.set_check_only(check_only);
    const size_t end = std::min(begin + kPerCall, keys.size());
    for (size_t i = begin; i < end; ++i) *request.add_keys() = keys[i];
    admin::DkimImportResponse response;
    if (!session.Call(&DkimStub::DkimImport, request, &response)) return false;
    for (int i = 0; i < response.problems_size(); ++i) {
      if (response.problems(i).empty()) continue;
      session.err() << format("{}: line {}: {}\n", path, entries[begin + i].line,
                              Shown(response.problems(i)));
      good = false;
    }
    *imported += response.imported();
  }
  if (!good) session.Fail("nothing was imported: correct or remove these lines");
  return good;
}

// Checks DNS, so that keys with published records sign at once. False on failure.
bool CheckImportedKeys(Session& session, const std::vector<admin::DkimImported>& keys,
                       admin::DkimCheckResponse* all) {
  std::set<std::string> domains;
  for (const admin::DkimImported& key : keys) domains.insert(key.domain());
  admin::DkimCheckRequest request;
  for (auto domain = domains.begin(); domain != domains.end();) {
    request.add_domains(*domain);
    if (++domain != domains.end() && request.domains_size() < kPerCall) continue;
    admin::DkimCheckResponse response;
    if (!session.Call(&DkimStub::DkimCheck, request, &response)) return false;
    all->MergeFrom(response);
    request.clear_domains();
  }
  return true;
}

void ImportDkimKeys(Session& session, const DkimImportArguments& arguments) {
  const std::string& path = arguments.key_table;
  SigningPlan plan;
  std::vector<admin::DkimImported> keys;
  if (!PlanDkimImport(session, arguments, &plan)) return;
  if (!ReadKeys(session, path, plan.keys, &keys)) return;
  uint32_t imported = 0;
  if (!SendKeys(session, path, plan.keys, keys, /*check_only=*/true, &imported)) return;
  if (!SendKeys(session, path, plan.keys, keys, /*check_only=*/false, &imported)) return;
  admin::DkimCheckResponse checked;
  if (!CheckImportedKeys(session, keys, &checked)) return;
  if (session.json()) {
    session.PrintJson(checked);
  } else {
    session.out() << CountOf(imported, "key") << " imported\n";
    PrintKeys(session, checked.keys());
  }
  for (const std::string& note : plan.notes) session.err() << "note: " << Shown(note) << "\n";
  PrintCheckNotes(session, checked);
  const std::vector<const admin::DkimKey*> missing = KeysWithoutRecord(checked);
  if (missing.empty()) return;
  session.err() << format(
      "note: DNS has no usable record for {}. `holdfast dkim check {}` shows what to publish\n",
      CountOf(missing.size(), "key"), missing.size() == 1 ? missing.front()->domain() : "DOMAIN");
}

void AddDkimImport(CLI::App* dkim, Session& session) {
  CLI::App* const verb = dkim->add_subcommand("import", "Import DKIM keys from OpenDKIM");
  const auto arguments = std::make_shared<DkimImportArguments>();
  verb->add_option("FILE", arguments->key_table,
                   "the KeyTable; the key files that it lists are read too")
      ->required();
  verb->add_option("--signing-table", arguments->signing_table,
                   "the SigningTable; default: the one in the directory of FILE");
  verb->footer("Examples:\n  sudo holdfast dkim import /etc/opendkim/KeyTable");
  session.OnChange(verb, [&session, arguments] {
    session.AllowSeconds(kDkimSeconds);
    ImportDkimKeys(session, *arguments);
  });
}

}  // namespace

void AddDkim(CLI::App& app, Session& session) {
  CLI::App* const dkim = app.add_subcommand("dkim", "Manage DKIM signing keys");
  dkim->require_subcommand(1);
  dkim->footer(
      "Examples:\n"
      "  holdfast dkim add example.com\n"
      "  holdfast dkim check example.com\n"
      "  holdfast dkim list");
  AddDkimAdd(dkim, session);
  AddDkimList(dkim, session);
  AddDkimCheck(dkim, session);
  AddRotate(dkim, session);
  AddDkimRemove(dkim, session);
  AddDkimImport(dkim, session);
}

}  // namespace holdfast::cli
