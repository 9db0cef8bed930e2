#include "ops/cli/provision/setup_steps.h"

#include <absl/strings/str_split.h>
#include <arpa/inet.h>
#include <fmt/ranges.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <set>

#include "base/text.h"
#include "base/written_text.h"
#include "node/common/member_settings.h"
#include "node/common/new_file.h"
#include "node/config/config_reader.h"
#include "node/config/listen_check.h"
#include "node/config/saved_settings.h"
#include "ops/cli/core/diagnosis.h"
#include "ops/cli/output/table_print.h"
#include "ops/cli/setup/grow_plan.h"
#include "ops/cli/setup/host_names.h"
#include "ops/cli/setup/node_program.h"
#include "ops/cli/setup/run_program.h"
#include "ops/cli/setup/test_mail.h"
#include "proto/history.grpc.pb.h"
#include "proto/hosted.grpc.pb.h"
#include "proto/routes.grpc.pb.h"

namespace holdfast::cli {
namespace {

using Clock = std::chrono::steady_clock;

constexpr useconds_t kPollMicroseconds = 100'000;
constexpr std::chrono::seconds kStartTime(60);
constexpr std::chrono::seconds kAdminSocketTime(10);
constexpr std::chrono::seconds kMailTime(60);
constexpr int kReplySeconds = 30;
constexpr size_t kQueueIdDigits = 16;
constexpr std::string_view kQueuedAs = "queued as ";

// Another mail server on the port would keep the node from starting. Detecting it requires the
// right to bind the port.
bool IsTaken(const NodeFacts& facts) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(std::strtoul(facts.port.c_str(), nullptr, 10)));
  if (inet_pton(AF_INET, facts.address.c_str(), &address.sin_addr) != 1) return false;
  const int probe = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const int yes = 1;
  setsockopt(probe, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
  const bool taken =
      bind(probe, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0 &&
      errno == EADDRINUSE;
  close(probe);
  return taken;
}

// A bundle names the public certificate's files, but does not contain them.
bool HasTlsFiles(Steps& steps, const std::string& config, const NodeFacts& facts) {
  std::set<std::string> missing = facts.tls_files;
  std::erase_if(missing, [](const std::string& file) { return FileExists(file); });
  if (missing.empty()) return true;
  steps.Say("Certificate",
            format("missing. For one in /etc/holdfast/tls, run: certbot certonly --standalone -d "
                   "{} --deploy-hook /usr/lib/holdfast/certbot-hook",
                   facts.hostname),
            /*ok=*/false);
  steps.session().Fail(
      format("the node was not started, because it needs {} for TLS. Install the files or set "
             "other paths in {}, then run this command again",
             fmt::join(missing, " and "), config));
  return false;
}

bool AwaitReady(Steps& steps, const std::string& config, uint64_t node_id) {
  Session& session = steps.session();
  const Clock::time_point until = Clock::now() + kStartTime;
  std::string reason = "it does not answer";
  while (Clock::now() < until && !session.TimeIsUp()) {
    admin::StatusResponse status;
    if (session.Ask(&admin::Admin::Stub::Status, admin::StatusRequest(), &status).ok()) {
      if (status.node_id() != node_id) {
        session.Fail(
            format("node {} runs on this machine, but {} is the node file of node {}. If the "
                   "running node is not needed and `holdfast queue summary` is empty, stop it and "
                   "move its data directory away",
                   status.node_id(), config, node_id));
        return false;
      }
      if (status.ready() || status.store_only()) {
        steps.Say("Node", format("node {} is running and {}", status.node_id(),
                                 status.ready() ? "accepts mail" : "is store-only"));
        return true;
      }
      reason = status.not_ready_reason();
    } else {
      session.Disconnect();
    }
    usleep(kPollMicroseconds);
  }
  session.Fail(format("the node does not accept mail yet: {}", reason));
  return false;
}

// The first event of the message after its acceptance; its type is empty while there is none.
grpc::Status FirstEvent(Session& session, const std::string& id, admin::MailEvent* first) {
  admin::TraceRequest request;
  request.set_queue_id(id);
  admin::TraceResponse response;
  const grpc::Status asked = session.Ask(&admin::History::Stub::Trace, request, &response);
  for (const admin::TracedMessage& message : response.messages()) {
    const auto event =
        std::find_if(message.events().begin(), message.events().end(),
                     [](const admin::MailEvent& one) { return one.type() != "accepted"; });
    if (event != message.events().end()) *first = *event;
  }
  return asked;
}

void Follow(Steps& steps, const std::string& id) {
  Session& session = steps.session();
  const Clock::time_point begin = Clock::now();
  while (true) {
    const std::chrono::duration<double> took = Clock::now() - begin;
    admin::MailEvent event;
    const grpc::Status asked = FirstEvent(session, id, &event);
    if (!asked.ok() && asked.error_code() != grpc::StatusCode::UNAVAILABLE) {
      return steps.Say("Test mail", format("queued as {}, but the outcome is unknown: {}", id,
                                           asked.error_message()));
    }
    // A text without a code was generated locally and already names the host.
    const std::string answer =
        event.code() == 0 ? event.text()
                          : format("{}: {} {}", event.remote(), event.code(), event.text());
    if (event.type() == "delivered") {
      return steps.Say("Test mail", format("delivered in {:.1f} s to {}", took.count(), answer));
    }
    if (event.type() == "deferred") {
      return session.Fail(format("the test mail was deferred and will be retried: {}", answer));
    }
    if (!event.type().empty()) {
      return session.Fail(format("the test mail was not delivered: {}", answer));
    }
    if (took > kMailTime || session.TimeIsUp()) {
      return session.Fail(format("the test mail is still queued: see `holdfast trace {}`", id));
    }
    usleep(kPollMicroseconds);
  }
}

bool PreviewPolicy(Steps& steps, const std::string& text, std::string_view name) {
  admin::PolicyDiffRequest request;
  request.set_policy_text(text);
  admin::PolicyDiffResponse response;
  if (!steps.session().Call(&admin::Admin::Stub::PolicyDiff, request, &response)) return false;
  for (const auto line : absl::StrSplit(response.diff(), '\n', absl::SkipEmpty()))
    steps.Say("Policy", std::string(line));
  for (const admin::PolicyProblem& problem : response.problems())
    steps.session().Fail(format("{}:{}: {}", name, problem.line(), problem.text()));
  return response.problems().empty();
}

}  // namespace

void Steps::Say(std::string_view step, std::string_view what, bool ok) {
  admin::SetupStep& one = *report_.add_steps();
  one.set_step(std::string(step));
  one.set_ok(ok);
  one.set_what(std::string(what));
  if (session_.json()) return;
  session_.out() << format("{:<20} {}\n", step == kOutboundStep ? "Outbound SMTP" : step,
                           Shown(what))
                 << std::flush;
}

bool Steps::BeginChange(std::string_view step, std::string_view action) {
  MarkChanged();
  if (dry_run_) Say(step, format("would {}", action));
  return !dry_run_;
}

void Steps::End() {
  if (session_.json()) session_.PrintJson(report_);
}

void CheckName(Steps& steps, const std::string& hostname) {
  constexpr std::string_view kStep = "Name of this host";
  const std::vector<std::string> addresses = AddressesOf(hostname);
  if (addresses.empty()) {
    return steps.Say(
        kStep, format("{} is not in DNS: many servers refuse mail from such a host", hostname),
        /*ok=*/false);
  }
  for (const std::string& address : addresses) {
    const std::vector<std::string> names = NamesOf(address);
    if (std::find(names.begin(), names.end(), hostname) != names.end()) continue;
    return steps.Say(
        kStep,
        format("{} resolves to {}, which {}: many servers refuse mail from such a host. Ask your "
               "provider for a matching PTR record",
               hostname, address,
               names.empty() ? "has no PTR record" : format("resolves back to {}", names.front())),
        /*ok=*/false);
  }
  steps.Say(kStep,
            format("{} resolves to {}, and reverse DNS matches", hostname, addresses.front()));
}

bool HasIpv6() {
  const int probe = socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe >= 0) close(probe);
  return probe >= 0;
}

