// `holdfast acme ...`: public certificates that the cluster orders and renews itself.
#include <absl/strings/ascii.h>
#include <fmt/ranges.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <memory>
#include <thread>

#include "ops/cli/commands/commands.h"
#include "ops/cli/core/session.h"
#include "ops/cli/output/table_print.h"
#include "proto/acme.grpc.pb.h"

namespace holdfast::cli {
namespace {

using AcmeStub = admin::Acme::Stub;

constexpr std::chrono::milliseconds kAcmePollInterval(250);

struct AcmeWait {
  double seconds = 0;
  std::vector<std::string> names;  // Empty: all.
};

std::shared_ptr<AcmeWait> AddAcmeWait(CLI::App* verb) {
  auto wait = std::make_shared<AcmeWait>();
  verb->add_option("--wait", wait->seconds,
                   "wait this long for the orders; exit with 1 unless all succeed")
      ->check(CLI::Range(1, 86400));
  return wait;
}

// The awaited names that have this state, separated by commas.
std::string AcmeNamesIn(admin::AcmeName::State state, const admin::AcmeStatusResponse& status,
                        const AcmeWait& wait) {
  std::vector<std::string> names;
  for (const admin::AcmeName& one : status.names()) {
    const auto same = [&](std::string_view given) {
      if (given.ends_with('.')) given.remove_suffix(1);
      // Only the node converts to A-labels, so such a name stands for all that have one.
      if (!std::all_of(given.begin(), given.end(), absl::ascii_isascii)) {
        return one.name().contains("xn--");
      }
      return absl::AsciiStrToLower(ToAbsl(given)) == one.name();
    };
    if (one.state() == state &&
        (wait.names.empty() || std::any_of(wait.names.begin(), wait.names.end(), same))) {
      names.push_back(Shown(one.name()));
    }
  }
  return format("{}", fmt::join(names, ", "));
}

void PrintAcme(Session& session, const admin::AcmeStatusResponse& status) {
  if (session.json()) return session.PrintJson(status);
  if (!status.enabled()) {
    session.out() << "ACME is off: no certificates are ordered or renewed\n";
    return;
  }
  session.out() << format("ACME is on, with {}{}{}\n", Shown(status.directory()),
                          status.contact().empty() ? "" : " and the contact ",
                          Shown(status.contact()));
  Table table({{"NAME"}, {"NODE"}, {"STATE"}, {"EXPIRES"}, {"NEXT ATTEMPT"}});
  for (const admin::AcmeName& one : status.names()) {
    table.AddRow({one.name(), one.node_id() == 0 ? "shared" : session.Names().Of(one.node_id()),
                  absl::AsciiStrToLower(admin::AcmeName::State_Name(one.state())),
                  TimeText(one.expires()), TimeText(one.next_attempt())});
  }
  table.Print(session.out());
  for (const admin::AcmeName& one : status.names()) {
    if (one.problem().empty()) continue;
    session.out() << format("{}: {}\n", Shown(one.name()), Shown(one.problem()));
  }
  for (const std::string& warning : status.warnings()) {
    session.err() << "warning: " << Shown(warning) << '\n';
  }
}

template <typename Request>
void RunAcme(Session& session, Session::Method<AcmeStub, Request, admin::AcmeStatusResponse> method,
             const Request& request, const AcmeWait& wait) {
  admin::AcmeStatusResponse status;
  if (!session.Call(method, request, &status)) return;
  if (wait.seconds == 0) return PrintAcme(session, status);
  session.AllowSeconds(wait.seconds);
  while (!AcmeNamesIn(admin::AcmeName::ORDERING, status, wait).empty() && !session.TimeIsUp()) {
    std::this_thread::sleep_for(kAcmePollInterval);
    admin::AcmeStatusResponse latest;
    if (session.Ask(&AcmeStub::AcmeStatus, admin::AcmeStatusRequest(), &latest).ok()) {
      status = latest;
    } else {
      session.Disconnect();  // The node may be restarting.
    }
  }
  PrintAcme(session, status);
  if (!status.enabled()) return session.Fail("there is nothing to wait for while ACME is off");
  if (const std::string names = AcmeNamesIn(admin::AcmeName::FAILED, status, wait);
      !names.empty()) {
    session.Fail(format("no new certificate for {}; the cluster tries again by itself", names));
  }
  if (const std::string names = AcmeNamesIn(admin::AcmeName::ORDERING, status, wait);
      !names.empty()) {
    session.Fail(format("still ordering {}; see `holdfast acme status`", names));
  }
}

template <typename Request>
void AddSharedNames(CLI::App* verb, const std::shared_ptr<Request>& request, const char* help) {
  verb->add_option_function<std::vector<std::string>>(
      "--shared-name",
      [request](const std::vector<std::string>& names) {
        request->mutable_names()->Assign(names.begin(), names.end());
      },
      help);
}

void AddAcmeEnable(CLI::App* acme, Session& session) {
  CLI::App* const verb = acme->add_subcommand(
      "enable", "Order and renew certificates for the nodes' hostnames and for shared names");
  const auto request = std::make_shared<admin::AcmeEnableRequest>();
  const auto authority = std::make_shared<std::string>();
  verb->add_flag_callback(
      "--accept-terms", [request] { request->set_accept_terms(true); },
      "accept the CA's terms of service; required once for each CA");
  verb->add_option_function<std::string>(
      "--contact", [request](const std::string& address) { request->set_contact(address); },
      "mail address at which the CA can reach you");
  AddSharedNames(verb, request, "add a name that several nodes share; may be repeated");
  verb->add_option("--acme-directory", *request->mutable_directory(),
                   "URL of the CA's ACME directory (default: Let's Encrypt)")
      ->check([](const std::string& url) { return url.empty() ? "the URL is empty" : ""; });
  verb->add_option("--acme-authority", *authority,
                   "PEM certificate that verifies a private CA's server; stored in the cluster");
  verb->add_flag_function(
      "--shared-only", [request](int64_t count) { request->set_shared_only(count > 0); },
      "leave out the nodes' hostnames; --shared-only=false includes them again");
  verb->add_flag_callback(
      "--new-key", [request] { request->set_new_key(true); },
      "create a new account at the CA, with a new key");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  const auto wait = AddAcmeWait(verb);
  verb->footer(
      "The CA must reach each name on port 80. Omitted options keep their values.\n"
      "Examples:\n"
      "  holdfast acme enable --accept-terms --contact ops@example.com --wait 2m\n"
      "  holdfast acme enable --shared-name relay.example.com");
  session.OnChange(verb, [&session, request, authority, wait] {
    if (!authority->empty()) {
      if (!session.ReadPem(*authority, request->mutable_authority())) return;
      if (request->authority().empty()) return session.Fail(format("{} is empty", *authority));
    }
    RunAcme(session, &AcmeStub::AcmeEnable, *request, *wait);
  });
}

void AddAcmeDisable(CLI::App* acme, Session& session) {
  CLI::App* const verb =
      acme->add_subcommand("disable", "Stop ordering and renewing; certificates stay in use");
  const auto request = std::make_shared<admin::AcmeDisableRequest>();
  AddSharedNames(verb, request, "only remove this shared name; may be repeated");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer(
      "Examples:\n  holdfast acme disable\n  holdfast acme disable --shared-name old.example.com");
  session.OnChange(verb,
                   [&session, request] { RunAcme(session, &AcmeStub::AcmeDisable, *request, {}); });
}

void AddAcmeStatus(CLI::App* acme, Session& session) {
  CLI::App* const verb =
      acme->add_subcommand("status", "Show each name's expiry, next attempt and last failure");
  const auto wait = AddAcmeWait(verb);
  verb->footer("Examples:\n  holdfast acme status\n  holdfast acme status --wait 2m");
  session.OnRun(verb, [&session, wait] {
    RunAcme(session, &AcmeStub::AcmeStatus, admin::AcmeStatusRequest(), *wait);
  });
}

void AddAcmeRenew(CLI::App* acme, Session& session) {
  CLI::App* const verb = acme->add_subcommand("renew", "Renew certificates or retry orders now");
  const auto request = std::make_shared<admin::AcmeRenewRequest>();
  const auto wait = AddAcmeWait(verb);
  verb->add_option("NAME", wait->names, "see `holdfast acme status` (default: all)");
  verb->add_flag_callback(
      "--new-key", [request] { request->set_new_key(true); },
      "replace the private key; a TLSA record that pins it no longer matches");
  verb->add_option("--reason", *request->mutable_reason(), "recorded in the audit log");
  verb->footer("Examples:\n  holdfast acme renew relay.example.com --wait 2m");
  session.OnChange(verb, [&session, request, wait] {
    request->mutable_names()->Assign(wait->names.begin(), wait->names.end());
    RunAcme(session, &AcmeStub::AcmeRenew, *request, *wait);
  });
}

}  // namespace

void AddAcme(CLI::App& app, Session& session) {
  CLI::App* const acme =
      app.add_subcommand("acme", "Obtain TLS certificates from Let's Encrypt or another ACME CA");
  acme->require_subcommand(1);
  acme->footer(
      "Examples:\n  holdfast acme enable --accept-terms --wait 2m\n  holdfast acme status");
  AddAcmeEnable(acme, session);
  AddAcmeDisable(acme, session);
  AddAcmeStatus(acme, session);
  AddAcmeRenew(acme, session);
}

}  // namespace holdfast::cli
