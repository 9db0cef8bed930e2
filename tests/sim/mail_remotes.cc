#include "tests/sim/mail_remotes.h"

#include <algorithm>
#include <boost/asio/as_tuple.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <charconv>
#include <utility>

#include "base/check.h"
#include "base/text.h"
#include "node/config/settings.h"
#include "smtp/stream/timer.h"

namespace holdfast::raft_test {
namespace {

using smtp::Endpoint;
using smtp::IpAddress;
namespace asio = boost::asio;

// Hosts are 198.51.100.NUMBER, with the number of the destination; second hosts 203.0.113.NUMBER.
IpAddress RemoteAddressOf(size_t destination, bool is_second_host) {
  const auto number = static_cast<uint8_t>(destination + 1);
  return is_second_host ? IpAddress::V4({203, 0, 113, number})
                        : IpAddress::V4({198, 51, 100, number});
}

bool StartsWith(std::string_view line, std::string_view verb) {
  return line.substr(0, verb.size()) == verb;
}

// What stands between angle brackets.
std::string PathOf(std::string_view line) {
  const size_t from = line.find('<') + 1;
  return std::string(line.substr(from, line.find('>') - from));
}

}  // namespace

// One connection, seen by the remote. It outlives the node's end of it.
class MailRemotes::Talk : public std::enable_shared_from_this<MailRemotes::Talk> {
 public:
  Talk(MailRemotes& remotes, size_t destination, RemoteClient client, bool is_probe)
      : remotes_(remotes),
        destination_(destination),
        client_(std::move(client)),
        is_probe_(is_probe) {}

  std::unique_ptr<smtp::Transport> Begin(const asio::any_io_executor& executor) {
    peer_.OnWrite([weak = weak_from_this()](std::string_view bytes) {
      if (const auto self = weak.lock()) self->OnWrite(bytes);
    });
    if (!ScriptRefuses(RemoteStep::Stage::kGreeting)) Say("220 remote ESMTP");
    return peer_.MakeTransport(executor);
  }
  NodeId node() const { return client_.node; }
  size_t destination() const { return destination_; }
  bool is_probe() const { return is_probe_; }
  uint64_t number = 0;
  bool is_pooled = false;
  bool at_second_host = false;
  bool has_quit = false;
  bool is_replaced = false;  // After its QUIT, by another connection of its node.
  bool over() const { return (gone_ && !stalls_) || peer_.send_ended(); }

 private:
  const RemoteTemper& temper() const { return remotes_.tempers_[destination_]; }

  absl::Duration OneWay() {
    return temper().round_trip ? *temper().round_trip / 2 : remotes_.UpTo(temper().delay_max);
  }

  // At the node's end.
  void OnWrite(std::string_view bytes) {
    peer_.TakeWritten();
    has_quit |= bytes == "QUIT\r\n";
    // The dot of a tunnel is another node's, and may be late. The account of repeats checks it.
    const bool with_content = remotes_.checks_short_mail_ && bytes.ends_with("\r\n.\r\n");
    if ((bytes == ".\r\n" || with_content) && !is_pooled) {
      remotes_.checker_.OnDot(client_.node, client_.boot_id, sender_, told_recipients_);
    }
    arrives_ = std::max(arrives_, remotes_.loop_.now() + OneWay());
    remotes_.loop_.At(arrives_, [self = shared_from_this(), text = std::string(bytes)] {
      self->OnArrival(text);
    });
  }

  // At the remote.
  void OnArrival(const std::string& bytes) {
    if (gone_) return;
    // Up to here there is no end: a long content is searched once.
    const size_t searched = input_.size() < 4 ? 0 : input_.size() - 4;
    input_ += bytes;
    for (size_t from = searched; !gone_; from = 0) {
      if (in_content_) {
        // The dot is alone on a line.
        const bool at_once = StartsWith(input_, ".\r\n");
        const size_t end = at_once ? 0 : input_.find("\r\n.\r\n", from);
        if (end == std::string::npos) return;
        std::string content = at_once ? "" : input_.substr(0, end + 2);
        input_.erase(0, at_once ? 3 : end + 5);
        in_content_ = false;
        OnContent(Unstuffed(content));
        continue;
      }
      const size_t end = input_.find("\r\n");
      if (end == std::string::npos) return;
      // What comes behind a line has not been searched.
      const std::string line = input_.substr(0, end);
      input_.erase(0, end + 2);
      OnLine(line);
    }
  }

