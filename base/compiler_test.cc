// Faults of compilers that the options in .bazelrc avoid.
#include <gtest/gtest.h>

namespace holdfast {
namespace {

class CountedObject {
 public:
  explicit CountedObject(int* alive) : alive_(alive) { ++*alive_; }
  CountedObject(const CountedObject&) = delete;
  ~CountedObject() { --*alive_; }
  bool ok() const { return true; }

 private:
  int* alive_;
};

TEST(CompilerTest, ARangeDestroysOnlyTheTemporariesThatItHasConstructed) {
  int alive = 0;
  // In this order, a wrongly destroyed object still has its pointer.
  for (const bool constructs : {true, false}) {
    for (const bool value : {constructs && CountedObject(&alive).ok()})
      EXPECT_EQ(value, constructs);
    EXPECT_EQ(alive, 0);
  }
}

}  // namespace
}  // namespace holdfast
