#include "node/admin/services/explain_service.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/awaited.h"
#include "base/text.h"
#include "node/admin/core/admin_methods.h"
#include "node/admin/core/admin_requests.h"
#include "node/admin/core/queue_position.h"
#include "node/admin/explain/route_question.h"
#include "node/admin/explain/rule_explainer.h"
#include "node/backup_mx/hosted/directory_lists.h"
#include "node/common/error_detail.h"
#include "node/config/milter_settings.h"
#include "node/inbound/streams/streams.h"
#include "node/outbound/delivery/mail_trust.h"
#include "node/outbound/outcomes/outcome_rules.h"
#include "node/outbound/suppression/suppression_scope.h"
#include "node/replication/control/hosted_domains.h"
#include "node/replication/env/node_health.h"
#include "node/replication/peers/member_ports.h"
#include "node/replication/tables/table_store.h"
#include "node/security/auth/slow_logins.h"
#include "node/security/auth/users.h"
#include "proto/explain.grpc.pb.h"
#include "queue/state/subqueue_rows.h"
#include "smtp/dkim/dkim_header.h"
#include "smtp/protocol/written_address.h"

namespace holdfast::node {
namespace {

// The timeout of a request between nodes.
constexpr absl::Duration kPeerAnswerMax = absl::Seconds(5);
constexpr uint32_t kMessagesLookedAt = 200;

std::string TimeText(const google::protobuf::Timestamp& time) {
  return absl::FormatTime("%Y-%m-%dT%H:%M:%SZ", absl::FromUnixSeconds(time.seconds()),
                          absl::UTCTimeZone());
}

std::string DomainOf(const std::string& sender) {
  const std::string domain = sender.substr(std::min(sender.rfind('@') + 1, sender.size()));
  const auto key = ReadDestination(domain);
  return domain.empty() || !key.ok() ? "" : *key;
}

std::optional<admin::Delay> MailingDelay(const queue::MessageView& view, absl::Time now) {
  if (view.mailing_pauses.empty() || view.mailing_pauses.back().until <= now) return std::nullopt;
  const std::string& mailing = view.row.envelope().mailing();
  admin::Delay delay;
  delay.set_kind(admin::Delay::MAILING_PAUSE);
  delay.set_subject("mailing " + mailing);
  *delay.mutable_remedy() = RemedyMessage({"mailing resume", {mailing}});
  return delay;
}

// A delay of the message itself, regardless of its destination; empty if there is none.
std::string OwnWait(const admin::QueueEntry& entry, const queue::MessageView& view, absl::Time now,
                    std::string* advice) {
  switch (entry.state()) {
    case admin::HELD:
      *advice = format("run `holdfast queue release {}` to deliver it", entry.queue_id());
      return format("held: {}", entry.held_reason());
    case admin::IN_DOUBT:
      *advice = "no action needed; the policy's in_doubt setting resolves it";
      return format("in doubt: {}", entry.state_reason());
    default:
      break;
  }
  if (!MailingDelay(view, now)) return "";
  const std::string& mailing = view.row.envelope().mailing();
  *advice = format("run `holdfast mailing resume {}` to deliver it", mailing);
  return format("the mailing {} is paused", mailing);
}

// Changes the question to the addresses that the mail would have. False: a rule rejects it.
absl::StatusOr<bool> FollowRules(const NodeEnv& env, const admin::ExplainRequest& request,
                                 ExplainQuestion* question, admin::ExplainResponse* response) {
  const std::shared_ptr<const PolicySnapshot> policy = env.policy.Current();
  const std::string user = smtp::ToLowerAscii(request.user());
  const RuleClient client{smtp::IpAddress::Parse(request.client()), user};
  if (!client.address && !request.client().empty())
    return absl::InvalidArgumentError("invalid client: expected an IP address, such as 192.0.2.7");
  smtp::Path asked = MailboxPath(question->recipient);
  if (asked.is_null()) asked = {"any", question->destination, question->destination};
  const RuleExplanation rules = ExplainRules(policy->settings(), client, question->sender, asked);
  for (const std::string& line : rules.lines) AddLine("rule", line, "", response);
  const smtp::Path to = env.health.local_accounts().Resolve(*policy, rules.recipient);
  if (to != rules.recipient && !rules.is_rejected)
    AddLine("rule", "root_to_postmaster redirects it to " + to.mailbox(), "", response);
  if (to != asked) question->recipient = to.mailbox();
  question->destination = policy->DestinationOf(to.mailbox(), to.domain_key);
  question->sender = rules.sender;
  response->set_node_id(env.self.value());
  return !rules.is_rejected;
}

void AddDirectoryLines(const ExplainServiceParts& parts, const std::string& domain,
                       admin::ExplainResponse* response) {
  const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
  for (const bool aliases : {false, true}) {
    const DirectorySettings* const owner = DirectoryOfList(policy->settings(), aliases, domain);
    if (owner == nullptr) continue;
    AddLine("directory",
            format("the {} of {} are a copy of {}", aliases ? "aliases" : "recipients", domain,
                   owner->name),
            "", response);
  }
  const std::optional<std::string> stale =
      FindStaleDirectory(policy->settings(), domain, parts.tables.reader(), parts.clock.Now());
  if (!stale) return;
  AddLine("directory",
          format("the copy of directory {} is stale, so it may lack addresses", *stale),
          format("run `holdfast directory sync {}`", *stale), response);
}

// The servers are not asked, because they would count the request or begin to greylist.
void AddPolicyServerLines(const PolicySnapshot& policy, const admin::ExplainRequest& request,
                          admin::ExplainResponse* response) {
  if (policy.settings().policy_servers == nullptr) return;
  const bool is_known = !request.user().empty() || !request.client().empty();
  const bool trusted = !request.user().empty() || policy.IsTrusted(request.client());
  for (const PolicyServerEntry& server : policy.settings().policy_servers->servers) {
    if (is_known && !server.AppliesTo(trusted)) continue;
    std::string_view whose;
    if (!server.AppliesTo(true)) whose = " of untrusted clients";
    if (!server.AppliesTo(false)) whose = " of trusted clients";
    AddLine("filter",
            format("policy server {} at {} may refuse or defer the mail{}", server.name,
                   server.address(), whose),
            "", response);
  }
}

// Says whether the suppression table stops a plain message of the user or trusted client.
void AddSuppressionLine(const ExplainServiceParts& parts, const admin::ExplainRequest& request,
                        const ExplainQuestion& question, admin::ExplainResponse* response) {
  const std::shared_ptr<const PolicySnapshot> policy = parts.policy.Current();
  CheckedMail mail{UserName(request.user())};
  const bool is_incoming =
      mail.owner.empty() && !request.client().empty() && !policy->IsTrusted(request.client());
  if (question.recipient.empty() || question.sender == "" || is_incoming) return;
  const auto* stream = ChooseStream(policy->settings(), {.user = mail.owner}).value_or(nullptr);
  if (stream != nullptr) {
    mail.stream = stream->name;
    mail.bulk = stream->bulk;
  }
  const std::shared_ptr<const RecordSnapshot> records = parts.records.Current();
  const auto row = FindSuppression(parts.tables.reader(), question.recipient, mail,
                                   {*policy, *records}, parts.clock.Now());
  if (!row.ok() || !*row) return;
  AddLine("suppressed", format("the recipient is suppressed: {}", ToString((*row)->reason)),
          format("`holdfast suppression show {}` shows the row", question.recipient), response);
}

// Says where the password and the senders of an imported or directory user come from.
void AddUserLine(const NodeEnv& env, const std::string& name, admin::ExplainResponse* response) {
  const std::optional<record::User> user = FindUser(*env.records.Current(), name);
  if (!user || !NeedsCleartext(*user)) return;
  std::string text = format("logs in with PLAIN or LOGIN until its imported {} hash is converted",
                            user->imported_scheme());
  if (!user->directory().empty()) {
    const absl::Status found = LoginDirectoryOf(*user, env.policy.Current()->settings()).status();
    text = found.ok() ? format("logs in with PLAIN or LOGIN, by a bind to the directory {} as {}",
                               user->directory(), user->directory_dn())
                      : format("cannot log in: {}", Message(found));
  }
  if (user->stopped()) text = format("cannot log in: {}", user->stopped_reason());
  AddLine("user", format("{} {}", name, text), "", response);
}

// Changes the question to the first outside target of an alias, if it has one.
// False: the address does not exist.
bool FollowForwarding(const NodeEnv& env, const admin::ExplainRequest& request,
                      ExplainQuestion* question, admin::ExplainResponse* response) {
  const std::shared_ptr<const PolicySnapshot> policy = env.policy.Current();
  const std::vector<smtp::Path> targets =
      env.health.local_accounts().TargetsOf(*policy, MailboxPath(question->recipient));
  if (targets.empty()) {
    const HostedDomain* const domain = policy->hosted_domains()->Find(question->destination);
    if (domain == nullptr || domain->has_primary()) return true;
    AddLine("alias", format("{} has no primary, so it accepts only its aliases", domain->name),
            "`holdfast recipients check` tests an address", response);
    return false;
  }
  auto target = std::ranges::find_if(targets, [&policy](const smtp::Path& one) {
    return policy->Accepting(one.domain_key) == nullptr;
  });
  const bool is_outside = target != targets.end();
  if (!is_outside) target = targets.begin();
  const std::string others = targets.size() == 1 ? "" : format(" and {} more", targets.size() - 1);
  AddLine("alias", format("leads to {}{}", target->mailbox(), others),
          others.empty() ? ""
                         : format("`holdfast recipients check {}` lists them", question->recipient),
          response);
  question->recipient = target->mailbox();
  question->destination = policy->DestinationOf(target->mailbox(), target->domain_key);
  const std::optional<ForwardingSettings>& forwarding = policy->settings().forwarding;
  if (!is_outside || !forwarding || !request.user().empty() || policy->IsTrusted(request.client()))
    return true;
  AddLine("forwarded",
          format("mail from untrusted clients gets an SRS sender at {}", forwarding->domain), "",
          response);
  question->sender = forwarding->postmaster();
  question->vouched = MailTrust::kNobody;
  return true;
}

ExplainQuestion QuestionAbout(const admin::RecipientStatus& recipient,
                              const command::Envelope& envelope, admin::ExplainResponse* response) {
  ExplainQuestion question;
  question.destination = recipient.destination();
  question.recipient = recipient.address();
  const bool is_forwarded = !recipient.forwarded_for().empty();
  question.sender = is_forwarded ? envelope.srs_sender() : envelope.sender();
  if (is_forwarded)
    AddLine("forwarded",
            format("for {}, with the route and limits of the sender {}", recipient.forwarded_for(),
                   *question.sender),
            "", response);
  question.user = envelope.auth_user();
  question.subqueue = queue::SubqueueOf(envelope);
  return question;
}

// Narrows the filter to the sender's domain, or else to the user, and returns its name. Empty if
// the question has neither, or is about forwarded mail, which is queued under its original sender.
std::string SelectOwnMail(const ExplainQuestion& question, admin::QueueFilter* filter) {
  if (question.vouched == MailTrust::kNobody) return "";
  if (question.sender) {
    const size_t at = question.sender->rfind('@');
    filter->set_sender(at == std::string::npos ? "<>" : question.sender->substr(at));
    return filter->sender();
  }
  filter->set_user(UserName(question.user));
  return filter->user().empty() ? "" : "user " + filter->user();
}

// An entry has the reply of its first pending destination only.
bool HasAnswerFrom(const admin::QueueEntry& entry, const std::string& destination) {
  return !entry.last_status().empty() &&
         DomainOfDestination(entry.destination()) == DomainOfDestination(destination);
}

// The list must not be empty.
const admin::QueueEntry& LatestAnswered(const admin::QueueListResponse& list,
                                        const std::string& destination) {
  const auto rank = [&destination](const admin::QueueEntry& one) {
    return std::pair(HasAnswerFrom(one, destination), one.accepted().seconds());
  };
  return *std::max_element(list.messages().begin(), list.messages().end(),
                           [&rank](const auto& a, const auto& b) { return rank(a) < rank(b); });
}

std::string RetryAdvice(const std::string& queue_id, const admin::RecipientStatus& recipient,
                        const WaitText& wait) {
  const admin::Delay& delay = wait.delay;
  const bool is_paused = delay.kind() == admin::Delay::PAUSE;
  // A retry overrides neither an operator's pause nor a limit of the policy.
  if ((is_paused && !delay.automatic()) || !delay.setting().empty()) return "";
  if (!is_paused && (wait.advice == kAdaptiveLimitAdvice ||
                     ParseOutcomeRule(recipient.outcome_rule()) == OutcomeRule::kThrottled)) {
    return format(
        "no action needed; `holdfast queue retry {}` would reset the receiver's adaptive limit",
        queue_id);
  }
  return format("run `holdfast queue retry {}` to retry it now", queue_id);
}

class ExplainService final : public AdminMethods<admin::Explain> {
 public:
  explicit ExplainService(const ExplainServiceParts& parts) : parts_(parts) {}