std::string WithLocalSettings(const std::string& node_file, const std::string& config) {
  if (node_file.empty()) return "";
  return node::WithMemberSettings(ReadWrittenText(node_file).text,
                                  node::SavedSettingsOf(node_file, config));
}

absl::Status ProvideServicesCopy(const std::string& node_file, const std::string& config) {
  return node::CreateServicesCopy(config,
                                  ParseMemberFile(node_file).value_or(config::NodeConfig()).user());
}

bool FindRunningNode(Session& session, const std::string& node_file) {
  const absl::StatusOr<NodeFacts> facts = FactsOf(node_file);
  if (node_file.empty() || !facts.ok()) return false;
  if (facts->socket.starts_with('/')) session.options().socket = facts->socket;
  // A node binds its ports before it opens its admin socket.
  const Clock::time_point until = Clock::now() + kAdminSocketTime;
  while (!session.NodeAnswers() && IsTaken(*facts) && Clock::now() < until) {
    usleep(kPollMicroseconds);
  }
  return session.NodeAnswers();
}

bool CanStartNode(const std::string& config) {
  return FileExists("/run/systemd/system") && config == kServiceConfig;
}

bool StartNode(Steps& steps, const std::string& config, const NodeFacts& facts) {
  Session& session = steps.session();
  if (session.NodeAnswers()) return AwaitReady(steps, config, facts.node_id);
  const std::string text = WithLocalSettings(node::ReadConfigFile(config).text, config);
  if (!HasTlsFiles(steps, config, facts)) return false;
  if (!steps.dry_run() && !IsNodeFileRight(config)) {
    session.Fail("the node file has the error shown above");
    return false;
  }
  if (IsTaken(facts)) {
    if (FindRunningNode(session, text)) return AwaitReady(steps, config, facts.node_id);
    session.Fail(
        format("another program listens on {}:{}. Remove that mail server, or choose another "
               "address with --listen",
               facts.address, facts.port));
    return false;
  }
  if (!CanStartNode(config)) {
    if (steps.dry_run()) return false;
    steps.Say("Node",
              format("not started; its ports are stored for its next start. Start it with: {} "
                     "--config {}",
                     NodeProgram(), config),
              /*ok=*/false);
    return false;
  }
  if (!steps.BeginChange("Node", "start")) return false;
  if (const absl::Status started = RunProgram({"systemctl", "enable", "--now", "holdfastd"});
      !started.ok()) {
    const absl::Status bound =
        node::CheckListenAddresses(node::ReadNodeConfig(text).settings, /*running=*/nullptr);
    session.Fail(
        format("{}; see `journalctl -u holdfastd`", Message(bound.ok() ? started : bound)));
    return false;
  }
  return AwaitReady(steps, config, facts.node_id);
}