  static std::string Unstuffed(const std::string& content) {
    std::string plain;
    size_t at = 0;
    while (at < content.size()) {
      const size_t end = content.find("\r\n", at) + 2;
      if (content[at] == '.') ++at;
      plain.append(content, at, end - at);
      at = end;
    }
    return plain;
  }

  void OnLine(const std::string& line) {
    if (remotes_.Chance(temper().hang_up)) return HangUp();
    if (remotes_.StateOf(destination_) == ServerState::kDown) return HangUp();
    const bool is_hello = StartsWith(line, "EHLO") || StartsWith(line, "HELO");
    if (is_hello && ScriptRefuses(RemoteStep::Stage::kEhlo)) return;
    if (StartsWith(line, "EHLO")) return Say("250-remote\r\n250-PIPELINING\r\n250 8BITMIME");
    if (StartsWith(line, "MAIL")) {
      sender_ = PathOf(line);
      accepted_.clear();
      told_recipients_.clear();
      is_mail_refused_ = ScriptRefuses(RemoteStep::Stage::kMail);
      if (!is_mail_refused_) Say("250 2.1.0 ok");
      return;
    }
    if (is_mail_refused_ && (StartsWith(line, "RCPT") || StartsWith(line, "DATA"))) {
      return Say("503 5.5.1 need MAIL first");
    }
    if (StartsWith(line, "RCPT")) return OnRecipient(PathOf(line));
    if (StartsWith(line, "DATA")) {
      if (accepted_.empty()) return Say("554 5.5.1 no valid recipients");
      if (ScriptRefuses(RemoteStep::Stage::kData)) return;
      in_content_ = true;
      told_recipients_ = accepted_;
      return Say("354 go on");
    }
    if (StartsWith(line, "QUIT")) {
      Say("221 2.0.0 bye");
      return HangUp();
    }
    if (StartsWith(line, "RSET")) accepted_.clear();
    Say("250 2.0.0 ok");
  }

  bool ScriptRefuses(RemoteStep::Stage stage, const std::vector<std::string>& recipients = {},
                     std::string_view content = "") {
    if (remotes_.script_ == nullptr) return false;
    const std::string refusal = remotes_.script_->Refusal(
        {stage, destination_, client_.node, sender_, recipients, content, at_second_host, number});
    if (refusal.empty()) return false;
    Say(refusal);
    if (remotes_.script_->HangsUp()) HangUp();
    return true;
  }

  void OnRecipient(const std::string& address) {
    if (ScriptRefuses(RemoteStep::Stage::kRcpt, {address})) return;
    const bool empty = remotes_.StateOf(destination_) == ServerState::kEmpty;
    remotes_.empty_refusals_ += empty;
    if (empty || IsBad(address)) return Say("550 5.1.1 no such user");
    if (remotes_.Chance(temper().defer_recipient)) return Say("450 4.2.1 later");
    accepted_.push_back(address);
    Say("250 2.1.5 ok");
  }

  void OnContent(const std::string& content) {
    if (ScriptRefuses(RemoteStep::Stage::kDot, accepted_, content)) return;
    if (remotes_.Chance(temper().hang_up)) return HangUp();
    if (remotes_.Chance(temper().defer_dot)) return Say("451 4.3.0 later");
    if (remotes_.Chance(temper().reject_dot)) return Say("554 5.7.1 not this one");
    ++remotes_.taken_;
    remotes_.trace_.Note("taken", {client_.node.value(), destination_, TokenOf(sender_),
                                   accepted_.size(), content.size()});
    remotes_.checker_.OnTaken(sender_, accepted_, content);
    if (remotes_.Chance(temper().vanish)) return HangUp();
    if (remotes_.Chance(temper().stall)) {
      gone_ = true;
      stalls_ = true;
      return;
    }
    Say("250 2.0.0 taken", remotes_.dots_take_ + temper().dot);
  }

  void Say(const std::string& reply, absl::Duration more = absl::ZeroDuration()) {
    absl::Duration takes = more + OneWay();
    if (remotes_.Chance(temper().tarpit)) takes += remotes_.UpTo(temper().tarpit_max);
    const absl::Duration now = remotes_.loop_.now();
    speaks_ = temper().round_trip ? std::max(speaks_, now + takes) : std::max(speaks_, now) + takes;
    remotes_.loop_.At(speaks_, [self = shared_from_this(), reply] {
      if (self->client_.alive()) {
        self->peer_.Feed(reply + "\r\n");
        self->client_.wake();
      }
    });
  }

