#include "queue/state/mailing_keys.h"

#include <algorithm>

namespace holdfast::queue {
namespace {

void AppendMailingNumber(uint64_t value, int bytes, std::string& key) {
  for (int i = bytes - 1; i >= 0; --i) key.push_back(static_cast<char>(value >> (8 * i)));
}

void AppendMailingTime(int64_t us, std::string& key) {
  AppendMailingNumber(static_cast<uint64_t>(std::max<int64_t>(us, 0)), 8, key);
}

}  // namespace

std::string MailingKey(KeyFamily family, const QueueId& mailing) {
  return FamilyPrefix(family).append(mailing.text());
}

std::string BatchKey(const QueueId& mailing, uint32_t number) {
  std::string key = MailingKey(KeyFamily::kMailingBatch, mailing);
  AppendMailingNumber(number, 4, key);
  return key;
}

uint32_t BatchNumberOf(std::string_view key) {
  uint32_t number = 0;
  for (const unsigned char byte : key.substr(key.size() - 4)) number = number << 8 | byte;
  return number;
}

std::string MailingMessagesPrefix(const QueueId& mailing) {
  return MailingKey(KeyFamily::kMailingMember, mailing).append(1, 'm');
}

std::string MailingMessageKey(const QueueId& mailing, const QueueId& message) {
  return MailingMessagesPrefix(mailing).append(message.text());
}

std::string FailuresPrefix(const QueueId& mailing) {
  return MailingKey(KeyFamily::kMailingMember, mailing).append(1, 'f');
}

std::string FailureKey(const QueueId& mailing, int64_t ended_us, const QueueId& message,
                       uint32_t recipient) {
  std::string key = FailuresPrefix(mailing);
  AppendMailingTime(ended_us, key);
  key.append(message.text());
  AppendMailingNumber(recipient, 4, key);
  return key;
}

std::string DueMailingKey(int64_t due_us, const QueueId& mailing) {
  std::string key = FamilyPrefix(KeyFamily::kMailingIndex).append(1, 'd');
  AppendMailingTime(due_us, key);
  return key.append(mailing.text());
}

std::string MailingChangesKey() { return FamilyPrefix(KeyFamily::kMailingIndex).append(1, 'c'); }

QueueId LastIdOf(std::string_view key) {
  return QueueId::Parse(key.substr(key.size() - std::min(key.size(), QueueId::kSize)))
      .value_or(QueueId());
}

}  // namespace holdfast::queue
