// outcomes.txt records what follows from each kind of failure, with the real holders of evidence.
// classes.txt records what each classifier says about it.
// `bazel run //tests/outcomes:outbound_test` rewrites both.
#include <gtest/gtest.h>

#include <cstdlib>
#include <fstream>
#include <sstream>

#include "node/admin/explain/reply_explainer.h"
#include "node/outbound/delivery/failure_classes.h"
#include "smtp/client/answer.h"
#include "smtp/client/refusal.h"
#include "tests/outcomes/judging_node.h"

namespace holdfast::node {
namespace {

using smtp::OutcomeClass;
using smtp::Phase;
using smtp::ReplyCause;

constexpr char kLegend[] =
    R"(# Written by outcome_table_test.cc.
# Node 1 of three attempts a message that always fails in one way: three times in a row, two hours
# later, and after its expiry.
#   B  bounces        D  is deferred, for the given time or until its regular retry
#   X  expires        W  waits for an address
#   >  moves          +  its expiry is postponed
#   F  takes the fallback
#   -  is not attempted while it waits for evidence        b  then bounces without an attempt
# Columns: the first such message; one after 25 others, which may have begun a pause; both again for
# mail in a pool. "=" repeats the previous column. The rules that decided follow, in their order.
# In this first part, a reply rule gives each cause.
)";
constexpr char kSecondLegend[] = R"(#
# Causes from the built-in table, with running timers. Mail goes to five domains at one
# host, except on the route for one domain. The third column is a message after whose first attempt
# other mail is delivered.
)";

// In the order of ReplyCause.
constexpr const char* kBuiltInReplies[] = {"xyzzy",
                                           "User unknown",
                                           "Mailbox disabled",
                                           "Mailbox is full",
                                           "Receiving mail too quickly",
                                           "Message rejected as spam",
                                           "Message too large",
                                           "5.7.1 xyzzy",
                                           "Poor reputation",
                                           "Sender address rejected",
                                           "Rejected by DMARC policy",
                                           "SPF check failed",
                                           "Relay access denied",
                                           "Client host blocked using zen.spamhaus.org",
                                           "5.7.29 Not sent over TLS",
                                           "Must issue a STARTTLS command first",
                                           "Basic authentication is disabled",
                                           "Too many connections",
                                           "Greylisted",
                                           "5.3.2 System not accepting network messages"};
static_assert(std::size(kBuiltInReplies) == static_cast<size_t>(ReplyCause::kServer) + 1);

smtp::RecipientOutcome RefusalFor(ReplyCause cause, int code, Phase phase, bool built_in) {
  std::string text = built_in ? kBuiltInReplies[static_cast<size_t>(cause)] : "xyzzy";
  if (text.starts_with("5.") && code < 500) text[0] = '4';
  smtp::Answer answer{code,
                      smtp::ParseEnhancedCode(text).value_or(smtp::EnhancedCode{code / 100, 0, 0}),
                      {text},
                      true};
  std::vector<smtp::ReplyRule> rules;
  if (!built_in && cause != ReplyCause::kUnknown) rules.push_back({"", "xyzzy", {}, cause});
  answer.meaning = smtp::ClassifyAnswer(phase, answer, {}, rules);
  if (code == 550 && phase == Phase::kRcpt) {
    EXPECT_EQ(ToString(answer.meaning.cause), ToString(cause)) << text;
  }
  const smtp::Refusal refusal = smtp::JudgeRefusal(phase, answer, {});
  return {refusal.outcome, phase, answer, refusal.about, refusal.elsewhere};
}

std::vector<std::pair<std::string, smtp::RecipientOutcome>> Failures(bool built_in) {
  std::vector<std::pair<std::string, smtp::RecipientOutcome>> all;
  const std::pair<int, Phase> stages[] = {{554, Phase::kGreeting},
                                          {550, Phase::kMail},
                                          {550, Phase::kRcpt},
                                          {450, Phase::kRcpt},
                                          {550, Phase::kFinalDot}};
  for (int number = 0; number <= static_cast<int>(ReplyCause::kServer); ++number) {
    const auto cause = static_cast<ReplyCause>(number);
    for (const auto& [code, phase] : stages) {
      all.emplace_back(format("{} {}", code, ToString(cause)),
                       RefusalFor(cause, code, phase, built_in));
    }
  }
  const auto own = [&all](OutcomeClass outcome, Phase phase, smtp::EnhancedCode code) {
    all.push_back(
        {"own " + code.ToString(),
         {outcome, phase, {code.class_digit * 100 + 51, code, {"x"}}, smtp::About::kHost}});
  };
  own(OutcomeClass::kPermanent, Phase::kRoute, {5, 1, 2});
  own(OutcomeClass::kTemporary, Phase::kRoute, {4, 4, 3});
  own(OutcomeClass::kTemporary, Phase::kConnect, {4, 4, 1});
  own(OutcomeClass::kTemporary, Phase::kStartTls, {4, 7, 4});
  own(OutcomeClass::kTemporary, Phase::kStartTls, {4, 7, 5});
  own(OutcomeClass::kPermanent, Phase::kMail, {5, 6, 7});
  own(OutcomeClass::kTemporary, Phase::kContent, {4, 4, 2});
  own(OutcomeClass::kInDoubt, Phase::kFinalDot, {4, 4, 2});
  return all;
}

