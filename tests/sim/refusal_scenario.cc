#include "tests/sim/refusal_scenario.h"

#include <algorithm>
#include <initializer_list>
#include <string_view>

#include "base/random.h"
#include "base/text.h"

namespace holdfast::raft_test {
namespace {

// No expression draws twice, because compilers evaluate operands in different orders.
class RefusalGenerator {
 public:
  explicit RefusalGenerator(uint64_t seed) : rng_(seed ^ 0x72656675), drawn_{.seed = seed} {}

  RefusalScenario Draw() {
    drawn_.node = NodeId(rng_.Between(1, 3));
    drawn_.has_worked = !rng_.OneIn(3);
    drawn_.route = OneOf({Route::kSmarthost, Route::kWithFallback});
    if (drawn_.seed % 4 == 0) {
      DrawBadMail();
    } else if (drawn_.seed % 2 == 0) {
      DrawQuietRelay();
    } else {
      DrawFailedPath();
    }
    return drawn_;
  }

 private:
  using Refused = RefusalScenario::Refused;
  using Route = RefusalScenario::Route;
  using Stage = RemoteStep::Stage;

  template <typename T>
  T OneOf(std::initializer_list<T> values) {
    return values.begin()[rng_.Below(values.size())];
  }

  std::string Alternative(std::string_view list, char separator = '|') {
    const auto count = static_cast<uint64_t>(std::ranges::count(list, separator)) + 1;
    for (uint64_t skip = rng_.Below(count); skip > 0; --skip) {
      list.remove_prefix(list.find(separator) + 1);
    }
    return std::string(list.substr(0, list.find(separator)));
  }

  std::string Nonsense() {
    std::string words = "Zu";
    for (int part = 0; part < 5; ++part) words += Alternative("ka|lo|mi| vu| zo| qe");
    return words;
  }

  // A text that matches one of these patterns of FindPhrase().
  std::string Phrase(std::string_view patterns) {
    std::string text = Alternative(patterns);
    for (size_t open = 0; (open = text.find('{')) != std::string::npos;) {
      const size_t length = text.find('}', open) - open;
      text.replace(open, length + 1, Alternative(text.substr(open + 1, length - 1), ','));
    }
    if (text.starts_with("^ ")) text.erase(0, 2);
    std::ranges::replace(text, '*', ' ');
    std::erase_if(text, [](char c) { return c == '~' || c == '$'; });
    return text;
  }

  std::string Status(const smtp::ReplyRow& row) {
    if (!row.status.empty() && !rng_.OneIn(3)) {
      std::string status = Alternative(row.status);
      std::ranges::replace(status, 'x', '1');
      return status.ends_with('.') ? status + "1" : status;
    }
    if (rng_.OneIn(2)) return Alternative("0.0|1.1|2.2|3.4|6.0|7.0|7.1");
    const uint64_t subject = rng_.Below(8);
    return format("{}.{}", subject, rng_.Below(31));
  }

  std::string Reply() {
    const smtp::ReplyRow& row = smtp::ReplyTable()[rng_.Below(smtp::ReplyTable().size())];
    std::string reply =
        Alternative(rng_.OneIn(3) ? "421|450|451|452|454"
                                  : "500|501|503|521|530|535|550|550|550|551|552|553|554|554|571");
    if (!rng_.OneIn(3)) reply += format(" {}.{}", reply.substr(0, 1), Status(row));
    if (!row.words.empty() && !rng_.OneIn(3)) return reply + " " + Phrase(row.words);
    if (rng_.OneIn(2)) return reply + " " + Nonsense();
    return reply + " " +
           Alternative(
               "spam|quota|virus found|user unknown|message too large|mailbox disabled|"
               "user has exceeded outgoing email quota|outgoing mail has been suspended|"
               "send spam mail rejected: exceeded hour limit|sender rejected");
  }

