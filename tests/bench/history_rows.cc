// Fills a history as a busy relay would, for `ops/dev bench search`. It prints each message's id,
// sender, recipient, subject, Message-ID and outcome.
#include <google/protobuf/util/time_util.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <string>
#include <vector>

#include "base/check.h"
#include "base/clock.h"
#include "base/random.h"
#include "base/text.h"
#include "node/runtime/history/history_store.h"
#include "queue/state/queue_types.h"

namespace holdfast::node {
namespace {

constexpr uint32_t kGroups = 12;
constexpr uint64_t kAddresses = 5'000'000;
constexpr uint64_t kSenders = 2'000;
// 50 million messages a month.
constexpr absl::Duration kBetweenMessages = absl::Microseconds(51'840);
constexpr uint64_t kWrittenTogether = 20;

// A third of the addresses are at one provider.
std::string AddressOf(uint64_t number) {
  return format("recipient{}@mail{}.example", number, number % 3 == 0 ? 0 : number % 9973);
}

class Filler {
 public:
  Filler(HistoryStore& store, absl::Time begin) : store_(store), at_(begin) {
    // Events must keep their addresses until Flush().
    parts_.reserve(2 * kWrittenTogether + 2);
  }

  void Add(uint64_t number) {
    at_ += kBetweenMessages;
    const uint32_t group = static_cast<uint32_t>(number % kGroups) + 1;
    const std::string id =
        queue::QueueId::FromParts(static_cast<uint64_t>(absl::ToUnixMillis(at_)),
                                  static_cast<uint32_t>(number % 3) + 1, counter_++)
            .ToString();
    const std::string sender = format("news{}@sender{}.example", rng_.Below(kSenders), 7);
    const std::string message_id = format("<{:016x}.{:08x}@sender7.example>", rng_.Next(), number);
    const std::string to = AddressOf(rng_.Below(kAddresses));
    admin::MailEvent& accepted = NewEvent(group, "accepted", id, sender, message_id, to);
    accepted.set_client(
        format("10.1.{}.{}:{}", rng_.Below(4), rng_.Below(250), 1024 + rng_.Below(60'000)));
    accepted.set_ehlo("app.sender7.example");
    accepted.set_user("billing");
    accepted.set_client_tls("TLSv1.3 TLS_AES_256_GCM_SHA384");
    accepted.set_from_address(sender);
    accepted.set_bytes(1000 + rng_.Below(80'000));
    accepted.set_node_id(number % 3 + 1);
    accepted.set_listener("192.0.2.7:587");
    accepted.set_subject(format("Order no{}x is on its way", rng_.Below(kAddresses)));
    const bool bounces = rng_.Below(50) == 0;
    admin::MailEvent& delivered =
        NewEvent(group, bounces ? "bounced" : "delivered", id, sender, message_id, to);
    delivered.set_destination(to.substr(to.find('@') + 1));
    delivered.set_remote(
        format("mx1.{} [203.0.113.{}]:25", delivered.destination(), rng_.Below(250)));
    delivered.set_code(bounces ? 550 : 250);
    delivered.set_enhanced(bounces ? "5.1.1" : "2.0.0");
    delivered.set_text(bounces ? "No such user"
                               : format("2.0.0 Ok: queued as {:X}", rng_.Next() >> 20));
    delivered.set_tls("TLSv1.3 TLS_AES_256_GCM_SHA384");
    delivered.set_local("192.0.2.11");
    delivered.set_dkim("hf2612._domainkey.sender7.example");
    delivered.set_attempts(1);
    std::puts(format("{}\t{}\t{}\t{}\t{}\t{}", id, sender, to, accepted.subject(), message_id,
                     delivered.type())
                  .c_str());
    if (number % kWrittenTogether == 0) Flush();
  }

  void Flush() {
    const absl::Status written = store_.Write(parts_, {});
    HOLDFAST_CHECK(written.ok()) << written;
    parts_.clear();
  }

 private:
  admin::MailEvent& NewEvent(uint32_t group, const char* type, const std::string& id,
                             const std::string& sender, const std::string& message_id,
                             const std::string& to) {
    GroupEvents& part = parts_.emplace_back();
    part.group = GroupId(group);
    history::LoggedEvent& logged = part.events.emplace_back();
    logged.set_previous(indexes_.at(group));
    logged.set_index(++indexes_.at(group));
    admin::MailEvent& event = *logged.mutable_event();
    event.set_type(type);
    event.set_queue_id(id);
    event.set_sender(sender);
    event.set_message_id(message_id);
    event.add_recipients(to);
    *event.mutable_time() =
        google::protobuf::util::TimeUtil::MicrosecondsToTimestamp(absl::ToUnixMicros(at_));
    return event;
  }

  HistoryStore& store_;
  absl::Time at_;
  Random rng_{7};
  std::array<uint64_t, kGroups + 1> indexes_{};
  uint32_t counter_ = 1;
  std::vector<GroupEvents> parts_;
};

int Main(const std::string& directory, uint64_t count) {
  const SystemClock clock;
  HistoryStoreOptions options;
  options.directory = directory;
  const auto store = HistoryStore::Open(options);
  HOLDFAST_CHECK(store.ok()) << store.status();
  Filler filler(**store, clock.Now() - kBetweenMessages * static_cast<int64_t>(count));
  for (uint64_t i = 0; i < count; ++i) filler.Add(i);
  filler.Flush();
  return 0;
}

}  // namespace
}  // namespace holdfast::node

int main(int argc, char** argv) {
  if (argc != 3) {
    std::fprintf(stderr, "usage: history_rows DIRECTORY MESSAGES\n");
    return 2;
  }
  return holdfast::node::Main(argv[1], std::strtoull(argv[2], nullptr, 10));
}
