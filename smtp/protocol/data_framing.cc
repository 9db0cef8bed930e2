#include "smtp/protocol/data_framing.h"

#include <algorithm>
#include <bit>

#include "smtp/protocol/byte_classes.h"

namespace holdfast::smtp {
namespace {

// memchr in string_view's clothes: libstdc++ calls it from find(), after checks of its own.
size_t Find(std::string_view text, char c, size_t from = 0) { return text.find(c, from); }

void NoteNulAndEightBit(std::string_view text, ContentFacts& facts) {
  for (size_t at = 0; at < text.size(); at += kBlockBytes) {
    const ByteClasses block = ClassifyBlock(text.substr(at));
    facts.nul |= block.nul != 0;
    facts.eight_bit |= block.eight_bit != 0;
  }
}

// The position of the first dot that follows an LF at or after `from`.
size_t FindDotAfterLf(std::string_view text, size_t from) {
  uint64_t after_lf = 0;
  for (size_t at = from; at < text.size(); at += kBlockBytes) {
    const ByteClasses block = ClassifyBlock(text.substr(at));
    const uint64_t dots = block.dot & (block.lf << 1 | after_lf);
    if (dots != 0) return at + std::countr_zero(dots);
    after_lf = block.lf >> 63;
  }
  return std::string_view::npos;
}

// Lines at the front that need nothing done to them, as nearly all do: each has its CRLF, no other
// CR, and no dot in front. The lengths are without line ends.
struct PlainLines {
  explicit PlainLines(std::string_view text) {
    uint64_t after_cr = 0;
    uint64_t after_lf = 1;
    for (size_t at = 0; at < text.size(); at += kBlockBytes) {
      const ByteClasses block = ClassifyBlock(text.substr(at));
      nul |= block.nul != 0;
      eight_bit |= block.eight_bit != 0;
      const uint64_t odd =
          (block.lf ^ (block.cr << 1 | after_cr)) | (block.dot & (block.lf << 1 | after_lf));
      const uint64_t before_odd = (odd - 1) & ~odd;
      for (uint64_t ends = block.lf & before_odd; ends != 0; ends &= ends - 1) {
        const size_t end = at + std::countr_zero(ends);
        if (bytes == 0) first_bytes = end - 1;
        longest_bytes = std::max(longest_bytes, end - 1 - bytes);
        bytes = end + 1;
      }
      if (odd != 0) return;
      after_cr = block.cr >> 63;
      after_lf = block.lf >> 63;
    }
  }