  void DrawFailedPath() {
    if (rng_.OneIn(2)) {
      drawn_.refused = Refused::kOneNode;
      if (rng_.OneIn(2)) drawn_.route = Route::kMx;
    }
    drawn_.stage = OneOf({Stage::kGreeting, Stage::kEhlo, Stage::kMail, Stage::kRcpt, Stage::kRcpt,
                          Stage::kData, Stage::kDot, Stage::kDot});
    if (rng_.OneIn(2)) drawn_.gap = absl::Seconds(rng_.Between(1, 20));
    drawn_.lasts = absl::Minutes(rng_.OneIn(10) ? rng_.Between(65, 80) : rng_.Between(1, 6));
    drawn_.reply = Reply();
    drawn_.hangs_up =
        drawn_.reply.starts_with("421") || (drawn_.reply.starts_with("521") && rng_.OneIn(2));
  }

  void DrawBadMail() {
    const uint64_t kind = drawn_.seed / 4 % 4;
    if (kind == 0) {
      drawn_.refused = Refused::kOneSender;
      drawn_.route = Route::kWithFallback;
      drawn_.stage = OneOf({Stage::kMail, Stage::kRcpt, Stage::kDot});
      drawn_.reply = Alternative("553 5.7.1 Sender address rejected|550 " + Nonsense());
      return;
    }
    if (rng_.OneIn(2)) drawn_.route = Route::kMx;
    if (kind == 1) {
      drawn_.refused = Refused::kOneUser;
      drawn_.is_quiet = rng_.OneIn(2);
      drawn_.reply = "550 5.1.1 User unknown";
      return;
    }
    drawn_.refused = Refused::kOneMessage;
    drawn_.is_quiet = kind == 2;
    drawn_.stage = Stage::kDot;
    drawn_.reply = ContentReply();
  }

  std::string ContentReply() {
    return Alternative(
        "550 5.7.1 Rejected as unsolicited|554 5.4.6 Routing loop detected|"
        "554 5.6.0 Message is malformed|554 Transaction declined|550 " +
        Nonsense());
  }

  void DrawQuietRelay() {
    drawn_.receivers = rng_.Between(1, 3);
    drawn_.gap = absl::Hours(1) / rng_.Between(1, 10);
    drawn_.route = Route::kMx;
    drawn_.stage = Stage::kDot;
    drawn_.reply = ContentReply();
    const uint64_t kind = drawn_.seed / 4 % 4;
    if (kind == 0) return DrawFaultOfQuietNode();
    if (kind == 1 && rng_.OneIn(2)) {
      drawn_.receivers = 3;
      return;
    }
    drawn_.refused = Refused::kOneMessage;
    if (kind == 2) return;
    drawn_.is_single = rng_.OneIn(2);
    if (drawn_.is_single) drawn_.node = NodeId(1);
    if (rng_.OneIn(2)) drawn_.route = Route::kSmarthost;
    if (rng_.OneIn(3)) {
      drawn_.reply = "550 5.7.26 Unauthenticated email is not accepted due to the DMARC policy";
    } else if (rng_.OneIn(3)) {
      drawn_.refused = Refused::kOneUser;
      drawn_.stage = Stage::kRcpt;
      drawn_.reply = "550 5.1.1 User unknown";
    }
  }

  void DrawFaultOfQuietNode() {
    using enum smtp::ReplyCause;
    drawn_.refused = Refused::kOneNode;
    if (rng_.OneIn(3)) {
      drawn_.stage = Stage::kRcpt;
      drawn_.reply = "550 5.1.1 User unknown";
      drawn_.gap = std::min(drawn_.gap, absl::Minutes(30));  // Mailboxes are known for an hour.
      return;
    }
    drawn_.stage = OneOf({Stage::kData, Stage::kDot, Stage::kDot});
    // Other causes belong to earlier rules, are conclusive, or move nothing.
    constexpr smtp::ReplyCause kCauses[] = {kUnknown, kPolicy,      kContent,
                                            kSender,  kMailboxFull, kMailboxDisabled};
    do {
      drawn_.reply = Reply();
    } while (!drawn_.reply.starts_with("55") || drawn_.Meaning().explanation != nullptr ||
             !std::ranges::contains(kCauses, drawn_.Meaning().cause));
  }

