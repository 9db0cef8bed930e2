#include <gtest/gtest.h>

#include <string>

#include "node/outbound/render/template_cache.h"

namespace holdfast::node {
namespace {

smtp::MessageTemplate TemplateOfSize(size_t bytes) {
  smtp::Draft draft;
  draft.from.address = "news@shop.example";
  draft.text = std::string(bytes, 'x');
  return *smtp::MessageTemplate::Compile(draft, {});
}

raft::BodyKey KeyInGroup(uint32_t group) { return {GroupId(group), 7, 1, 0}; }

TEST(TemplateCacheTest, EvictsTheLeastRecentlyUsed) {
  const smtp::MessageTemplate parsed = TemplateOfSize(1000);
  TemplateCache cache(2 * parsed.memory_bytes());
  cache.Add(KeyInGroup(1), parsed);
  cache.Add(KeyInGroup(2), parsed);
  cache.Add(KeyInGroup(2), parsed);
  EXPECT_TRUE(cache.Find(KeyInGroup(1)));
  cache.Add(KeyInGroup(3), parsed);
  EXPECT_TRUE(cache.Find(KeyInGroup(1)));
  EXPECT_FALSE(cache.Find(KeyInGroup(2)));
  EXPECT_TRUE(cache.Find(KeyInGroup(3)));
}

TEST(TemplateCacheTest, DoesNotKeepATemplateAboveItsLimit) {
  TemplateCache cache(10'000);
  cache.Add(KeyInGroup(1), TemplateOfSize(20'000));
  EXPECT_FALSE(cache.Find(KeyInGroup(1)));
  cache.Add(KeyInGroup(2), TemplateOfSize(100));
  EXPECT_TRUE(cache.Find(KeyInGroup(2)));
}

}  // namespace
}  // namespace holdfast::node
