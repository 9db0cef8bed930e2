#include "smtp/milter/milter_core.h"

#include <algorithm>

#include "base/characters.h"
#include "base/check.h"
#include "base/text.h"

namespace holdfast::smtp {
namespace {

constexpr uint32_t kMilterVersion = 6;
constexpr uint32_t kMilterVersionMin = 2;
constexpr uint32_t kMilterVersionWithData = 4;
// Every SMFIF_ and SMFIP_ flag of version 6. libmilter refuses an MTA that does not offer what the
// filter wants.
constexpr uint32_t kMilterActions = 0x1FF;
constexpr uint32_t kMilterOptions = 0x1FFFFF;
constexpr uint32_t kMilterChangesBody = 0x02;
constexpr uint32_t kMilterKeepsLeadingSpace = 0x100000;
constexpr size_t kMilterFieldNameBytesMax = 998;

struct MilterStageRule {
  char type;
  uint32_t declined;  // The option with which a filter declines the event.
  uint32_t no_reply;  // The option with which it announces that it will not reply.
  int macro_list;     // The number by which it requests macros; -1: the event has none.
  std::string_view macros;
};

// By MilterStage.
constexpr std::array<MilterStageRule, kMilterStages> kMilterStageRules = {{
    {'C', 0x01, 0x1000, 0, "j {daemon_name} {daemon_addr} v _"},
    {'H', 0x02, 0x2000, 1, "{tls_version} {cipher} {cipher_bits}"},
    {'M', 0x04, 0x4000, 2,
     "i {auth_type} {auth_authen} {auth_author} {mail_addr} {mail_host} {mail_mailer}"},
    {'R', 0x08, 0x8000, 3, "i {rcpt_addr} {rcpt_host} {rcpt_mailer}"},
    {'T', 0x200, 0x10000, 4, "i"},
    {'L', 0x20, 0x80, -1, ""},
    {'N', 0x40, 0x40000, 6, "i"},
    {'B', 0x10, 0x80000, -1, ""},
    {'E', 0, 0, 5, "i"},
}};

const MilterStageRule& RuleOf(MilterStage stage) {
  return kMilterStageRules[static_cast<size_t>(stage)];
}

struct MilterChangeRule {
  char type;
  MilterChange::Kind kind;
  bool has_index;
  bool is_header;
};

// Postfix and Sendmail make these changes even if the filter did not negotiate them.
constexpr std::array<MilterChangeRule, 8> kMilterChangeRules = {{
    {'h', MilterChange::Kind::kAddHeader, false, true},
    {'i', MilterChange::Kind::kInsertHeader, true, true},
    {'m', MilterChange::Kind::kChangeHeader, true, true},
    {'+', MilterChange::Kind::kAddRecipient, false, false},
    {'2', MilterChange::Kind::kAddRecipient, false, false},
    {'-', MilterChange::Kind::kDeleteRecipient, false, false},
    {'e', MilterChange::Kind::kChangeSender, false, false},
    {'q', MilterChange::Kind::kQuarantine, false, false},
}};

absl::Status BadMilterPacket(std::string_view what, char type) {
  return MakeStatus(absl::StatusCode::kInvalidArgument, "it sent {} packet of type `{}`", what,
                    Printable(std::string_view(&type, 1), 1));
}

// Filters fold with LF. As in Postfix, a line that does not begin with a blank gets a tab, so that
// it cannot become a field of its own. An empty line would end the header, and is dropped.
std::optional<std::string> FoldedMilterValue(std::string_view value) {
  std::string folded;
  for (bool first = true; !value.empty(); first = false) {
    std::string_view line = value.substr(0, value.find('\n'));
    value.remove_prefix(std::min(value.size(), line.size() + 1));
    if (line.ends_with('\r')) line.remove_suffix(1);
    if (line.contains('\r')) return std::nullopt;
    if (line.empty()) continue;
    if (!first) folded.append(IsBlank(line.front()) ? "\r\n" : "\r\n\t");
    folded.append(line);
  }
  return folded;
}

absl::Status NormalizeHeaderChange(bool has_leading_space, MilterChange& change) {
  const auto is_name = [](char c) { return c > ' ' && c <= '~' && c != ':'; };
  const std::optional<std::string> value = FoldedMilterValue(change.value);
  if (change.name.empty() || !std::all_of(change.name.begin(), change.name.end(), is_name) ||
      !value) {
    return MakeStatus(absl::StatusCode::kInvalidArgument, "it sent an invalid header field `{}`",
                      Printable(change.name, 100));
  }
  if (change.kind == MilterChange::Kind::kChangeHeader) {
    if (change.value.empty()) change.kind = MilterChange::Kind::kDeleteHeader;
    change.index = std::max<uint32_t>(change.index, 1);  // Sendmail reads 0 as 1.
  }
  change.value = has_leading_space ? *value : format(" {}", *value);
  return absl::OkStatus();
}

}  // namespace

MilterCore::MilterCore(const MilterLimits& limits) : limits_(limits), decoder_(limits) {
  std::string offer;
  for (const uint32_t number : {kMilterVersion, kMilterActions, kMilterOptions}) {
    AppendMilterNumber(number, offer);
  }
  AppendMilterPacket('O', offer, output_);
}

bool MilterCore::Wants(MilterStage stage) const { return (options_ & RuleOf(stage).declined) == 0; }

absl::Status MilterCore::Send(MilterStage stage, std::string_view payload,
                              const MilterMacros& macros) {
  HOLDFAST_CHECK(!waiting_) << "a milter event before the previous reply";
  if (!input_.empty()) return absl::InvalidArgumentError("it sent a reply that was not due");
  stage_ = stage;
  verdict_ = {};
  if (stage == MilterStage::kMail) in_message_ = true;
  if (stage == MilterStage::kEndOfMessage) {
    changes_.clear();
    body_.clear();
    change_bytes_ = body_bytes_ = 0;
    body_replaced_ = false;
    last_body_byte_ = '\n';
  }
  // A filter that declines an event may still read its macros later.
  SendMacros(stage, macros);
  if (!Wants(stage)) return absl::OkStatus();
  AppendMilterPacket(RuleOf(stage).type, payload, output_);
  waiting_ = (options_ & RuleOf(stage).no_reply) == 0;
  return absl::OkStatus();
}

void MilterCore::SendMacros(MilterStage stage, const MilterMacros& macros) {
  const std::optional<std::string>& requested = requested_macros_[static_cast<size_t>(stage)];
  std::string_view names = requested ? std::string_view(*requested) : RuleOf(stage).macros;
  std::string payload(1, RuleOf(stage).type);
  while (!names.empty() && payload.size() < kMilterChunkBytes / 2) {
    const std::string_view name = names.substr(0, names.find_first_of(" ,"));
    names.remove_prefix(std::min(names.size(), name.size() + 1));
    const bool braces = name.starts_with('{') && name.ends_with('}');
    const auto found = macros.find(braces ? name.substr(1, name.size() - 2) : name);
    if (found == macros.end()) continue;
    const std::string& key = found->first;
    AppendMilterString(key.size() == 1 ? key : format("{{{}}}", key), payload);
    AppendMilterString(found->second, payload);
  }
  if (payload.size() > 1) AppendMilterPacket('D', payload, output_);
}

// libmilter closes the connection at a longer packet. With an uncut field, any sender could make
// the filter fail, and so bypass one whose failure lets messages pass.
std::string MilterCore::HeaderPayload(std::string_view name, std::string_view value) const {
  if ((options_ & kMilterKeepsLeadingSpace) == 0 && value.starts_with(' ')) value.remove_prefix(1);
  std::string payload;
  AppendMilterString(name.substr(0, kMilterFieldNameBytesMax), payload);
  for (const char c : value) {
    if (payload.size() + 1 == kMilterChunkBytes) break;
    if (c != '\r') payload.push_back(c);
  }
  payload.push_back('\0');
  return payload;
}

void MilterCore::Abort() {
  if (std::exchange(in_message_, false)) AppendMilterPacket('A', "", output_);
}

void MilterCore::Quit() {
  Abort();
  AppendMilterPacket('Q', "", output_);
}

absl::Status MilterCore::Feed(std::string_view bytes) {
  input_.append(bytes);
  std::string_view rest = input_;
  while (waiting_) {
    HOLDFAST_ASSIGN_OR_RETURN(const std::optional<MilterPacket> packet, decoder_.Take(rest));
    if (!packet) break;
    HOLDFAST_RETURN_IF_ERROR(OnPacket(*packet));
  }
  input_.erase(0, input_.size() - rest.size());
  return absl::OkStatus();
}

absl::Status MilterCore::OnPacket(const MilterPacket& packet) {
  if (!stage_) {
    if (packet.type != 'O') return BadMilterPacket("an unexpected", packet.type);
    return OnNegotiation(packet.payload);
  }
  if (packet.type == 'p') return absl::OkStatus();  // Progress: the shell restarts its timer.
  if (std::string_view("acdrsty4").contains(packet.type)) {
    return OnVerdict(packet);
  }
  if (stage_ != MilterStage::kEndOfMessage) return BadMilterPacket("an unexpected", packet.type);
  return packet.type == 'b' ? OnBody(packet.payload) : OnChange(packet);
}

absl::Status MilterCore::OnNegotiation(std::string_view payload) {
  const std::optional<uint32_t> version = TakeMilterNumber(payload);
  const std::optional<uint32_t> actions = TakeMilterNumber(payload);
  const std::optional<uint32_t> options = TakeMilterNumber(payload);
  if (!version || !actions || !options) return BadMilterPacket("a malformed", 'O');
  if (*version < kMilterVersionMin || *version > kMilterVersion) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "it uses protocol version {}, and versions {} to {} are supported", *version,
                      kMilterVersionMin, kMilterVersion);
  }
  actions_ = *actions & kMilterActions;
  options_ = *options & kMilterOptions;
  if (*version < kMilterVersionWithData) options_ |= RuleOf(MilterStage::kData).declined;
  while (!payload.empty()) {
    const std::optional<uint32_t> list = TakeMilterNumber(payload);
    const std::optional<std::string_view> names = TakeMilterString(payload);
    if (!list || !names) return BadMilterPacket("a malformed", 'O');
    for (size_t i = 0; i < kMilterStages; ++i) {
      if (std::cmp_equal(kMilterStageRules[i].macro_list, *list)) requested_macros_[i] = *names;
    }
  }
  waiting_ = false;
  return absl::OkStatus();
}

