#include "tests/sim/mail_clients.h"

#include <algorithm>
#include <utility>

#include "base/text.h"

namespace holdfast::raft_test {

std::shared_ptr<smtp::Envelope> MakeEnvelope(uint64_t token,
                                             const std::vector<std::string>& recipients,
                                             absl::Time now) {
  auto envelope = std::make_shared<smtp::Envelope>();
  envelope->client.address = smtp::IpAddress::V4({192, 0, 2, 1});
  envelope->client.ehlo_name = "client.test";
  envelope->client.esmtp = true;
  envelope->protocol = "ESMTP";
  envelope->received = now;
  envelope->reverse_path = SenderOf(token);
  envelope->reverse_path_key = SenderOf(token).substr(SenderOf(token).find('@') + 1);
  for (const std::string& address : recipients) {
    smtp::EnvelopeRecipient recipient;
    recipient.mailbox = address;
    recipient.local_part = address.substr(0, address.find('@'));
    recipient.domain = address.substr(address.find('@') + 1);
    recipient.destination = recipient.domain;
    envelope->recipients.push_back(std::move(recipient));
  }
  return envelope;
}

namespace {

void FillIncompressibly(uint64_t seed, uint64_t bytes, std::string& content) {
  Random random(seed);
  while (content.size() < bytes) {
    for (int word = 0; word < 100; ++word) {
      // Eight characters from '@' to '_'.
      const uint64_t letters = (random.Next() & 0x1F1F1F1F1F1F1F1F) | 0x4040404040404040;
      content.append(reinterpret_cast<const char*>(&letters), sizeof(letters));
    }
    content += "\r\n";
  }
}

}  // namespace

MailClients::MailClients(const SimShared& shared, MailChecker& checker,
                         std::vector<HostNode*> nodes, size_t destinations, uint64_t seed)
    : shared_(shared),
      checker_(checker),
      nodes_(std::move(nodes)),
      destinations_(destinations),
      luck_(seed),
      empty_luck_(seed ^ 0x656D707479) {}

void MailClients::Begin() {
  const double share = static_cast<double>(luck_.Below(1000)) / 1000.0;
  shared_.loop.After(weather_.pause_max * share, [this] {
    FindForsaken();
    if (!ended_ && !paused_ && letters_.size() < weather_.open_max) SendOne();
    if (!ended_ || !letters_.empty()) Begin();
  });
}

void MailClients::FindForsaken() {
  for (auto& [token, letter] : letters_) {
    if (letter.node == nullptr) continue;
    if (letter.node->running() && letter.node->life() == letter.life) continue;
    checker_.OnNoAnswer(token);
    OfferLater(token);
  }
}

std::string MailClients::MakeContent(uint64_t token) {
  std::string content =
      format("Message-ID: <t{}@client.test>\r\nSubject: {}\r\n\r\n", token, luck_.Next());
  if (luck_.OneIn(weather_.large_in) && large_ < weather_.large_max) {
    ++large_;
    const uint64_t bytes = luck_.OneIn(weather_.largest_in)
                               ? weather_.large_bytes_max
                               : luck_.Below(weather_.large_bytes_max / 10);
    const uint64_t line_end = luck_.Next();
    const std::string line = format("{:x}{:x}\r\n", luck_.Next(), line_end);
    content.reserve(bytes + line.size());
    // Large mail has both kinds of piece, and is still large when it is stored.
    FillIncompressibly(token, bytes - bytes / 4, content);
    while (content.size() < bytes) content += line;
  }
  for (uint64_t line = luck_.Below(weather_.lines_max); line > 0; --line) {
    const uint64_t text = luck_.Next();
    content += format("{}{:x}\r\n", luck_.OneIn(4) ? "." : "", text);
  }
  return content;
}

HostNode* MailClients::Choose() {
  HostNode* const node = nodes_[luck_.Below(nodes_.size())];
  if (!node->running() || node->paused_until() > shared_.loop.now()) return nullptr;
  return static_cast<MailNode&>(node->inside()).ready() ? node : nullptr;
}

MailClients::Letter& MailClients::NewLetter() {
  const uint64_t token = ++sent_;
  Letter& letter = letters_[token];
  for (uint64_t number = luck_.Between(1, 4); number > 0; --number) {
    letter.recipients.push_back(RecipientOf(token, number, luck_.Below(destinations_)));
  }
  letter.content = MakeContent(token);
  return letter;
}

void MailClients::SendOne() {
  HostNode* const node = Choose();
  if (node == nullptr) return;
  Letter& letter = NewLetter();
  letter.empty = empty_luck_.OneIn(weather_.empty_in);
  if (letter.empty) letter.content = "Received: from client.test by relay.test\r\n";
  letter.pieces = luck_.OneIn(3) ? luck_.Between(2, 3) : 1;
  OfferFirst(*node);
}

void MailClients::Send(HostNode& node, uint64_t bytes,
                       std::function<void(const absl::Status&)> replied) {
  if (!static_cast<MailNode&>(node.inside()).ready()) {
    return replied(absl::UnavailableError("the node is not ready"));
  }
  Letter& letter = NewLetter();
  FillIncompressibly(sent_, bytes, letter.content);
  letter.replied = std::move(replied);
  OfferFirst(node);
}

void MailClients::OfferFirst(HostNode& node) {
  Letter& letter = letters_.at(sent_);
  letter.pieces += letter.content.size() / weather_.piece_bytes_max;
  checker_.OnSubmit(sent_, letter.recipients, letter.content);
  Offer(sent_, node);
}

void MailClients::Offer(uint64_t token, HostNode& node) {
  Letter& letter = letters_.at(token);
  const std::string& content = letter.content;
  std::vector<std::shared_ptr<const std::string>> pieces;
  for (uint64_t piece = 0; piece < letter.pieces; ++piece) {
    const size_t from = content.size() * piece / letter.pieces;
    const size_t to = content.size() * (piece + 1) / letter.pieces;
    pieces.push_back(std::make_shared<const std::string>(content.substr(from, to - from)));
  }
  smtp::FinalFacts facts;
  facts.bytes = content.size();
  facts.content.bytes = content.size();
  facts.content.ends_with_crlf = true;
  facts.has_date = !letter.empty;
  if (!letter.empty) facts.message_id = format("<t{}@client.test>", token);
  ++letter.offers;
  letter.node = &node;
  letter.life = node.life();
  shared_.trace.Note("submits", {node.id().value(), token, letter.recipients.size(), content.size(),
                                 letter.offers});
  auto& mail = static_cast<MailNode&>(node.inside());
  mail.Submit(MakeEnvelope(token, letter.recipients, mail.clock().Now()), std::move(pieces),
              std::move(facts), [this, token](const absl::StatusOr<std::string>& queue_id) {
                OnAnswer(token, queue_id);
              });
}

void MailClients::OnAnswer(uint64_t token, const absl::StatusOr<std::string>& queue_id) {
  Letter& letter = letters_.at(token);
  shared_.trace.Note("answered", {token, static_cast<uint64_t>(queue_id.status().code())});
  checker_.OnAnswer(token, queue_id);
  if (letter.replied) std::exchange(letter.replied, nullptr)(queue_id.status());
  empty_ += queue_id.ok() && letter.empty;
  largest_ += queue_id.ok() && letter.content.size() >= weather_.large_bytes_max;
  auto& mail = static_cast<MailNode&>(letter.node->inside());
  if (queue_id.ok() && luck_.OneIn(12)) {
    mail.HangsUp(*queue_id);
    return OfferLater(token);
  }
  if (queue_id.ok()) mail.GoesOn(*queue_id);
  // What was refused for sure is of no interest, unless an earlier offer may have been taken.
  const bool unknown = absl::IsDeadlineExceeded(queue_id.status());
  if (!queue_id.ok() && (unknown || letter.offers > 1)) return OfferLater(token);
  letters_.erase(token);
}

void MailClients::OfferLater(uint64_t token) {
  letters_.at(token).node = nullptr;
  const double share = static_cast<double>(luck_.Below(1000)) / 1000.0;
  const absl::Duration more = weather_.patience_max - weather_.patience_min;
  shared_.loop.After(weather_.patience_min + more * share, [this, token] { OfferAgain(token); });
}

void MailClients::OfferAgain(uint64_t token) {
  const Letter& letter = letters_.at(token);
  if (letter.empty || letter.offers >= weather_.offers_max) {
    letters_.erase(token);
    return;
  }
  HostNode* const node = Choose();
  if (node == nullptr) return OfferLater(token);
  ++offered_again_;
  Offer(token, *node);
}

}  // namespace holdfast::raft_test
