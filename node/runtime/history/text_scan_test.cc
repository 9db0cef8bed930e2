// TextScan is tested through StoreSearch, whose results it must not change.
#include "node/runtime/history/text_scan.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <future>
#include <set>

#include "base/random.h"
#include "base/text.h"
#include "base/utf8.h"
#include "node/runtime/history/store_search.h"
#include "node/runtime/history/text_match.h"
#include "node/runtime/history/traced_message.h"

namespace holdfast::node {
namespace {

class TextScanTest : public testing::Test {
 protected:
  using Ids = std::vector<std::string>;

  TextScanTest() { Reset(); }
  void Reset() {
    store_ = nullptr;
    std::filesystem::remove_all(directory_);
    store_ = HistoryStore::Open({.directory = directory_}).value();
    written_.clear();
  }

  static std::string Id(uint64_t number) {
    return queue::QueueId::FromParts(1000 + number, 1, 1).ToString();
  }
  void Write(uint64_t number, admin::MailEvent event) {
    event.set_queue_id(Id(number));
    written_[Id(number)].push_back(event);
    history::LoggedEvent logged;
    logged.set_index(++index_);
    *logged.mutable_event() = std::move(event);
    ASSERT_TRUE(store_->Write({{GroupId(1 + number % 3), {logged}}}, {}).ok());
  }
  // Two sealed segments and a journal, of 300 messages each. Every hundredth is an invoice.
  void WriteInvoices() {
    for (uint64_t number = 0; number < 900; ++number) {
      admin::MailEvent event;
      event.set_type("accepted");
      event.set_subject(number % 100 == 0 ? "Invoice" : "Hello");
      event.set_metadata(std::string(500, 'x'));
      Write(number, event);
      if (number == 299 || number == 599) {
        ASSERT_TRUE(store_->Flush().ok());
      }
    }
  }

  std::string Word() {
    static constexpr auto kWords = std::to_array<std::string_view>(
        {"Smith", "yilmaz", "Yılmaz", "İZMİR", "MÜLLER", "müller", "Иванов", "ДОСТОЕВСКИЙ", "ΟΔΟΣ",
         "οδος", "日本語", "\u212Aelvin", "Waſſer", "quota", "550", "xn--gre-6ka8i"});
    return std::string(kWords.at(random_.Below(kWords.size())));
  }
  std::string Address() {
    const std::string name = Word();
    return format("{}@{}.test", name, Word());
  }
  admin::MailEvent Arrival() {
    admin::MailEvent event;
    event.set_type("accepted");
    if (!random_.OneIn(5)) event.set_sender(Address());
    event.set_subject(Word() + " order");
    event.set_stream(random_.OneIn(2) ? "news" : "");
    event.add_recipients(Address());
    if (random_.OneIn(4)) event.set_from_address(Address());
    if (random_.OneIn(4)) event.add_original_recipients(Address());
    if (random_.OneIn(4)) event.add_archive_copies(Address());
    if (random_.OneIn(4)) {
      event.add_redirects()->set_from(Address());
      event.mutable_redirects(0)->set_to(event.recipients(0));
    }
    return event;
  }
  admin::MailEvent Reply(const std::string& recipient = "") {
    admin::MailEvent event;
    event.set_late(random_.OneIn(4));
    event.set_type(event.late() ? "bounced" : "deferred");
    event.add_recipients(recipient);
    event.set_code(random_.OneIn(4) ? 0 : 450 + random_.Below(3));
    if (!random_.OneIn(4)) event.set_enhanced(format("4.2.{}", random_.Below(3)));
    event.set_text(Word() + " is full");
    return event;
  }
  // Messages arrive out of order, and replies in any later segment.
  void WriteRandom() {
    const uint64_t number =
        random_.OneIn(3) ? random_.Below(written_.size() + 1) : written_.size() + random_.Below(4);
    const auto known = written_.find(Id(number));
    Write(number, known == written_.end() ? Arrival() : Reply(known->second[0].recipients(0)));
  }
  std::string PartOf(std::string text) {
    if (random_.OneIn(2)) text = FoldCase(text);
    text.erase(0, CutUtf8(text, random_.OneIn(2) ? 0 : random_.Below(text.size())).size());
    return std::string(CutUtf8(text, random_.Between(3, 16)));
  }
  admin::TraceRequest RandomRequest() {
    admin::TraceRequest request;
    request.set_messages_max(random_.Between(1, 30));
    for (uint64_t left = random_.Between(1, 2); left > 0; --left) {
      const uint64_t kind = random_.Below(9);
      if (kind == 0) request.set_subject(PartOf(Word() + " order"));
      if (kind == 1) request.set_to(random_.OneIn(5) ? "größe.test" : PartOf(Address()));
      if (kind == 2) request.set_from(random_.OneIn(5) ? "<" : PartOf(Address()));
      if (kind == 3) request.set_address(PartOf(Address()));
      if (kind == 4) *request.mutable_text() += " " + PartOf(Address());
      if (kind == 5) *request.mutable_text() += " " + PartOf(Id(random_.Below(50)));
      if (kind == 6) *request.mutable_text() += " " + PartOf(ReplyOf(Reply()));
      if (kind >= 7) *request.mutable_text() += format(" \"{}\"", PartOf(ReplyOf(Reply())));
    }
    if (random_.OneIn(5)) request.set_stream("news");
    return request;
  }