std::string ColumnsOf(Scenario scenario, const smtp::RecipientOutcome& failure) {
  std::string columns, previous;
  std::vector<std::string_view> rules;
  for (int number = 0; number < (scenario.ticks ? 3 : 4); ++number) {
    scenario.pooled = number >= 2 && !scenario.ticks;
    JudgingNode node(scenario, &rules);
    for (int i = 0; i < 25 * (number % 2); ++i) node.Send(std::to_string(i), failure);
    const std::string column = node.Send("last", failure, number == 2 && scenario.ticks);
    columns += " |" + (std::exchange(previous, column) == column ? " =" : column);
  }
  return format("{} # {}", columns, fmt::join(rules, " "));
}

std::string RowsWithReplyRules() {
  std::string table = kLegend;
  for (const auto& [name, failure] : Failures(/*built_in=*/false)) {
    for (const char* host : {"mx", "route", "primary", "returning"}) {
      table +=
          format("{}, {}, {}{}\n", name, ToString(failure.phase), host, ColumnsOf({host}, failure));
    }
  }
  return table;
}

std::string RowsWithBuiltInCauses() {
  std::string table = kSecondLegend;
  for (const auto& [name, failure] : Failures(/*built_in=*/true)) {
    for (Scenario one : {Scenario{.host = "mx", .alone = true},
                         {"mx"},
                         {.host = "mx", .peers_succeed = true},
                         {"route"},
                         {.host = "smarthost", .alone = true},
                         {"smarthost"},
                         {"fallback"}}) {
      if (one.peers_succeed && !PathFailureOf(failure, 0, /*by_mx=*/true)) continue;
      one.ticks = true;
      table +=
          format("{}, {}, {}{}{}{}\n", name, ToString(failure.phase), one.host,
                 one.alone ? ", one node" : "",
                 one.peers_succeed ? ", other nodes' probes pass" : "", ColumnsOf(one, failure));
    }
  }
  return table;
}

// For the rules whose facts come from connections, tunnels or tables, which JudgingNode lacks.
std::string RowsWithGivenFacts() {
  std::string table = "#\n# A failure with one given fact.\n";
  const auto add = [&table](const char* name, OutcomeClass outcome, const auto& give) {
    AttemptReport report;
    report.outcomes.push_back({outcome, Phase::kRoute, {550, {5, 0, 0}, {"x"}, true}});
    AttemptFacts facts(report);
    give(report, facts);
    const AttemptVerdict verdict = Decide(facts);
    table += format("{} | {} # {}\n", name,
                    verdict.report.HasOutcome(OutcomeClass::kPermanent) ? "B" : "D",
                    RuleName(*verdict.recipients[0].rule));
  };
  using enum OutcomeClass;
  add("a wait", kTemporary,
      [](auto& report, auto&) { report.outcomes[0].answer.meaning.wait = absl::Hours(1); });
  add("a distrusted host", kTemporary, [](auto& report, auto&) { report.distrusts_host = true; });
  add("stalls", kTemporary, [](auto&, auto& facts) { facts.source.is_stalled = true; });
  add("a lost tunnel", kTemporary, [](auto&, auto& facts) { facts.source.tunnel_failed = true; });
  add("a recent delivery", kPermanent, [](auto&, auto& facts) { facts.is_known_domain = true; });
  add("an untried host", kPermanent,
      [](auto&, auto& facts) { facts.recipients[0].is_open_elsewhere = true; });
  add("a lagging node", kPermanent, [](auto&, auto& facts) {
    facts.recipients[0].doubt.kind = PrimaryDoubt::Kind::kStateUnknown;
  });
  const smtp::ReplyExplanation name{"", "", "", smtp::RefusedSetting::kEhloName};
  add("a refused EHLO name", kPermanent,
      [&name](auto& report, auto&) { report.outcomes[0].answer.meaning.explanation = &name; });
  return table;
}