  void HangUp() {
    gone_ = true;
    remotes_.loop_.At(std::max(speaks_, remotes_.loop_.now()), [self = shared_from_this()] {
      if (!self->client_.alive()) return;
      self->peer_.FeedEnd();
      self->peer_.RefuseWrites();
      self->client_.wake();
    });
  }

  MailRemotes& remotes_;
  const size_t destination_;
  const RemoteClient client_;
  const bool is_probe_;
  smtp::MemoryPeer peer_;
  std::string input_;
  bool is_mail_refused_ = false;
  bool in_content_ = false;
  bool gone_ = false;    // Nothing more is heard here.
  bool stalls_ = false;  // And the connection stays.
  std::string sender_;
  std::vector<std::string> accepted_;
  std::vector<std::string> told_recipients_;  // Of the content under way.
  absl::Duration arrives_ = absl::ZeroDuration();
  absl::Duration speaks_ = absl::ZeroDuration();
};

class MailRemotes::SimConnector final : public smtp::Connector {
 public:
  SimConnector(MailRemotes& remotes, RemoteClient client)
      : remotes_(remotes), client_(std::move(client)) {}

  asio::awaitable<absl::StatusOr<std::unique_ptr<smtp::Stream>>> Connect(
      asio::any_io_executor executor, Endpoint to, smtp::ConnectOptions options) override {
    const size_t destination = to.address.octets()[3] - 1u;
    const RemoteTemper temper = remotes_.tempers_.at(destination);
    const bool dropped = remotes_.IsBlocked(client_.node, OutboundBlock::kDrop);
    const bool blocked = dropped || remotes_.IsBlocked(client_.node, OutboundBlock::kRefuse);
    const bool mute = remotes_.Chance(temper.mute_connection) || dropped;
    const bool refused = remotes_.Chance(temper.refuse_connection) || blocked ||
                         remotes_.StateOf(destination) == ServerState::kDown;
    smtp::Timer timer(executor);
    const absl::Duration takes = mute ? std::min(options.timeout, remotes_.connect_timeout_)
                                 : temper.round_trip ? *temper.round_trip
                                                     : remotes_.UpTo(2 * temper.delay_max);
    timer.expires_after(absl::ToChronoNanoseconds(takes));
    if (options.cancel != nullptr) *options.cancel = [&timer] { timer.cancel(); };
    auto [cancelled] = co_await timer.async_wait(asio::as_tuple(asio::use_awaitable));
    remotes_.blocked_attempts_ += blocked;
    if (mute || cancelled) co_return absl::UnavailableError("no answer");
    if (refused) co_return absl::UnavailableError("connection refused");
    const bool is_probe = options.timeout < node::AttemptSettings().connect_timeout;
    auto talk = std::make_shared<Talk>(remotes_, destination, client_, is_probe);
    talk->is_pooled = options.source.has_value();
    talk->at_second_host = to.address == RemoteAddressOf(destination, true);
    HOLDFAST_CHECK(!talk->is_pooled || options.source->octets()[3] == client_.node.value())
        << "a node connects from an address that it does not hold";
    std::erase_if(remotes_.talks_, [](const auto& one) { return one.second->over(); });
    // An idle connection that is sending QUIT may overlap with the next one in its slot
    // (docs/design/load-and-limits.md).
    for (const auto& [number, old] : remotes_.talks_) {
      if (is_probe || !old->has_quit || old->is_probe() || old->node() != client_.node ||
          old->destination() != destination)
        continue;
      if (!std::exchange(old->is_replaced, true)) break;
    }
    talk->number = ++remotes_.connections_;
    remotes_.talks_.emplace(talk->number, talk);
    if (remotes_.on_connect_) remotes_.on_connect_(remotes_.OpenAt(destination));
    co_return std::make_unique<smtp::Stream>(talk->Begin(executor), options.stream);
  }

 private:
  MailRemotes& remotes_;
  const RemoteClient client_;
};

// d3.test has the mail host mx.d3.test.
class MailRemotes::SimResolver final : public smtp::Resolver {
 public:
  SimResolver(MailRemotes& remotes, NodeId node) : remotes_(remotes), node_(node) {}