bool ApplySetupPolicy(Steps& steps, const admin::PolicyShowResponse& current,
                      const std::string& text, std::string_view name) {
  if (!steps.BeginChange("Policy", "change")) return PreviewPolicy(steps, text, name);
  admin::PolicyApplyRequest request;
  request.set_policy_text(text);
  request.set_expected_version(current.version().version());
  request.set_comment("holdfast setup");
  admin::PolicyApplyResponse response;
  if (!steps.session().Call(&admin::Admin::Stub::PolicyApply, request, &response)) return false;
  for (const admin::PolicyProblem& problem : response.problems()) {
    steps.session().Fail(format("Not in effect: {}:{}: {}", name, problem.line(), problem.text()));
  }
  if (response.problems_size() > 0) return false;
  steps.Say("Policy", format("version {} applied", response.version()));
  for (const admin::PolicyProblem& warning : response.warnings()) {
    steps.Say("Policy", warning.text(), /*ok=*/false);
  }
  return true;
}

bool AddBackupDomains(Steps& steps, const SetupAnswers& answers, const SetupAnswers& given) {
  using Hosted = admin::Hosted::Stub;
  Session& session = steps.session();
  admin::PolicyShowResponse policy;
  if (!session.Call(&admin::Admin::Stub::PolicyShow, admin::PolicyShowRequest(), &policy)) {
    return false;
  }
  std::vector<std::string> domains = answers.domains;
  std::erase_if(domains, [&policy](const std::string& domain) {
    return HasRelayDomain(policy.policy_text(), domain);
  });
  if (domains.empty()) return true;
  admin::HostedListRequest first;
  first.set_domains_max(1);
  admin::HostedListResponse list;
  if (!session.Call(&Hosted::HostedList, first, &list)) return false;
  const bool may_add = list.total() == 0 || !given.domains.empty();
  for (const std::string& domain : domains) {
    admin::HostedShowRequest show;
    show.set_domain(domain);
    admin::HostedShowResponse shown;
    admin::HostedAddRequest request;
    request.set_reason("holdfast setup");
    request.set_replace(session.Ask(&Hosted::HostedShow, show, &shown).ok());
    if (request.replace() ? given.next_hop.empty() : !may_add) continue;
    admin::HostedDomain& settings = *request.mutable_domain() = shown.state().settings();
    settings.set_primary(PrimaryOf(answers, domain));
    if (!request.replace()) {
      settings.set_domain(domain);
      settings.set_profile(std::string(kSetupProfile));
      settings.set_contact(ContactOf(answers));
    }
    if (settings.primary() != shown.state().settings().primary())
      steps.BeginChange("Domain", format("send mail for {} to {}", domain, settings.primary()));
    if (steps.dry_run()) continue;
    admin::HostedChangeResponse response;
    if (!session.Call(&Hosted::HostedAdd, request, &response)) return false;
    const std::string target = IsForwarderOnly(answers)   ? "the targets of its aliases"
                               : answers.next_hop.empty() ? "its MX hosts"
                                                          : settings.primary();
    steps.Say("Domain", format("{} is hosted; mail goes to {}", domain, target));
  }
  return true;
}

