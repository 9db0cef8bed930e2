#include "node/admin/explain/reply_explainer.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "base/ascii.h"
#include "base/characters.h"
#include "base/text.h"
#include "node/outbound/bounce/bounce_class.h"
#include "node/outbound/delivery/reply_rules.h"
#include "node/outbound/outcomes/first_attempt.h"
#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"
#include "smtp/protocol/address.h"

namespace holdfast::node {
namespace {

constexpr size_t kExplainedReplyBytesMax = 8192;

absl::StatusOr<smtp::Phase> PhaseOfStage(std::string_view stage) {
  if (stage.empty() || stage == "rcpt") return smtp::Phase::kRcpt;
  if (stage == "connect") return smtp::Phase::kGreeting;
  if (stage == "auth") return smtp::Phase::kAuth;
  if (stage == "mail") return smtp::Phase::kMail;
  if (stage == "data") return smtp::Phase::kFinalDot;
  return absl::InvalidArgumentError("the stage must be connect, auth, mail, rcpt or data");
}

// Accepts a reply as it was sent, as the log shows it, or as a DSN's Diagnostic-Code.
absl::StatusOr<smtp::ReceivedReply> ReadPastedReply(std::string_view text) {
  text = Trimmed(text.substr(0, kExplainedReplyBytesMax));
  if (smtp::EqualsIgnoreCase(text.substr(0, 5), "smtp;")) text = Trimmed(text.substr(5));
  smtp::ReceivedReply reply;
  reply.code = smtp::RecordedReply(text).code;
  if (reply.code == 0) {
    return absl::InvalidArgumentError(
        "the reply must begin with a 4xx or 5xx code, as in \"550 5.1.1 User unknown\"");
  }
  while (!text.empty()) {
    const std::string_view line = text.substr(0, text.find('\n'));
    text.remove_prefix(std::min(line.size() + 1, text.size()));
    reply.lines.push_back(smtp::Printable(smtp::RecordedReply(Trimmed(line)).text, line.size()));
  }
  reply.enhanced = smtp::ParseEnhancedCode(reply.lines.front());
  if (reply.enhanced && reply.enhanced->class_digit != reply.code / 100) reply.enhanced.reset();
  return reply;
}

std::string MatchedRuleText(const smtp::ReplyMeaning& meaning, smtp::ReplyRules rules) {
  if (meaning.rule) {
    return format("number {} of the policy's reply_rules: \"{}\"", *meaning.rule + 1,
                  rules[*meaning.rule].match);
  }
  if (meaning.row == nullptr) return "none";
  std::string text = "built in";
  if (!meaning.row->smarthost.empty()) text += format(", host {}", meaning.row->smarthost);
  if (!meaning.row->code.empty()) text += format(", code {}", meaning.row->code);
  if (!meaning.row->status.empty()) text += format(", status X.{}", meaning.row->status);
  if (!meaning.phrase.empty()) text += format(", text \"{}\"", meaning.phrase);
  return text;
}

// A configured host is taken for a smarthost, unless a route names it.
RouteSettings RouteOfReply(const admin::ExplainReplyRequest& request,
                           const PolicySettings& policy) {
  for (const auto& [key, named] : policy.routes) {
    if (request.configured() && named.kind != NextHopKind::kMx &&
        smtp::EqualsIgnoreCase(named.host, request.host()))
      return named;
  }
  RouteSettings route;
  route.pattern = "*";
  route.kind = request.configured() ? NextHopKind::kHost : NextHopKind::kMx;
  route.tls = TlsPolicy::kNone;  // Otherwise no reply would demand TLS.
  return route;
}

}  // namespace

std::string AdviceText(const smtp::ReplyExplanation& known) {
  if (known.verb.empty()) return std::string(known.advice);
  return format("{}; see `holdfast {}{}{}`", known.advice, known.verb,
                known.flag.empty() ? "" : " --", known.flag);
}

absl::Status DescribeReply(const admin::ExplainReplyRequest& request, const NodeEnv& env,
                           admin::ExplainReplyResponse* response) {
  const std::shared_ptr<const PolicySnapshot> policy = env.policy.Current();
  const smtp::ReplyRules rules = policy->settings().reply_rules;
  HOLDFAST_ASSIGN_OR_RETURN(const smtp::Phase phase,
                            PhaseOfStage(smtp::ToLowerAscii(request.stage())));
  HOLDFAST_ASSIGN_OR_RETURN(const smtp::ReceivedReply reply, ReadPastedReply(request.reply()));
  const smtp::Answer answer = smtp::RemoteRefusal(phase, reply);
  const smtp::Refusal refusal = smtp::JudgeRefusal(phase, answer, {});
  smtp::TransactionResult result;
  result.remote.host = request.host();
  result.recipients.push_back({refusal.outcome, phase, answer, refusal.about, refusal.elsewhere});
  const absl::Duration wait = ApplyReplyRules({rules, request.configured()}, &result);

  const smtp::RecipientOutcome& one = result.recipients.front();
  const smtp::ReplyMeaning& meaning = one.answer.meaning;
  response->set_cause(std::string(smtp::ToString(meaning.cause)));
  response->set_scope(std::string(smtp::ToString(meaning.scope)));
  response->set_certain(meaning.certain);
  response->set_rule(MatchedRuleText(meaning, rules));
  if (const smtp::ReplyExplanation* const known = meaning.explanation) {
    response->set_advice(
        format("{}{}{}", known->meaning, known->meaning.empty() ? "" : "; ", AdviceText(*known)));
    response->set_meaning(std::string(known->meaning));
    response->set_suggestion(std::string(known->advice));
    if (!known->verb.empty()) response->mutable_remedy()->set_verb(std::string(known->verb));
    if (!known->flag.empty())
      response->mutable_remedy()->add_options()->set_name(std::string(known->flag));
  }
  const auto [rule, can_bounce] =
      JudgeFirstAttempt(env, RouteOfReply(request, policy->settings()), one);
  response->set_outcome_rule(std::string(RuleName(rule)));
  response->set_action(EffectOfRule(rule));
  if (wait > absl::ZeroDuration() && phase >= smtp::Phase::kMail)
    *response->mutable_action() += format(" ({})", absl::FormatDuration(wait));
  if (can_bounce) {
    response->set_bounce_class(std::string(BounceClass(meaning)));
    response->set_suppresses(meaning.IsCertainly(smtp::ReplyCause::kNoSuchRecipient));
    if (response->suppresses())
      *response->mutable_action() += "; in a stream, its recipient is suppressed";
  }
  return absl::OkStatus();
}

}  // namespace holdfast::node