  // Checks every message that was written, without the store.
  Ids PlainScan(const admin::TraceRequest& request) const {
    SearchCriteria criteria = SearchCriteria::Read(request, "+").value();
    criteria.ResolveAddresses([](const auto&) { return false; });
    Ids ids;
    for (const auto& [id, events] : written_) {
      if (criteria.Match(id, events)) ids.push_back(id);
    }
    return ids;
  }
  admin::TraceResponse Page(StoreSearch& search, const admin::TraceRequest& request,
                            const std::function<bool()>& interrupted) const {
    return search
        .Run(*store_, SearchCriteria::Read(request, "+").value(), absl::InfiniteDuration(),
             interrupted)
        .value();
  }
  Ids AllPages(StoreSearch& search, admin::TraceRequest request) {
    Ids ids;
    do {
      const admin::TraceResponse page =
          Page(search, request, [this] { return ++turns_ % 16 == 0; });
      for (const auto& one : page.messages()) ids.push_back(one.queue_id());
      warnings_.insert(page.warnings().begin(), page.warnings().end());
      request.set_page_token(page.next_page_token());
    } while (!request.page_token().empty());
    return ids;
  }
  static admin::TraceRequest Text(const std::string& text) {
    admin::TraceRequest request;
    request.set_text(text);
    return request;
  }

  const std::string directory_ = testing::TempDir() + "/scanned";
  SystemClock clock_;
  // Each examined message ends a turn.
  StoreSearch search_{clock_, {.misses_max = 1, .turn = {}}};
  std::unique_ptr<HistoryStore> store_;
  std::map<std::string, SearchCriteria::Events, std::greater<>> written_;
  std::set<std::string> warnings_;
  Random random_{0};
  uint64_t index_ = 0;
  uint64_t turns_ = 0;
};

// --gtest_random_seed selects other seeds.
TEST_F(TextScanTest, FindsExactlyWhatAPlainScanFinds) {
  const uint64_t first_seed = 4 * static_cast<uint64_t>(GTEST_FLAG_GET(random_seed));
  size_t found = 0;
  for (uint64_t seed = first_seed; seed < first_seed + 4; ++seed) {
    random_ = Random(seed);
    Reset();
    const TextScanLimits limits{seed % 2 == 0 ? 1000U : 8U, 2000, 4000};
    StoreSearch search(clock_, {.misses_max = 1, .turn = {}, .scan = limits});
    for (int round = 1; round <= 100; ++round) {
      const admin::TraceRequest request = RandomRequest();
      // The second search continues the scan of the first, in a store that has changed.
      for (int repeat = 0; repeat < 2; ++repeat) {
        WriteRandom();
        ASSERT_TRUE(!random_.OneIn(40) || store_->Flush().ok());
        const Ids expected = PlainScan(request);
        ASSERT_EQ(AllPages(search, request), expected)
            << "seed " << seed << ": " << request.Utf8DebugString();
        found += expected.size();
      }
    }
  }
  EXPECT_GT(found, 1000U);
  EXPECT_THAT(warnings_, testing::IsEmpty());
}

TEST_F(TextScanTest, SkipsTheMessagesWithoutTheText) {
  WriteInvoices();
  EXPECT_EQ(AllPages(search_, Text("invoice")).size(), 9U);
  EXPECT_EQ(AllPages(search_, Text("invoice hello")).size(), 0U);
  EXPECT_LT(turns_, 30U);
}

TEST_F(TextScanTest, SearchesWhoseScansDoNotFitTogetherFinishOneAfterAnother) {
  WriteInvoices();
  ManualClock clock(absl::UnixEpoch());
  StoreSearch search(clock, {.misses_max = 1, .turn = {}, .kept_candidates_max = 1000});
  std::list<admin::TraceRequest> running;
  for (int i = 0; i < 5; ++i) running.push_back(Text(format("hello absent{}", i)));
  const auto interrupted = [this] { return ++turns_ % 4 == 0; };
  for (int round = 0; round < 80; ++round) {  // Without a scan, each would need 180.
    clock.Advance(absl::Seconds(1));
    running.remove_if([&](admin::TraceRequest& request) {
      request.set_page_token(Page(search, request, interrupted).next_page_token());
      return request.page_token().empty();
    });
  }
  EXPECT_EQ(running.size(), 0U);
}

TEST_F(TextScanTest, NamesDamagedFilesAndFindsTheRest) {
  WriteInvoices();
  // Each hits the first invoice of its file.
  std::fstream(directory_ + "/000002.sst").seekp(50) << "damage";
  std::fstream(directory_ + "/000003.journal").seekp(50) << "damage";
  std::filesystem::remove(directory_ + "/000001.sst");
  for (int repeat = 0; repeat < 2; ++repeat) {
    EXPECT_EQ(AllPages(search_, Text("invoice")), (Ids{Id(800), Id(700), Id(500), Id(400)}));
    EXPECT_THAT(std::exchange(warnings_, {}),
                testing::ElementsAre(testing::EndsWith("000001.sst cannot be read"),
                                     testing::EndsWith("000002.sst is damaged"),
                                     testing::EndsWith("000003.journal is damaged")));
  }
}

TEST_F(TextScanTest, ALongSearchDelaysOnlyLongOnesAndStopsWhenInterrupted) {
  WriteInvoices();
  StoreSearch other(clock_, {.turn = {}});
  std::atomic<bool> first_has_turn = true;
  std::future<admin::TraceResponse> second;
  const admin::TraceResponse first = Page(search_, Text("absent"), [&] {
    second = std::async(std::launch::async, [&] {
      return Page(other, Text("invoice"), [&] { return first_has_turn.load(); });
    });
    EXPECT_EQ(Page(other, Text("hello"), [] { return true; }).messages_size(), 50);
    first_has_turn = false;
    return true;
  });
  EXPECT_EQ(first.next_page_token(), Id(898));
  EXPECT_EQ(second.get().messages_size(), 9);
}

}  // namespace
}  // namespace holdfast::node
