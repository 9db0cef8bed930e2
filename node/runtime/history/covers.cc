#include "node/runtime/history/covers.h"

#include <algorithm>
#include <iterator>

namespace holdfast::node {
namespace {

using history::Gap;
using history::GroupCover;

void Set(std::vector<Gap> gaps, GroupCover* cover) {
  cover->mutable_gaps()->Assign(gaps.begin(), gaps.end());
}

}  // namespace

void AddGap(uint64_t first, uint64_t last, absl::Time to, GroupCover* cover) {
  if (last < first) return;
  Gap gap;
  gap.set_first(first);
  gap.set_last(last);
  gap.set_from_us(cover->reached_us());
  gap.set_to_us(absl::ToUnixMicros(to));
  const int count = cover->gaps_size();
  Gap* const before = count == 0 ? nullptr : cover->mutable_gaps(count - 1);
  // Gaps are added in log order.
  if (before != nullptr && (before->last() + 1 >= first || count >= kGapsMax)) {
    before->set_last(std::max(before->last(), last));
    before->set_to_us(std::max(before->to_us(), gap.to_us()));
    return;
  }
  *cover->add_gaps() = gap;
}

void Reach(uint64_t index, absl::Time now, GroupCover* cover) {
  if (index <= cover->reached()) return;
  cover->set_reached(index);
  cover->set_reached_us(absl::ToUnixMicros(now));
}

void FillGap(uint64_t first, uint64_t last, GroupCover* cover) {
  std::vector<Gap> left;
  for (const Gap& gap : cover->gaps()) {
    if (gap.last() < first || gap.first() > last) {
      left.push_back(gap);
      continue;
    }
    if (gap.first() < first) {
      left.push_back(gap);
      left.back().set_last(first - 1);
    }
    if (gap.last() > last) {
      left.push_back(gap);
      left.back().set_first(last + 1);
    }
  }
  Set(std::move(left), cover);
}

void ForgetGaps(absl::Time time, GroupCover* cover) {
  std::vector<Gap> left;
  std::copy_if(cover->gaps().begin(), cover->gaps().end(), std::back_inserter(left),
               [time](const Gap& gap) { return absl::FromUnixMicros(gap.to_us()) >= time; });
  if (static_cast<int>(left.size()) != cover->gaps_size()) Set(std::move(left), cover);
}

const Gap* GapWithin(uint64_t first, uint64_t last, const GroupCover& cover) {
  for (const Gap& gap : cover.gaps()) {
    if (gap.last() >= first && gap.first() <= last) return &gap;
  }
  return nullptr;
}

EntryRange KnownPart(EntryRange asked, const GroupCover& cover) {
  asked.last = std::min(asked.last, cover.reached());
  while (!asked.empty()) {
    const Gap* const gap = GapWithin(asked.first, asked.last, cover);
    if (gap == nullptr) break;
    if (gap->first() > asked.first) {
      asked.last = gap->first() - 1;
      break;
    }
    asked.first = gap->last() + 1;
  }
  return asked;
}

}  // namespace holdfast::node