  HOLDFAST_ADMIN_METHOD(ExplainRecipient, Recipient);
  HOLDFAST_ADMIN_METHOD(QueueWhy, Why);
  HOLDFAST_ADMIN_METHOD(ExplainReply, DescribeReply);

  using Reply = std::function<void(absl::StatusOr<peer_call::Answer>)>;
  // Serves a forwarded request about a message whose group this node leads.
  void OnPeer(peer_call::Request request, Reply reply) const;

 private:
  absl::Status DescribeReply(const AdminCall&, const admin::ExplainReplyRequest& request,
                             admin::ExplainReplyResponse* response) {
    return parts_.explainer.ExplainReply(request, response);
  }

  absl::Status WhyHere(const AdminCall& call, const admin::WhyRequest& request,
                       admin::WhyResponse* response) const;
  absl::Status Recipient(const AdminCall& call, const admin::ExplainRequest& request,
                         admin::ExplainResponse* response) const;
  absl::Status Why(const AdminCall& call, admin::WhyRequest request,
                   admin::WhyResponse* response) const;
  absl::Status AskLeader(NodeId leader, const AdminCall& call, const admin::WhyRequest& request,
                         admin::WhyResponse* response) const;
  // Adds the queued mail and the last reply for the same recipient or destination.
  absl::Status AddQueueLines(const AdminCall& call, const ExplainQuestion& question,
                             admin::ExplainResponse* response) const;