void CheckBackupDomains(Steps& steps, const std::vector<std::string>& domains) {
  for (const admin::DomainReport& report : CheckReadiness(steps.session(), domains)) {
    for (const admin::DomainFinding& one : report.findings()) {
      steps.Say("Readiness",
                format("{} {} {}: {}", VerdictMark(one.verdict()), report.domain(), one.subject(),
                       one.text()),
                one.verdict() == "ok");
      for (const admin::DomainRecord& record : one.publish())
        steps.Say(record.replaces() ? "Publish instead" : "Publish", ZoneLine(record),
                  /*ok=*/false);
    }
    if (report.verdict() != "ok")
      steps.Say("Next", format("`holdfast domain check {}` checks it again", report.domain()));
  }
}

void TestOutbound(Steps& steps, const std::string& domain) {
  admin::RouteTestRequest request;
  request.set_destination(domain);
  admin::RouteTestResponse response;
  if (!steps.session().Call(&admin::Routes::Stub::RouteTest, request, &response)) return;
  std::string last = response.route();
  bool is_blocked = false;
  for (const admin::RouteStep& step : response.steps()) {
    // Successful steps after the connection are about TLS and are not reported.
    if (!step.ok() || step.is_connection()) last = step.what();
    if (!step.ok()) is_blocked = step.is_connection();
  }
  if (response.ok()) return steps.Say(kOutboundStep, format("open: {}", last));
  if (!is_blocked) return steps.Say(kOutboundStep, last, /*ok=*/false);
  steps.Say(
      kOutboundStep,
      format("BLOCKED: {}. Ask your provider to open the port, or use a relay with --next-hop",
             last),
      /*ok=*/false);
}

void SendTestMail(Steps& steps, const NodeFacts& facts, const std::string& postmaster) {
  Session& session = steps.session();
  const std::string own = format("postmaster@{}", facts.hostname);
  const absl::StatusOr<std::string> reply = SubmitTestMail(
      facts.address, facts.port,
      {own, own,
       format("From: {}\n"
              "To: {}\n"
              "Subject: Holdfast works on {}\n"
              "\n"
              "This is the test mail of `holdfast setup`. You receive the postmaster mail of {}.\n",
              own, postmaster, facts.hostname, facts.hostname)},
      kReplySeconds);
  if (!reply.ok()) {
    return session.Fail(format("cannot submit the test mail: {}", Message(reply.status())));
  }
  const size_t at = reply->find(kQueuedAs);
  if (at == std::string::npos)
    return session.Fail(format("unexpected reply to the test mail: `{}`", *reply));
  Follow(steps, reply->substr(at + kQueuedAs.size(), kQueueIdDigits));
}

}  // namespace holdfast::cli