absl::Status MilterCore::OnVerdict(const MilterPacket& packet) {
  using Kind = MilterVerdict::Kind;
  std::string_view payload = packet.payload;
  if (packet.type == 'y') {
    const std::optional<std::string_view> text = TakeMilterString(payload);
    if (!text) return BadMilterPacket("a malformed", packet.type);
    HOLDFAST_ASSIGN_OR_RETURN(verdict_.reply, ParseMilterReply(*text));
    verdict_.kind = Kind::kRefuse;
  }
  if (!payload.empty()) return BadMilterPacket("a malformed", packet.type);
  switch (packet.type) {
    case 'a':
      verdict_.kind = Kind::kAccept;
      break;
    case 'd':  // Ignored before MAIL, where there is no message.
      if (in_message_) verdict_.kind = Kind::kDiscard;
      break;
    case 's':
      if (stage_ == MilterStage::kBody) verdict_.kind = Kind::kSkip;
      break;
    case 'r':
      verdict_ = {Kind::kRefuse,
                  Reply(550, {5, 7, 1}, RefusalReason::kFilter, "Rejected by a mail filter")};
      break;
    case 't':
      verdict_ = {Kind::kRefuse, Reply(451, {4, 7, 1}, RefusalReason::kFilterDeferred,
                                       "Deferred by a mail filter; try later")};
      break;
    case '4':
      verdict_ = {Kind::kRefuse, Reply(421, {4, 7, 0}, RefusalReason::kFilterDeferred,
                                       "A mail filter closed the connection")};
      break;
    default:
      break;
  }
  if (std::exchange(last_body_byte_, '\n') != '\n') body_.append("\r\n");
  waiting_ = false;
  return absl::OkStatus();
}