  const ExplainServiceParts parts_;
};

absl::Status ExplainService::AddQueueLines(const AdminCall& call, const ExplainQuestion& question,
                                           admin::ExplainResponse* response) const {
  for (const bool by_recipient : {true, false}) {
    if (by_recipient && question.recipient.empty()) continue;
    admin::QueueListRequest list;
    list.set_page_size(kMessagesLookedAt);
    if (by_recipient) {
      list.mutable_filter()->set_recipient(question.recipient);
    } else {
      list.mutable_filter()->set_destination(question.destination);
    }
    admin::QueueListResponse waiting;
    HOLDFAST_RETURN_IF_ERROR(parts_.queue.ListUnchecked(call, list, &waiting));
    if (waiting.messages().empty()) continue;
    std::string text = format("{}{} for {} in the queue", waiting.messages_size(),
                              waiting.next_page_token().empty() ? "" : " or more",
                              by_recipient ? question.recipient : question.destination);
    // A reply to another sender's mail may be about that sender.
    admin::QueueListResponse own;
    const std::string whose = SelectOwnMail(question, list.mutable_filter());
    if (!whose.empty()) HOLDFAST_RETURN_IF_ERROR(parts_.queue.ListUnchecked(call, list, &own));
    const bool is_of_others = !whose.empty() && own.messages().empty();
    const admin::QueueEntry& latest =
        LatestAnswered(own.messages().empty() ? waiting : own, question.destination);
    const bool has_answer = !is_of_others && HasAnswerFrom(latest, question.destination);
    if (is_of_others && own.next_page_token().empty()) text += format(", none from {}", whose);
    if (has_answer) {
      text += format("; the last answer is for mail from {}",
                     latest.sender().empty() ? "<>" : latest.sender());
    }
    AddLine("queue", text, format("`holdfast queue why {}`", latest.queue_id()), response);
    if (has_answer) parts_.explainer.AddLastAnswer(latest.last_status(), "", response);
    break;
  }
  return absl::OkStatus();
}

absl::Status ExplainService::Recipient(const AdminCall& call, const admin::ExplainRequest& request,
                                       admin::ExplainResponse* response) const {
  constexpr size_t kAddressBytesMax = 4096;
  if (request.recipient().size() > kAddressBytesMax || request.sender().size() > kAddressBytesMax) {
    return absl::InvalidArgumentError("the address is longer than 4096 bytes");
  }
  ExplainQuestion question;
  HOLDFAST_ASSIGN_OR_RETURN(question.destination, ReadDestination(request.recipient()));
  HOLDFAST_ASSIGN_OR_RETURN(question.sender, ReadSender(request.sender()));
  if (request.recipient().contains('@')) {
    const auto read = smtp::ReadAddress(request.recipient());
    question.recipient = read.ok() ? read->path.mailbox() : request.recipient();
  }
  AddUserLine(parts_, UserName(request.user()), response);
  HOLDFAST_ASSIGN_OR_RETURN(const bool is_accepted,
                            FollowRules(parts_, request, &question, response));
  if (is_accepted) AddDirectoryLines(parts_, question.destination, response);
  if (is_accepted) AddPolicyServerLines(*parts_.policy.Current(), request, response);
  if (!is_accepted || !FollowForwarding(parts_, request, &question, response))
    return absl::OkStatus();
  if (const auto client = ParseIpAddress(request.client()); client && !IsLoopback(*client)) {
    const std::string text = LoopbackOnlyText(parts_.settings, request.client());
    if (!text.empty()) AddLine("ports", text, "", response);
  }
  if (question.sender) question.from_domain = DomainOf(*question.sender);
  question.user = request.user();
  question.connect = request.connect();
  question.on_any_node = true;
  WaitText wait;
  HOLDFAST_RETURN_IF_ERROR(parts_.explainer.Explain(question, call.deadline, response, &wait));
  AddSuppressionLine(parts_, request, question, response);
  HOLDFAST_RETURN_IF_ERROR(AddQueueLines(call, question, response));
  const bool suppressed =
      std::any_of(response->lines().begin(), response->lines().end(),
                  [](const auto& line) { return line.topic() == "suppressed"; });
  const absl::Status accepts = parts_.health.MayAccept();
  const bool is_fenced =
      !accepts.ok() && !parts_.health.MayDeliver() && !parts_.health.store_only();
  if (is_fenced)
    AddLine("node", format("this node starts no attempt: {}", Message(accepts)), "", response);
  response->set_free(wait.text.empty() && !suppressed && !is_fenced);
  if (response->free()) AddLine("now", "mail would be attempted at once", "", response);
  return absl::OkStatus();
}

void AddOutcomeRule(const admin::RecipientStatus& recipient, admin::ExplainResponse* response) {
  const std::optional<OutcomeRule> rule = ParseOutcomeRule(recipient.outcome_rule());
  if (!rule) return;
  std::string text = DescribeRule(*rule);
  if (recipient.has_final_after()) text += format(" (until {})", TimeText(recipient.final_after()));
  AddLine("outcome rule", text, "", response);
}

absl::Status ExplainService::WhyHere(const AdminCall& call, const admin::WhyRequest& request,
                                     admin::WhyResponse* response) const {
  std::vector<LateGroup> late;
  HOLDFAST_ASSIGN_OR_RETURN(const FoundMessage found,
                            parts_.queue.FindFresh(call, request.queue_id(), &late));
  TellLate(late, response->mutable_late_groups());
  response->set_queue_id(request.queue_id());
  admin::QueueShowRequest show;
  show.set_queue_id(request.queue_id());
  admin::QueueShowResponse shown;
  HOLDFAST_RETURN_IF_ERROR(parts_.queue.Show(call, show, &shown));
  const command::Envelope& envelope = found.view.row.envelope();
  std::string header;
  const absl::Status read = parts_.mail.ReadHeader(found, call.deadline, &header);
  smtp::DkimHeader fields;
  (void)fields.Feed(header);
  std::string advice;
  const std::string own = OwnWait(shown.message(), found.view, parts_.clock.Now(), &advice);
  std::set<std::string> told;
  for (const admin::RecipientStatus& recipient : shown.recipients()) {
    const bool open = recipient.outcome() == "open" || recipient.outcome() == "in doubt";
    if (!open || !told.insert(recipient.destination()).second) continue;
    admin::ExplainResponse& one = *response->add_destinations();
    ExplainQuestion question = QuestionAbout(recipient, envelope, &one);
    question.from_domain = smtp::FromDomain(fields.fields());
    question.vouched = MailTrustOf(envelope);
    WaitText wait;
    HOLDFAST_RETURN_IF_ERROR(parts_.explainer.Explain(question, call.deadline, &one, &wait));
    if (auto paused = MailingDelay(found.view, parts_.clock.Now())) *one.mutable_delay() = *paused;
    if (!read.ok()) AddLine("content", std::string(Message(read)), "", &one);
    parts_.explainer.AddLastAnswer(recipient.last_status(), recipient.remote(), &one);
    AddOutcomeRule(recipient, &one);
    if (!own.empty()) {
      AddLine("now", own, advice, &one);
    } else if (recipient.held()) {
      AddLine("now", "held: " + shown.message().held_reason(),
              format("run `holdfast queue release {}` to deliver it", request.queue_id()), &one);
    } else if (!wait.delay.outage().empty()) {
      AddLine("now", format("attempt {} follows the primary's return", recipient.attempts() + 1),
              "", &one);
    } else if (!shown.message().state_reason().empty() && wait.text.empty() &&
               shown.message().delay().outage().empty()) {
      AddLine("now", shown.message().state_reason(), "", &one);
    } else if (recipient.has_next_attempt()) {
      const absl::Time next = absl::FromUnixSeconds(recipient.next_attempt().seconds());
      const std::string attempt = format("attempt {}", recipient.attempts() + 1);
      AddLine("now",
              next <= parts_.clock.Now()
                  ? format("{} {}", attempt, wait.text.empty() ? "is due" : wait.text)
                  : format("{} at {}", attempt, TimeText(recipient.next_attempt())),
              next <= parts_.clock.Now() ? "" : RetryAdvice(request.queue_id(), recipient, wait),
              &one, next > parts_.clock.Now() ? std::optional(next) : std::nullopt);
    }
  }
  return absl::OkStatus();
}

absl::Status ExplainService::AskLeader(NodeId leader, const AdminCall& call,
                                       const admin::WhyRequest& request,
                                       admin::WhyResponse* response) const {
  peer_call::Request question;
  question.mutable_explain()->set_question(request.SerializeAsString());
  const Awaited<absl::StatusOr<peer_call::Answer>> answered;
  const absl::Duration timeout = std::min(kPeerAnswerMax, (call.deadline - parts_.clock.Now()) / 2);
  parts_.peers.Call(leader, std::move(question), timeout, answered.Callback());
  const absl::StatusOr<peer_call::Answer> answer = answered.Wait();
  HOLDFAST_RETURN_IF_ERROR(answer.status());
  if (response->ParseFromString(answer->explain().answer())) return absl::OkStatus();
  return absl::InternalError("its response cannot be parsed");
}

absl::Status ExplainService::Why(const AdminCall& call, admin::WhyRequest request,
                                 admin::WhyResponse* response) const {
  HOLDFAST_RETURN_IF_ERROR(CheckQueueId(request.mutable_queue_id()));
  std::vector<LateGroup> late;
  HOLDFAST_ASSIGN_OR_RETURN(const FoundMessage found,
                            parts_.queue.FindFresh(call, request.queue_id(), &late));
  const KnownLeader leader = parts_.groups.LeaderOf(found.group);
  if (leader.here || leader.node == NodeId{}) return WhyHere(call, request, response);
  const absl::Status asked = AskLeader(leader.node, call, request, response);
  if (asked.ok()) return asked;
  // Fall back to what this node knows.
  response->Clear();
  HOLDFAST_RETURN_IF_ERROR(WhyHere(call, request, response));
  for (admin::ExplainResponse& one : *response->mutable_destinations()) {
    AddLine("note",
            format("node {} leads its group and may know more, but could not be queried: {}",
                   leader.node.value(), Message(asked)),
            "", &one);
  }
  return absl::OkStatus();
}

void ExplainService::OnPeer(peer_call::Request request, Reply reply) const {
  AdminCall call;
  call.deadline = parts_.clock.Now() + kPeerAnswerMax;
  const bool taken = parts_.context.TryPost([this, call, request = std::move(request), reply] {
    admin::WhyRequest question;
    if (!question.ParseFromString(request.explain().question())) {
      return reply(absl::InvalidArgumentError("malformed explain request"));
    }
    // It may have been queued behind other requests.
    if (parts_.clock.Now() >= call.deadline)
      return reply(absl::UnavailableError("the request timed out in the queue"));
    admin::WhyResponse response;
    const absl::Status status = WhyHere(call, question, &response);
    if (!status.ok()) return reply(status);
    peer_call::Answer answer;
    answer.mutable_explain()->set_answer(response.SerializeAsString());
    reply(std::move(answer));
  });
  if (!taken) reply(absl::UnavailableError("too many concurrent explain requests"));
}

}  // namespace

std::unique_ptr<grpc::Service> MakeExplainService(const ExplainServiceParts& parts,
                                                  PeerGate& gate) {
  auto service = std::make_unique<ExplainService>(parts);
  gate.Serve(peer_call::Request::kExplain,
             [explainer = service.get()](NodeId, peer_call::Request request, auto reply) {
               explainer->OnPeer(std::move(request), std::move(reply));
             });
  return service;
}

}  // namespace holdfast::node
