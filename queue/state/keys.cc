#include "queue/state/keys.h"

#include "queue/state/subqueue_rows.h"

namespace holdfast::queue {
namespace {

// The lowest `bytes` of the eight.
inline void AppendNumber(uint64_t value, int bytes, std::string& out) {
  char all[8];
#pragma GCC unroll 8
  for (int i = 0; i < 8; ++i) all[i] = static_cast<char>(value >> ((7 - i) * 8));
  out.append(all + 8 - bytes, static_cast<size_t>(bytes));
}

// Signed times keep their order with the sign bit turned over.
void AppendTime(int64_t us, std::string& out) {
  AppendNumber(static_cast<uint64_t>(us) ^ (uint64_t{1} << 63), 8, out);
}

void AppendName(std::string_view name, std::string& out) {
  out.append(name);
  out.push_back('\0');
}

void AppendSubqueue(const Subqueue& subqueue, std::string& out) {
  AppendNumber(subqueue.unit_class(), 1, out);
  if (subqueue.is_default()) return;
  AppendName(subqueue.stream, out);
  AppendName(subqueue.mailing, out);
}

// Reads fields in order; the first one that is missing makes the key unreadable.
class KeyParser {
 public:
  KeyParser(std::string_view bytes, KeyFamily family) : rest_(bytes) {
    ok_ = rest_.size() >= 2 && rest_[0] == static_cast<char>(family) && rest_[1] == kKeyFormat;
    if (ok_) rest_.remove_prefix(2);
  }

  uint64_t Number(int bytes) {
    uint64_t value = 0;
    for (unsigned char c : Take(bytes)) value = value << 8 | c;
    return value;
  }
  int64_t Time() { return static_cast<int64_t>(Number(8) ^ (uint64_t{1} << 63)); }
  std::string Name() {
    size_t end = rest_.find('\0');
    if (!ok_ || end == std::string_view::npos) {
      ok_ = false;
      return {};
    }
    std::string name(rest_.substr(0, end));
    rest_.remove_prefix(end + 1);
    return name;
  }
  QueueId Id() {
    std::optional<QueueId> id = QueueId::Parse(Take(QueueId::kSize));
    if (!id) ok_ = false;
    return id.value_or(QueueId());
  }
  // What follows the class.
  Subqueue SubqueueOfClass(uint64_t unit_class) {
    if (unit_class == kDefaultClass) return {};
    return {unit_class == kBulkClass, Name(), Name()};
  }
  std::string Bytes(size_t count) { return std::string(Take(count)); }
  bool AtEnd() const { return ok_ && rest_.empty(); }