std::string ClassesOf(const smtp::RecipientOutcome& one, bool configured) {
  constexpr const char* kSourceVerdicts[] = {"",        "accepted",  "throttled",   "deferred",
                                             "blocked", "unreached", "not_for_mail"};
  const auto source = static_cast<size_t>(SourceVerdictOf(one));
  const smtp::ReplyMeaning& meaning = one.answer.meaning;
  RouteSettings route;
  route.pattern = "*";
  route.kind = configured ? NextHopKind::kHost : NextHopKind::kMx;
  const std::pair<std::string, bool> classes[] = {
      {"RefusesAddress", RefusesAddress(one)},
      {"DeniesRelaying", DeniesRelaying(one)},
      {"FailureOfHost", IsFailureOfHost(one)},
      {"SpecificToDestination", IsSpecificToDestination(one)},
      {"RefusesAnyMail", RefusesAnyMail(one)},
      {"PathFailure", PathFailureOf(one, 0, !configured).has_value()},
      {"Unrecognized", IsUnrecognized(one)},
      {"AboutSender", IsAboutSender(meaning.cause)},
      {"AboutAddress", IsAboutAddress(one)},
      {"WiderFault", SuggestsWiderFault(one, configured)},
      {"Conclusive", IsConclusive(one)},
      {"ConfigurationFault", configured && IsConfigurationFault(meaning, /*passed_spf=*/true)},
      {format("Source={}", kSourceVerdicts[source]), source != 0},
      {"AboutWhatWeSend", IsAboutWhatWeSend(one)},
      {"HopFailure", IsHopFailure(one, route)},
      {"OrdinaryRefusal", IsOrdinaryRefusal(meaning.cause)},
      {"NeedsGuard", NeedsGuard(one)}};
  std::string names;
  for (const auto& [name, applies] : classes) names += applies ? " " + name : "";
  return names;
}

void ExpectRecorded(const std::string& file, const std::string& table) {
  const std::string path = "tests/outcomes/" + file;
  if (const char* root = std::getenv("BUILD_WORKSPACE_DIRECTORY")) {
    std::ofstream(format("{}/{}", root, path)) << table;
  }
  std::stringstream recorded, found(table);
  recorded << std::ifstream(path).rdbuf();
  for (std::string want, got; std::getline(found, got);) {
    std::getline(recorded, want);
    ASSERT_EQ(got, want) << "This is the first changed line of " << path
                         << ". `bazel run //tests/outcomes:outbound_test` rewrites it.";
  }
  EXPECT_EQ(table.size(), recorded.str().size());
}

TEST(OutcomeTableTest, EveryFailureHasItsRecordedOutcomeAndEveryRuleAFailure) {
  testing::internal::CaptureStderr();  // Each pause logs an error.
  const std::string table = RowsWithReplyRules() + RowsWithBuiltInCauses() + RowsWithGivenFacts();
  testing::internal::GetCapturedStderr();
  ExpectRecorded("outcomes.txt", table);
  std::set<std::string> decided;
  std::istringstream rows(table);
  for (std::string row; std::getline(rows, row);) {
    std::istringstream rules(row.substr(std::min(row.find(" # "), row.size())));
    for (std::string name; rules >> name;) decided.insert(name);
  }
  for (int rule = 0; rule <= static_cast<int>(OutcomeRule::kPermanent); ++rule) {
    const std::string name(RuleName(static_cast<OutcomeRule>(rule)));
    EXPECT_TRUE(decided.contains(name)) << name;
  }
}

TEST(OutcomeTableTest, EveryFailureHasItsRecordedClasses) {
  std::string table =
      "# Written by outcome_table_test.cc: the classifiers of failure_classes.h that apply at an "
      "MX\n"
      "# host, and at a smarthost if they differ there.\n";
  for (const auto& [name, failure] : Failures(/*built_in=*/true)) {
    const std::string by_mx = ClassesOf(failure, false), configured = ClassesOf(failure, true);
    table += format("{}, {} |{} |{}\n", name, ToString(failure.phase), by_mx,
                    by_mx == configured ? " =" : configured);
  }
  ExpectRecorded("classes.txt", table);
}

TEST(OutcomeTableTest, ExplainNamesTheRuleOfAFirstAttempt) {
  const std::map<Phase, std::string> stages = {{Phase::kGreeting, "connect"},
                                               {Phase::kMail, "mail"},
                                               {Phase::kRcpt, "rcpt"},
                                               {Phase::kFinalDot, "data"}};
  for (const auto& [name, failure] : Failures(/*built_in=*/true)) {
    for (const Scenario& one : {Scenario{.host = "mx", .alone = true},
                                {"mx"},
                                {"route"},
                                {.host = "smarthost", .alone = true},
                                {"smarthost"}}) {
      // Without a route, the command assumes that TLS is off.
      if (!failure.answer.from_remote ||
          (one.host == "mx" && failure.answer.meaning.explanation != nullptr &&
           failure.answer.meaning.explanation->setting == smtp::RefusedSetting::kTls))
        continue;
      std::vector<std::string_view> rules;
      JudgingNode node(one, &rules);
      admin::ExplainReplyRequest request;
      request.set_reply(failure.answer.ToString());
      request.set_stage(stages.at(failure.phase));
      request.set_host("mx.test");
      request.set_configured(one.host != "mx");
      admin::ExplainReplyResponse response;
      ASSERT_TRUE(DescribeReply(request, node.env(), &response).ok());
      node.Send("first", failure);
      EXPECT_EQ(response.outcome_rule(), rules.front()) << request.ShortDebugString() << one.host;
    }
  }
}

}  // namespace
}  // namespace holdfast::node
