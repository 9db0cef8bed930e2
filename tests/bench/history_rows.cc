// Fills a history as a busy relay would, and searches it, to measure the disk space per message and
// the query time. Run manually:
//
//   build/bin/tests/bench/history_rows DIRECTORY 2000000
#include <google/protobuf/util/time_util.h>

#include <algorithm>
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

std::string AddressOf(uint64_t number) {
  return format("recipient{}@mail{}.example", number, number % 9973);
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
    admin::MailEvent& delivered = NewEvent(group, "delivered", id, sender, message_id, to);
    delivered.set_destination(to.substr(to.find('@') + 1));
    delivered.set_remote(
        format("mx1.{} [203.0.113.{}]:25", delivered.destination(), rng_.Below(250)));
    delivered.set_code(250);
    delivered.set_enhanced("2.0.0");
    delivered.set_text(format("2.0.0 Ok: queued as {:X}", rng_.Next() >> 20));
    delivered.set_tls("TLSv1.3 TLS_AES_256_GCM_SHA384");
    delivered.set_local("192.0.2.11");
    delivered.set_dkim("hf2612._domainkey.sender7.example");
    delivered.set_attempts(1);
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
    logged.set_previous(index_);
    logged.set_index(++index_);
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
  uint64_t index_ = 0;
  uint32_t counter_ = 1;
  std::vector<GroupEvents> parts_;
};

void Search(const HistoryStore& store, const char* when) {
  const SystemClock clock;
  Random rng(11);
  std::vector<double> ms;
  size_t found = 0;
  for (int i = 0; i < 200; ++i) {
    const absl::Duration begin = clock.SinceBoot();
    const Term to = *ReadTerm(TermKind::kTo, AddressOf(rng.Below(kAddresses)));
    const absl::Status status =
        store.Find(to, "", absl::InfinitePast(), [&](const std::string& id) {
          const auto message = store.ReadMessage(id, 100);
          HOLDFAST_CHECK(message.ok() && message->events.size() == 2) << id;
          ++found;
          return true;
        });
    HOLDFAST_CHECK(status.ok()) << status;
    ms.push_back(absl::ToDoubleMilliseconds(clock.SinceBoot() - begin));
  }
  std::printf("%s: first %.1f ms", when, ms.front());
  std::sort(ms.begin(), ms.end());
  std::printf(", median %.1f ms, longest %.1f ms; %zu messages of 200 recipients\n",
              ms[ms.size() / 2], ms.back(), found);
}

int Main(const std::string& directory, uint64_t count) {
  const SystemClock clock;
  HistoryStoreOptions options;
  options.directory = directory;
  {
    auto store = HistoryStore::Open(options);
    HOLDFAST_CHECK(store.ok()) << store.status();
    const absl::Duration begin = clock.SinceBoot();
    Filler filler(**store, clock.Now() - kBetweenMessages * static_cast<int64_t>(count));
    for (uint64_t i = 0; i < count; ++i) filler.Add(i);
    filler.Flush();
    const double us = absl::ToDoubleMicroseconds(clock.SinceBoot() - begin);
    HOLDFAST_CHECK((*store)->Flush().ok());
    std::printf("%llu messages, %.0f bytes on disk each, %.1f us to make and write\n",
                static_cast<unsigned long long>(count),
                static_cast<double>((*store)->bytes()) / static_cast<double>(count),
                us / static_cast<double>(count));
  }
  auto store = HistoryStore::Open(options);
  HOLDFAST_CHECK(store.ok()) << store.status();
  Search(**store, "after a start");
  Search(**store, "again");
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