 private:
  std::string_view Take(size_t bytes) {
    if (!ok_ || bytes > rest_.size()) {
      ok_ = false;
      return {};
    }
    std::string_view taken = rest_.substr(0, bytes);
    rest_.remove_prefix(bytes);
    return taken;
  }
  std::string_view rest_;
  bool ok_;
};

std::string WithId(KeyFamily family, const QueueId& id) {
  std::string key = FamilyPrefix(family);
  key.append(id.text());
  return key;
}

std::string WithNumber(KeyFamily family, uint64_t number) {
  std::string key = FamilyPrefix(family);
  AppendNumber(number, 8, key);
  return key;
}

std::string ListPrefix(UnitList list, uint16_t pool, std::string_view destination) {
  constexpr size_t kOtherBytes = 35;  // Of a whole key.
  std::string key = FamilyPrefix(KeyFamily::kUnitList);
  key.reserve(destination.size() + kOtherBytes);
  AppendNumber(static_cast<uint8_t>(list), 1, key);
  AppendNumber(pool, 2, key);
  AppendName(destination, key);
  return key;
}

std::string SubqueuePrefix(char kind) {
  std::string key = FamilyPrefix(KeyFamily::kSubqueue);
  key.push_back(kind);
  return key;
}

std::string WakePrefix(const Subqueue& subqueue) {
  if (subqueue.is_default()) return FamilyPrefix(KeyFamily::kWake);
  std::string key = SubqueuePrefix('w');
  AppendSubqueue(subqueue, key);
  return key;
}

std::string CopyAgePrefix(uint32_t keep_seconds) {
  std::string key = FamilyPrefix(KeyFamily::kCopyAge);
  AppendNumber(keep_seconds, 4, key);
  return key;
}

KeyRange TimeRange(const std::string& prefix, int64_t from_us, int64_t to_us) {
  KeyRange range{prefix, prefix};
  AppendTime(from_us, range.from);
  AppendTime(to_us, range.to);
  return range;
}

}  // namespace

std::string FamilyPrefix(KeyFamily family) {
  return std::string{static_cast<char>(family), kKeyFormat};
}

KeyRange PrefixRange(std::string prefix) {
  KeyRange range{prefix, std::move(prefix)};
  while (!range.to.empty() && range.to.back() == '\xFF') range.to.pop_back();
  if (!range.to.empty()) ++range.to.back();
  return range;
}

std::string MessageKey(const QueueId& id) { return WithId(KeyFamily::kMessage, id); }

std::string OpenUnitKey(const UnitKey& unit) {
  std::string key = WithId(KeyFamily::kOpenUnit, unit.queue_id);
  AppendNumber(unit.unit, 4, key);
  return key;
}

std::string EndedUnitKey(const UnitKey& unit) {
  std::string key = WithId(KeyFamily::kEndedUnit, unit.queue_id);
  AppendNumber(unit.unit, 4, key);
  return key;
}

KeyRange OpenUnitsOf(const QueueId& id) { return PrefixRange(WithId(KeyFamily::kOpenUnit, id)); }

KeyRange EndedUnitsOf(const QueueId& id) { return PrefixRange(WithId(KeyFamily::kEndedUnit, id)); }

std::string ChunkKey(const QueueId& id, uint32_t ordinal) {
  std::string key = WithId(KeyFamily::kChunk, id);
  AppendNumber(ordinal, 4, key);
  return key;
}

KeyRange ChunksOf(const QueueId& id) { return PrefixRange(WithId(KeyFamily::kChunk, id)); }

std::string RememberedKey(const QueueId& id) { return WithId(KeyFamily::kRemembered, id); }

std::string RememberedRingKey(uint64_t number) {
  return WithNumber(KeyFamily::kRememberedRing, number);
}

std::string UnconfirmedKey(std::string_view sha256) {
  std::string key = FamilyPrefix(KeyFamily::kUnconfirmed);
  key.append(sha256);
  return key;
}

std::string UnconfirmedRingKey(uint64_t number) {
  return WithNumber(KeyFamily::kUnconfirmedRing, number);
}

std::string AuditKey(uint64_t number) { return WithNumber(KeyFamily::kAudit, number); }

std::string StateVersionKey() { return FamilyPrefix(KeyFamily::kStateVersion); }

std::string TotalsKey() { return FamilyPrefix(KeyFamily::kTotals); }

std::string DestinationKey(std::string_view destination, uint16_t pool) {
  std::string key = FamilyPrefix(KeyFamily::kDestination);
  AppendNumber(pool, 2, key);
  AppendName(destination, key);
  return key;
}

std::string WakeKey(int64_t wake_us, std::string_view destination, uint16_t pool) {
  std::string key = FamilyPrefix(KeyFamily::kWake);
  AppendTime(wake_us, key);
  AppendNumber(pool, 2, key);
  AppendName(destination, key);
  return key;
}

std::string EncodeListKey(const ListKey& list_key) {
  std::string key = ListPrefix(list_key.list, list_key.pool, list_key.destination);
  AppendSubqueue(list_key.subqueue, key);
  AppendTime(list_key.due_us, key);
  key.append(list_key.unit.queue_id.text());
  AppendNumber(list_key.unit.unit, 4, key);
  return key;
}

KeyRange ListRange(UnitList list, std::string_view destination, int64_t from_us, int64_t to_us,
                   uint16_t pool) {
  KeyRange range;
  range.from = ListPrefix(list, pool, destination);
  AppendNumber(kDefaultClass, 1, range.from);
  range.to = range.from;
  AppendTime(from_us, range.from);
  AppendTime(to_us, range.to);
  return range;
}

KeyRange ListRange(UnitList list, std::string_view destination) {
  return PrefixRange(ListPrefix(list, kDefaultPool, destination));
}

KeyRange ListRange(UnitList list) {
  std::string prefix = FamilyPrefix(KeyFamily::kUnitList);
  AppendNumber(static_cast<uint8_t>(list), 1, prefix);
  return PrefixRange(std::move(prefix));
}

std::string SubqueueKey(const Subqueue& subqueue) {
  std::string key = SubqueuePrefix('q');
  AppendSubqueue(subqueue, key);
  return key;
}

std::optional<Subqueue> DecodeSubqueueKey(std::string_view bytes) {
  KeyParser parser(bytes, KeyFamily::kSubqueue);
  if (parser.Number(1) != 'q') return std::nullopt;
  Subqueue subqueue = parser.SubqueueOfClass(parser.Number(1));
  if (!parser.AtEnd() || subqueue.is_default()) return std::nullopt;
  return subqueue;
}

KeyRange SubqueuesOfKind(bool bulk) {
  std::string prefix = SubqueuePrefix('q');
  AppendNumber(bulk ? kBulkClass : kTransactionalClass, 1, prefix);
  return PrefixRange(std::move(prefix));
}

std::string SubqueueDestinationKey(std::string_view destination, const Subqueue& subqueue) {
  std::string key = SubqueuePrefix('d');
  AppendName(destination, key);
  AppendSubqueue(subqueue, key);
  return key;
}

KeyRange SubqueuesAt(std::string_view destination) {
  std::string prefix = SubqueuePrefix('d');
  AppendName(destination, prefix);
  return PrefixRange(std::move(prefix));
}

std::string StreamKey(std::string_view stream) {
  std::string key = SubqueuePrefix('s');
  AppendName(stream, key);
  return key;
}

KeyRange WakeRange(const Subqueue& subqueue) { return PrefixRange(WakePrefix(subqueue)); }

std::string WakeKey(const Subqueue& subqueue, int64_t wake_us, std::string_view destination) {
  if (subqueue.is_default()) return WakeKey(wake_us, destination);
  std::string key = WakePrefix(subqueue);
  AppendTime(wake_us, key);
  AppendName(destination, key);
  return key;
}

std::optional<WakeParts> DecodeWakeKey(const Subqueue& subqueue, std::string_view bytes) {
  if (subqueue.is_default()) return DecodeWakeKey(bytes);
  KeyParser parser(bytes, KeyFamily::kSubqueue);
  if (parser.Number(1) != 'w' || parser.SubqueueOfClass(parser.Number(1)) != subqueue) {
    return std::nullopt;
  }
  WakeParts wake;
  wake.wake_us = parser.Time();
  wake.destination = parser.Name();
  if (!parser.AtEnd()) return std::nullopt;
  return wake;
}

KeyRange ReadyRange(const Subqueue& subqueue, std::string_view destination, int64_t from_us,
                    int64_t to_us) {
  std::string prefix = ListPrefix(UnitList::kReady, kDefaultPool, destination);
  AppendSubqueue(subqueue, prefix);
  return TimeRange(prefix, from_us, to_us);
}

std::string EncodeListValue(int64_t expires_us, std::string_view sender_domain) {
  std::string value;
  AppendTime(expires_us, value);
  value.append(sender_domain);
  return value;
}

std::string_view SenderDomainOfListValue(std::string_view bytes) {
  return bytes.size() > 8 ? bytes.substr(8) : std::string_view();
}

std::optional<ListKey> DecodeListKey(std::string_view bytes) {
  KeyParser parser(bytes, KeyFamily::kUnitList);
  ListKey key;
  const uint64_t list = parser.Number(1);
  key.pool = static_cast<uint16_t>(parser.Number(2));
  key.destination = parser.Name();
  key.unit_class = static_cast<uint8_t>(parser.Number(1));
  key.subqueue = parser.SubqueueOfClass(key.unit_class);
  key.due_us = parser.Time();
  key.unit.queue_id = parser.Id();
  key.unit.unit = static_cast<uint32_t>(parser.Number(4));
  if (!parser.AtEnd() || list > static_cast<uint64_t>(UnitList::kHeld)) return std::nullopt;
  key.list = static_cast<UnitList>(list);
  return key;
}

std::optional<int64_t> DecodeListValue(std::string_view bytes) {
  if (bytes.size() < 8) return std::nullopt;
  uint64_t value = 0;
  for (unsigned char c : bytes.substr(0, 8)) value = value << 8 | c;
  return static_cast<int64_t>(value ^ (uint64_t{1} << 63));
}

std::optional<WakeParts> DecodeWakeKey(std::string_view bytes) {
  KeyParser parser(bytes, KeyFamily::kWake);
  WakeParts parts;
  parts.wake_us = parser.Time();
  parts.pool = static_cast<uint16_t>(parser.Number(2));
  parts.destination = parser.Name();
  if (!parser.AtEnd()) return std::nullopt;
  return parts;
}

std::optional<std::string> DecodeDestinationKey(std::string_view bytes) {
  KeyParser parser(bytes, KeyFamily::kDestination);
  parser.Number(2);
  std::string destination = parser.Name();
  if (!parser.AtEnd()) return std::nullopt;
  return destination;
}

std::optional<QueueId> DecodeQueueIdKey(std::string_view bytes) {
  if (bytes.empty()) return std::nullopt;
  KeyParser parser(bytes, static_cast<KeyFamily>(bytes[0]));
  QueueId id = parser.Id();
  if (!parser.AtEnd()) return std::nullopt;
  return id;
}

std::optional<UnitKey> DecodeUnitKey(std::string_view bytes) {
  if (bytes.empty()) return std::nullopt;
  KeyParser parser(bytes, static_cast<KeyFamily>(bytes[0]));
  UnitKey key;
  key.queue_id = parser.Id();
  key.unit = static_cast<uint32_t>(parser.Number(4));
  if (!parser.AtEnd()) return std::nullopt;
  return key;
}

std::optional<ChunkParts> DecodeChunkKey(std::string_view bytes) {
  KeyParser parser(bytes, KeyFamily::kChunk);
  ChunkParts parts;
  parts.queue_id = parser.Id();
  parts.ordinal = static_cast<uint32_t>(parser.Number(4));
  if (!parser.AtEnd()) return std::nullopt;
  return parts;
}

std::optional<uint64_t> DecodeNumberKey(std::string_view bytes) {
  if (bytes.empty()) return std::nullopt;
  KeyParser parser(bytes, static_cast<KeyFamily>(bytes[0]));
  uint64_t number = parser.Number(8);
  if (!parser.AtEnd()) return std::nullopt;
  return number;
}

std::optional<std::string> DecodeUnconfirmedKey(std::string_view bytes) {
  KeyParser parser(bytes, KeyFamily::kUnconfirmed);
  std::string sha256 = parser.Bytes(kFingerprintBytes);
  if (!parser.AtEnd()) return std::nullopt;
  return sha256;
}

std::string EncodeCopyKey(const CopyKey& copy) {
  std::string key = FamilyPrefix(KeyFamily::kCopy);
  AppendName(copy.destination, key);
  AppendTime(copy.ended_us, key);
  key.append(copy.queue_id.text());
  AppendName(copy.address, key);
  return key;
}

std::optional<CopyKey> DecodeCopyKey(std::string_view bytes) {
  KeyParser parser(bytes, KeyFamily::kCopy);
  CopyKey key;
  key.destination = parser.Name();
  key.ended_us = parser.Time();
  key.queue_id = parser.Id();
  key.address = parser.Name();
  if (!parser.AtEnd()) return std::nullopt;
  return key;
}

KeyRange CopiesOf(std::string_view destination, int64_t from_us, int64_t to_us) {
  std::string prefix = FamilyPrefix(KeyFamily::kCopy);
  AppendName(destination, prefix);
  return TimeRange(prefix, from_us, to_us);
}

std::string CopyAgeKey(uint32_t keep_seconds, const CopyKey& copy) {
  std::string key = CopyAgePrefix(keep_seconds);
  AppendTime(copy.ended_us, key);
  AppendName(copy.destination, key);
  key.append(copy.queue_id.text());
  AppendName(copy.address, key);
  return key;
}

std::optional<CopyKey> DecodeCopyAgeKey(std::string_view bytes) {
  KeyParser parser(bytes, KeyFamily::kCopyAge);
  parser.Number(4);
  CopyKey key;
  key.ended_us = parser.Time();
  key.destination = parser.Name();
  key.queue_id = parser.Id();
  key.address = parser.Name();
  if (!parser.AtEnd()) return std::nullopt;
  return key;
}

KeyRange CopiesByAge(uint32_t keep_seconds, int64_t from_us, int64_t to_us) {
  return TimeRange(CopyAgePrefix(keep_seconds), from_us, to_us);
}

std::string SharedContentKey(const BodyRef& first_body) {
  std::string key = WithNumber(KeyFamily::kSharedContent, first_body.index);
  AppendNumber(first_body.ordinal, 4, key);
  return key;
}

std::string KeptDestinationKey(std::string_view destination) {
  std::string key = FamilyPrefix(KeyFamily::kKeptDestination);
  AppendName(destination, key);
  return key;
}

std::optional<std::string> DecodeKeptDestinationKey(std::string_view bytes) {
  KeyParser parser(bytes, KeyFamily::kKeptDestination);
  std::string destination = parser.Name();
  if (!parser.AtEnd()) return std::nullopt;
  return destination;
}

std::string KeptTotalsKey() { return FamilyPrefix(KeyFamily::kKeptTotals); }

std::string RedeliveryJobKey(const QueueId& job) { return WithId(KeyFamily::kRedeliveryJob, job); }

}  // namespace holdfast::queue