  Random rng_;
  RefusalScenario drawn_;
};

}  // namespace

std::string RefusalScenario::AddressOf(size_t server) {
  return format("198.51.100.{}", server + 1);
}

smtp::ReplyMeaning RefusalScenario::Meaning() const {
  using smtp::ReplyStage;
  constexpr ReplyStage kStages[] = {ReplyStage::kConnect, ReplyStage::kConnect,
                                    ReplyStage::kMail,    ReplyStage::kRcpt,
                                    ReplyStage::kData,    ReplyStage::kContent};
  smtp::ReplyFacts facts = smtp::RecordedReply(reply);
  facts.stage = kStages[static_cast<size_t>(stage)];
  facts.configured = route != Route::kMx;
  return smtp::ClassifyReply(facts);
}

bool RefusalScenario::MayBounceAtOnce() const {
  return reply.starts_with('5') && stage >= RemoteStep::Stage::kMail &&
         (Meaning().IsCertainly(smtp::ReplyCause::kNoSuchRecipient) ||
          Meaning().IsCertainly(smtp::ReplyCause::kSize));
}

bool RefusalScenario::IsRateLimit() const {
  using enum smtp::ReplyCause;
  const smtp::ReplyCause cause = Meaning().cause;
  return cause == kRate || (reply.starts_with("421") && (cause == kSpf || cause == kSenderDomain));
}

bool RefusalScenario::MayTakeFallback() const {
  // A rate limit is that of the account, whichever node meets it.
  return path_fails() && route == Route::kWithFallback &&
         (refused == Refused::kEverything || IsRateLimit()) &&
         !Meaning().IsCertainly(smtp::ReplyCause::kNoSuchRecipient);
}

bool RefusalScenario::NeedsRecord() const {
  // A smarthost's rate limit only causes a backoff.
  if (route != Route::kMx && IsRateLimit()) return false;
  // So does a smarthost that is down for all nodes. Before MAIL, only 521 is permanent.
  const bool is_down = stage < RemoteStep::Stage::kMail && !reply.starts_with("521");
  return !(is_down && refused == Refused::kEverything && route == Route::kSmarthost);
}

bool RefusalScenario::IsNamedBy(const node::PausedMail& record) const {
  if (refused == Refused::kOneSender) return record.sender.find("@other-") != std::string::npos;
  if (!path_fails() || !record.is_everybodys() || !record.avoided_for.empty()) return false;
  const std::string source =
      refused == Refused::kOneNode && !MayTakeFallback() ? format("192.0.2.{}", node.value()) : "";
  if (record.source != source) return false;
  if (route == Route::kMx) return record.place == "*";
  return record.kind == node::PausedKind::kNextHop &&
         record.place.find(AddressOf(kSmarthost)) != std::string::npos &&
         record.diverted_for.empty() != MayTakeFallback();
}

std::string RefusalScenario::Describe() const {
  constexpr const char* kRoutes[] = {"a smarthost", "a smarthost with a fallback", "each MX host"};
  constexpr const char* kRefused[] = {"everything", "one node", "one user", "one message",
                                      "one sender"};
  constexpr const char* kStages[] = {"the greeting", "EHLO", "MAIL", "RCPT", "DATA", "the dot"};
  std::string load = is_quiet ? "no other mail" : "other mail flows";
  if (receivers > 0) {
    load = format("{} sends to {} receivers every {}", is_single ? "one node" : "a cluster",
                  receivers, absl::FormatDuration(gap));
  } else if (path_fails()) {
    load = format("a message every {}, repair after {}", absl::FormatDuration(gap),
                  absl::FormatDuration(lasts));
  }
  return format(
      "scenario: {} refuses {} (node {}); {}; {} earlier deliveries\n"
      "  reply at {}: {}{}\n  cause: {} ({})",
      kRoutes[static_cast<size_t>(route)], kRefused[static_cast<size_t>(refused)], node.value(),
      load, has_worked ? "with" : "no", kStages[static_cast<size_t>(stage)], reply,
      hangs_up ? " (and hangs up)" : "", smtp::ToString(Meaning().cause),
      Meaning().certain ? "certain" : "uncertain");
}

RefusalScenario DrawRefusalScenario(uint64_t seed) { return RefusalGenerator(seed).Draw(); }

}  // namespace holdfast::raft_test
