#include "smtp/dns/dnssec_watch.h"

#include <utility>

#include "base/text.h"
#include "smtp/dns/file_words.h"

namespace holdfast::smtp {

bool DnssecWatch::Begin(absl::Duration now, bool has_doubts) {
  MutexLock lock(mutex_);
  if (testing_) return false;
  const bool knows = finding_.state != DnssecFinding::State::kUnknown;
  const absl::Duration interval = knows && !has_doubts ? kTestInterval : kDoubtInterval;
  if (now - last_test_ < interval) return false;
  testing_ = true;
  return true;
}

void DnssecWatch::End(absl::Duration now, DnssecFinding finding) {
  bool changed = false;
  {
    MutexLock lock(mutex_);
    testing_ = false;
    last_test_ = std::exchange(outdated_, false) ? -absl::InfiniteDuration() : now;
    changed = finding.state != finding_.state;
    if (finding.state == DnssecFinding::State::kUnknown) {
      if (changed || silences_ == kSilencesMax || ++silences_ < kSilencesMax) return;
      // The state stays unknown, so mail keeps waiting for each test, which may yet succeed.
      finding.why = "the test queries are not answered";
      changed = true;
    }
    finding_ = finding;
  }
  if (changed && on_change_) on_change_(finding);
}

void DnssecWatch::TestSoon() {
  MutexLock lock(mutex_);
  last_test_ = -absl::InfiniteDuration();
  outdated_ = testing_;
}

bool DnssecWatch::testing() const {
  MutexLock lock(mutex_);
  return testing_;
}

DnssecFinding DnssecWatch::finding() const {
  MutexLock lock(mutex_);
  return finding_;
}

DnssecFinding::State DnssecWatch::state() const {
  MutexLock lock(mutex_);
  return finding_.state;
}

std::string ZoneOfAnchors(std::string_view file_text) {
  std::string_view line;
  while (TakeLine(file_text, line)) {
    // A line that starts with white space continues the previous owner name.
    if (line.empty() || line.front() == ' ' || line.front() == '\t') continue;
    const std::string_view owner = TakeWord(line);
    if (owner.empty() || owner.front() == ';' || owner.front() == '$') continue;
    const std::string zone = NormalName(owner);
    return zone.empty() ? "." : zone;
  }
  return ".";
}

DnssecFinding FindingOf(const DnssecEvidence& evidence) {
  using enum DnssecFinding::State;
  const bool good = !IsUnknown(evidence.validated) && (evidence.secure || !evidence.must_be_signed);
  if (good) return {kWorks, ""};
  if (IsUnknown(evidence.believed)) return {};
  return {kBroken, evidence.why.empty() ? "the responses have no signatures" : evidence.why};
}

}  // namespace holdfast::smtp
