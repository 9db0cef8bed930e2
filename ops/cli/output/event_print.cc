#include "ops/cli/output/event_print.h"

#include <google/protobuf/util/time_util.h>

#include <fmt/ranges.h>
#include <set>
#include "base/text.h"
#include "ops/cli/output/table_print.h"

namespace holdfast::cli {
namespace {

constexpr size_t kAnswerCharactersMax = 200;

class Line {
 public:
  explicit Line(std::string begin) : text_(std::move(begin)) {}
  // Adds nothing if the value is empty.
  void Add(std::string_view name, std::string_view value, size_t characters_max = 0) {
    if (value.empty()) return;
    text_ += "  ";
    if (!name.empty()) text_ += format("{} ", name);
    text_ += Shown(value, characters_max);
  }
  std::string Take() { return std::move(text_); }

 private:
  std::string text_;
};

// "TLSv1.3 TLS_AES_256_GCM_SHA384" becomes "TLS 1.3".
std::string TlsText(std::string_view tls) {
  if (!tls.starts_with("TLSv")) return std::string(tls.substr(0, tls.find(' ')));
  tls.remove_prefix(4);
  return format("TLS {}", tls.substr(0, tls.find(' ')));
}

void AddEnvelope(const admin::MailEvent& event, Line& line) {
  line.Add("from", event.sender().empty() && !event.recipients().empty() ? "<>" : event.sender());
  std::string to;
  for (int i = 0; i < event.recipients_size(); ++i) {
    if (!to.empty()) to += ", ";
    to += event.recipients(i);
    if (i < event.original_recipients_size() && !event.original_recipients(i).empty()) {
      to += format(" (sent to {})", event.original_recipients(i));
    }
  }
  line.Add("to", to);
}

void AddAcceptance(const admin::MailEvent& event, const MemberNames& names, Line& line) {
  AddEnvelope(event, line);
  line.Add("rules", format("{}", fmt::join(event.rules(), ", ")));
  line.Add("original sender", event.original_sender());
  std::set<std::string> redirected;
  for (const admin::Redirect& one : event.redirects()) redirected.insert(one.from());
  line.Add("redirected from", format("{}", fmt::join(redirected, ", ")));
  line.Add("copy to", format("{}", fmt::join(event.archive_copies(), ", ")));
  line.Add("forwarded to", format("{}", fmt::join(event.forwarded_to(), ", ")));
  line.Add("SRS sender", event.srs_sender());
  line.Add("redelivery of", event.redelivery_of());
  if (!event.about().empty()) line.Add("DSN for", event.about());
  line.Add("client", event.client());
  line.Add("SPF", event.sender_spf());
  line.Add("user", event.user());
  line.Add("stream", event.stream());
  line.Add("mailing", event.campaign().empty() ? event.mailing() : event.campaign());
  line.Add("policy client", event.policy_client());
  if (event.from_address() != event.sender()) line.Add("From:", event.from_address());
  line.Add("subject", event.subject());
  line.Add("", BytesText(event.bytes()));
  line.Add("", TlsText(event.client_tls()));
  if (event.node_id() != 0) line.Add("node", names.Of(event.node_id()));
  line.Add("no effect:", format("{}", fmt::join(event.ignored_options(), "; ")));
}

void AddAnswer(const admin::MailEvent& event, const EventStyle& style, Line& line) {
  if (style.with_recipient && event.recipients_size() > 0) line.Add("", event.recipients(0));
  line.Add("", event.remote());
  std::string answer = event.code() == 0 ? "" : format("{} ", event.code());
  // A refusal that is deferred has the status 4.x.x, although its text begins with 5.x.x.
  const std::string& text = event.text();
  const bool said =
      text.starts_with(event.enhanced()) || text.starts_with("4.") || text.starts_with("5.");
  // A reply without an enhanced code has the status X.0.0.
  const bool is_placeholder = event.code() != 0 && event.enhanced().ends_with(".0.0");
  if (!said && !is_placeholder) answer += event.enhanced() + " ";
  line.Add("", answer + text, kAnswerCharactersMax);
  line.Add("reason", event.bounce_class());
  if (event.late()) line.Add("", "reported by a DSN");
  if (event.suppresses()) line.Add("", "address suppressed");
  line.Add("by", event.actor());
  if (event.dsn_withheld()) line.Add("", "sender not told (forgery or spam)");
  line.Add("sent from", event.local());
  line.Add("", TlsText(event.tls()));
  line.Add("DKIM", std::string_view(event.dkim()).substr(0, event.dkim().find('.')));
  if (event.has_next_attempt())
    line.Add("next attempt", MomentText(event.next_attempt(), style.zone));
}

void AddRejection(const admin::MailEvent& event, const MemberNames& names, Line& line) {
  AddEnvelope(event, line);
  EventStyle style;
  style.with_recipient = false;
  AddAnswer(event, style, line);
  line.Add(event.type() == "rejected" ? "at" : "mechanism", event.command());
  line.Add("client", event.client());
  line.Add("user", event.user());
  line.Add("subject", event.subject());
  line.Add("node", names.Of(event.node_id()));
}

}  // namespace

std::string MomentText(const google::protobuf::Timestamp& time, absl::TimeZone zone) {
  const int64_t us = google::protobuf::util::TimeUtil::TimestampToMicroseconds(time);
  const std::string text = absl::FormatTime("%d %b %H:%M:%E3S", absl::FromUnixMicros(us), zone);
  return text;
}

std::string EventLine(const admin::MailEvent& event, const EventStyle& style) {
  Line line(format("{}  {:<10}", MomentText(event.time(), style.zone), Shown(event.type())));
  if (style.with_message) line.Add("", event.queue_id());
  if (event.type() == "accepted") {
    AddAcceptance(event, style.names, line);
  } else if (event.type() == "rejected" || event.type() == "login_failed") {
    AddRejection(event, style.names, line);
  } else {
    AddAnswer(event, style, line);
  }
  return line.Take();
}

}  // namespace holdfast::cli