absl::Status MilterCore::OnChange(const MilterPacket& packet) {
  const auto* const rule =
      std::find_if(kMilterChangeRules.begin(), kMilterChangeRules.end(),
                   [&packet](const MilterChangeRule& one) { return one.type == packet.type; });
  if (rule == kMilterChangeRules.end()) return BadMilterPacket("an unexpected", packet.type);
  change_bytes_ += packet.payload.size();
  if (changes_.size() >= limits_.changes_max || change_bytes_ > limits_.change_bytes_max) {
    return MakeStatus(absl::StatusCode::kInvalidArgument,
                      "its changes exceed the limit of {} changes or {} bytes", limits_.changes_max,
                      limits_.change_bytes_max);
  }
  std::string_view payload = packet.payload;
  std::optional<uint32_t> index = 0;
  if (rule->has_index) index = TakeMilterNumber(payload);
  const std::optional<std::string_view> name = TakeMilterString(payload);
  const std::optional<std::string_view> value = TakeMilterString(payload);
  if (!index || !name || (rule->is_header && !value) || !payload.empty()) {
    return BadMilterPacket("a malformed", packet.type);
  }
  MilterChange change{rule->kind, *index, std::string(*name), std::string(value.value_or(""))};
  if (rule->is_header) {
    HOLDFAST_RETURN_IF_ERROR(
        NormalizeHeaderChange((options_ & kMilterKeepsLeadingSpace) != 0, change));
  }
  changes_.push_back(std::move(change));
  return absl::OkStatus();
}

// The queue stores only CRLF line ends: a bare CR or LF could end the message at the next hop.
absl::Status MilterCore::OnBody(std::string_view piece) {
  if ((actions_ & kMilterChangesBody) == 0) return BadMilterPacket("an unnegotiated", 'b');
  body_replaced_ = true;
  const size_t bytes_before = body_.size();
  for (const char c : piece) {
    if (c == '\0') return absl::InvalidArgumentError("its new body contains a NUL character");
    if (std::exchange(last_body_byte_, c) == '\r' && c != '\n') body_.push_back(' ');
    if (c == '\n') body_.push_back('\r');
    if (c != '\r') body_.push_back(c);
  }
  body_bytes_ += body_.size() - bytes_before;
  if (body_bytes_ <= limits_.body_bytes_max) return absl::OkStatus();
  return MakeStatus(absl::StatusCode::kInvalidArgument,
                    "its new body exceeds the limit of {} bytes", limits_.body_bytes_max);
}

}  // namespace holdfast::smtp