  asio::awaitable<smtp::MxAnswer> LookupMx(std::string name) override {
    smtp::MxAnswer answer;
    if (remotes_.script_ != nullptr && name.starts_with('d')) {
      name = format("d{}.test", remotes_.script_->ServerOf(NumberOf(name)));
    }
    const size_t destination = NumberOf(name);
    if (Fails(destination)) co_return answer;
    answer.status = smtp::DnsStatus::kOk;
    answer.records.push_back({10, "mx." + name});
    if (remotes_.script_ == nullptr) co_return answer;
    if (const auto preference = remotes_.script_->SecondHostOf(destination))
      answer.records.push_back({*preference, "mx2." + name});
    co_return answer;
  }
  asio::awaitable<smtp::AddressAnswer> LookupA(std::string name) override {
    smtp::AddressAnswer answer;
    const size_t destination = NumberOf(name.substr(name.find('.') + 1));
    if (Fails(destination)) co_return answer;
    answer.status = smtp::DnsStatus::kOk;
    answer.records.push_back(RemoteAddressOf(destination, name.starts_with("mx2.")));
    co_return answer;
  }
  asio::awaitable<smtp::AddressAnswer> LookupAaaa(std::string) override {
    smtp::AddressAnswer answer;
    answer.status = smtp::DnsStatus::kNoData;
    co_return answer;
  }
  asio::awaitable<smtp::TextAnswer> LookupTxt(std::string) override {
    co_return smtp::TextAnswer();
  }
  asio::awaitable<smtp::TlsaAnswer> LookupTlsa(std::string) override {
    co_return smtp::TlsaAnswer();
  }
  asio::awaitable<smtp::NameAnswer> LookupPtr(IpAddress) override { co_return smtp::NameAnswer(); }

 private:
  size_t NumberOf(const std::string& domain) const {
    if (!domain.starts_with('d')) return remotes_.destinations();
    size_t number = 0;
    std::from_chars(domain.data() + 1, domain.data() + domain.size(), number);
    return number;
  }
  bool Fails(size_t destination) {
    const bool blocked = remotes_.IsBlocked(node_, OutboundBlock::kDns);
    remotes_.blocked_attempts_ += blocked;
    return remotes_.Chance(remotes_.tempers_.at(destination).unknown_name) || blocked;
  }

  MailRemotes& remotes_;
  const NodeId node_;
};

absl::Duration MailRemotes::UpTo(absl::Duration most) {
  return most * (static_cast<double>(luck_.Below(10'000)) / 10'000.0);
}

bool MailRemotes::IsBlocked(NodeId node, OutboundBlock how) const {
  const auto it = blocked_.find(node);
  return it != blocked_.end() && it->second == how;
}

bool MailRemotes::IsBad(std::string_view address) {
  if (address.starts_with("holdfastprobe")) return true;
  return address.starts_with('r') && TokenOf(address) % 16 == 3;
}

void MailRemotes::Heal() {
  for (RemoteTemper& temper : tempers_) temper = RemoteTemper();
}

uint64_t MailRemotes::OpenAt(size_t destination) const {
  return static_cast<uint64_t>(
      std::count_if(talks_.begin(), talks_.end(), [destination](const auto& one) {
        return one.second->destination() == destination && !one.second->over() &&
               !one.second->is_probe() && !one.second->is_replaced;
      }));
}

uint64_t MailRemotes::OlderSessions(const RemoteStep& step, bool of_source) const {
  return static_cast<uint64_t>(
      std::count_if(talks_.begin(), talks_.lower_bound(step.connection), [&](const auto& one) {
        return one.second->destination() == step.server && !one.second->over() &&
               (!of_source || one.second->node() == step.source);
      }));
}

void MailRemotes::SlowDown(absl::Duration delay_max) {
  for (RemoteTemper& temper : tempers_) temper.delay_max = delay_max;
}

std::unique_ptr<smtp::Connector> MailRemotes::MakeConnector(RemoteClient client) {
  return std::make_unique<SimConnector>(*this, std::move(client));
}

std::unique_ptr<smtp::Resolver> MailRemotes::MakeResolver(NodeId node) {
  return std::make_unique<SimResolver>(*this, node);
}

void MailRemotes::Forget(NodeId node) {
  std::erase_if(talks_, [node](const auto& one) { return one.second->node() == node; });
}

}  // namespace holdfast::raft_test