  size_t bytes = 0;
  size_t first_bytes = 0;
  size_t longest_bytes = 0;
  // In these lines, or in the text shortly after them.
  bool nul = false;
  bool eight_bit = false;
};

}  // namespace

// --- ContentScanner ---

void ContentScanner::Feed(std::string_view bytes, std::string* out) {
  if (bytes.empty()) return;
  if (bare_ == BareLineEnds::kKeep) {
    NoteNulAndEightBit(bytes, facts_);
    Inspect(bytes);
    Deliver(bytes, out);
  } else {
    Normalise(bytes, out);
  }
}

void ContentScanner::Finish(std::string* out) {
  if (!carriage_return_) return;
  carriage_return_ = false;
  facts_.bare_cr = true;
  if (bare_ == BareLineEnds::kNormalise) Deliver("\r\n", out);
}

// Facts about bytes that are delivered as they are.
void ContentScanner::Inspect(std::string_view bytes) {
  while (!bytes.empty()) {
    if (carriage_return_ && bytes.front() != '\n') {
      facts_.bare_cr = true;
      CountText(1);
    }
    const size_t end = Find(bytes, '\n');
    std::string_view text = bytes.substr(0, end);
    const bool after_cr = text.empty() ? carriage_return_ : text.back() == '\r';
    if (after_cr && !text.empty()) text.remove_suffix(1);
    if (Find(text, '\r') != std::string_view::npos) facts_.bare_cr = true;
    CountText(text.size());
    carriage_return_ = after_cr && end == std::string_view::npos;
    if (end == std::string_view::npos) return;
    if (!after_cr) facts_.bare_lf = true;
    line_bytes_ = 0;
    bytes.remove_prefix(end + 1);
  }
}

// The same, with every line end written as CRLF.
void ContentScanner::Normalise(std::string_view bytes, std::string* out) {
  while (!bytes.empty()) {
    if (carriage_return_) {
      carriage_return_ = false;
      const bool bare = bytes.front() != '\n';
      EndLine(bare, out);
      if (!bare) bytes.remove_prefix(1);
      continue;
    }
    if (const PlainLines plain(after_bare_cr_ ? "" : bytes); plain.bytes > 0) {
      facts_.nul |= plain.nul;
      facts_.eight_bit |= plain.eight_bit;
      CountText(plain.first_bytes);
      facts_.longest_line_bytes =
          std::max<uint64_t>(facts_.longest_line_bytes, plain.longest_bytes);
      line_bytes_ = 0;
      Deliver(bytes.substr(0, plain.bytes), out);
      bytes.remove_prefix(plain.bytes);
      continue;
    }
    const size_t end = Find(bytes, '\n');
    std::string_view text = bytes.substr(0, end);
    const bool after_cr = !text.empty() && text.back() == '\r';
    if (after_cr) text.remove_suffix(1);
    NoteNulAndEightBit(text, facts_);
    NormaliseText(text, out);
    if (end == std::string_view::npos) {
      carriage_return_ = after_cr;
      return;
    }
    if (!after_cr) facts_.bare_lf = true;
    EndLine(/*bare_cr=*/false, out);
    bytes.remove_prefix(end + 1);
  }
}

// `text` holds no LF; every CR in it is bare.
void ContentScanner::NormaliseText(std::string_view text, std::string* out) {
  while (!text.empty()) {
    const size_t cr = Find(text, '\r');
    const std::string_view line = text.substr(0, cr);
    if (!line.empty()) after_bare_cr_ = false;
    CountText(line.size());
    Deliver(line, out);
    if (cr == std::string_view::npos) return;
    EndLine(/*bare_cr=*/true, out);
    text.remove_prefix(cr + 1);
  }
}

// A CRLF right behind a bare CR ends the line that the CR has ended already.
void ContentScanner::EndLine(bool bare_cr, std::string* out) {
  if (bare_cr) facts_.bare_cr = true;
  if (bare_cr || !after_bare_cr_) Deliver("\r\n", out);
  after_bare_cr_ = bare_cr;
  line_bytes_ = 0;
}

void ContentScanner::Deliver(std::string_view bytes, std::string* out) {
  if (bytes.empty()) return;
  facts_.bytes += bytes.size();
  const char before = bytes.size() > 1 ? bytes[bytes.size() - 2] : last_delivered_;
  last_delivered_ = bytes.back();
  facts_.ends_with_crlf = before == '\r' && last_delivered_ == '\n';
  if (out != nullptr) out->append(bytes);
}

void ContentScanner::CountText(uint64_t bytes) {
  line_bytes_ += bytes;
  facts_.longest_line_bytes = std::max(facts_.longest_line_bytes, line_bytes_);
}

// --- DataDecoder ---

void DataDecoder::SeeFirstLine(std::string_view bytes) {
  const size_t end = Find(bytes, '\n');
  if (end > 0 && !bytes.empty()) last_of_first_line_ = bytes[std::min(end, bytes.size()) - 1];
  if (end == std::string_view::npos) return;
  lines_ = last_of_first_line_ == '\r' ? FramedBy::kCrLf : FramedBy::kAnyLf;
}

size_t DataDecoder::Feed(std::string_view bytes, std::string* out) {
  if (lines_ == FramedBy::kFirstLine) SeeFirstLine(bytes);
  size_t used = 0;
  while (used < bytes.size() && state_ != State::kDone) {
    const char next = bytes[used];
    switch (state_) {
      case State::kLineStart:
        if (next == '.') {
          state_ = State::kDot;
          ++used;
        } else {
          used += FeedText(bytes.substr(used), out);
        }
        break;
      case State::kDot:  // The dot itself is dropped, whatever follows.
        if (next == '\r') {
          state_ = State::kDotCr;
          ++used;
        } else if (next == '\n' && lines_ == FramedBy::kAnyLf) {
          state_ = State::kDone;
          ++used;
          scanner_.Finish(out);
        } else {
          state_ = State::kText;
        }
        break;
      case State::kDotCr:
        if (next == '\n') {
          state_ = State::kDone;
          ++used;
          scanner_.Finish(out);
        } else {
          scanner_.Feed("\r", out);
          state_ = State::kTextCr;
        }
        break;
      case State::kText:
      case State::kTextCr:
        used += FeedText(bytes.substr(used), out);
        break;
      case State::kDone:
        break;
    }
  }
  return used;
}

// Passes on text up to the next dot behind CRLF, or all of it.
size_t DataDecoder::FeedText(std::string_view bytes, std::string* out) {
  const bool after_cr = state_ == State::kTextCr;
  const auto line_ends_before = [&](size_t i) {
    if (i == 0 || bytes[i - 1] != '\n') return false;
    if (lines_ == FramedBy::kAnyLf) return true;
    return i == 1 ? after_cr : bytes[i - 2] == '\r';
  };
  for (size_t dot = FindDotAfterLf(bytes, 0); dot != std::string_view::npos;
       dot = FindDotAfterLf(bytes, dot)) {
    if (!line_ends_before(dot)) continue;
    scanner_.Feed(bytes.substr(0, dot), out);
    state_ = State::kLineStart;
    return dot;
  }
  scanner_.Feed(bytes, out);
  if (line_ends_before(bytes.size())) {
    state_ = State::kLineStart;
  } else {
    state_ = bytes.back() == '\r' ? State::kTextCr : State::kText;
  }
  return bytes.size();
}

// --- DataEncoder ---

void DataEncoder::Encode(std::string_view bytes, std::string& out) {
  out.reserve(out.size() + bytes.size() + bytes.size() / 64);
  while (!bytes.empty()) {
    if (carriage_return_) {
      carriage_return_ = false;
      const bool bare = bytes.front() != '\n';
      EndLine(bare, out);
      if (!bare) bytes.remove_prefix(1);
      continue;
    }
    if (const PlainLines plain(after_bare_cr_ ? "" : bytes); plain.bytes > 0) {
      out.append(bytes.substr(0, plain.bytes));
      line_start_ = true;
      bytes.remove_prefix(plain.bytes);
      continue;
    }
    const size_t end = Find(bytes, '\n');
    std::string_view text = bytes.substr(0, end);
    const bool after_cr = !text.empty() && text.back() == '\r';
    if (after_cr) text.remove_suffix(1);
    EncodeText(text, out);
    if (end == std::string_view::npos) {
      carriage_return_ = after_cr;
      return;
    }
    EndLine(/*bare_cr=*/false, out);
    bytes.remove_prefix(end + 1);
  }
}

// `text` holds no LF; every CR in it is bare.
void DataEncoder::EncodeText(std::string_view text, std::string& out) {
  while (!text.empty()) {
    if (line_start_ && text.front() == '.') out += '.';
    const size_t cr = Find(text, '\r');
    out.append(text.substr(0, cr));
    if (cr != 0) line_start_ = after_bare_cr_ = false;
    if (cr == std::string_view::npos) return;
    EndLine(/*bare_cr=*/true, out);
    text.remove_prefix(cr + 1);
  }
}

void DataEncoder::EndLine(bool bare_cr, std::string& out) {
  if (bare_cr || !after_bare_cr_) out += "\r\n";
  after_bare_cr_ = bare_cr;
  line_start_ = true;
}

void DataEncoder::Finish(std::string& out) {
  if (carriage_return_ || !line_start_) out += "\r\n";
  carriage_return_ = false;
  line_start_ = true;
}

}  // namespace holdfast::smtp
