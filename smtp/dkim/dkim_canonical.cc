#include "smtp/dkim/dkim_canonical.h"

#include <algorithm>
#include <array>
#include <bit>
#include <cstring>

#include "base/characters.h"
#include "smtp/protocol/byte_classes.h"

namespace holdfast::smtp {
namespace {

constexpr size_t kOutBytes = 16 << 10;
constexpr std::string_view kLineEnd = "\r\n";

bool IsWord(char c) { return !IsBlank(c) && c != '\r' && c != '\n'; }

constexpr size_t kSliceBytes = 8 << 10;

// Canonicalizes text that begins and ends with a word, so that no state is carried in or out.
// Returns the end of the output, or null if there is a bare CR or LF. Runs are copied as whole
// blocks, so kBlockBytes after the end of `text` must be readable, and after the output writable.
char* CollapseBlanks(std::string_view text, char* out) {
  uint64_t after_cr = 0;
  for (size_t at = 0; at < text.size(); at += kBlockBytes) {
    const std::string_view bytes = text.substr(at, kBlockBytes);
    const ByteClasses block = ClassifyBlock(bytes);
    if (block.lf != (block.cr << 1 | after_cr)) return nullptr;
    after_cr = block.cr >> 63;
    // Of several blanks only the last remains, and only if a word follows it.
    const uint64_t blank = block.space | block.tab;
    const uint64_t next_is_no_word = IsWord(*(bytes.data() + bytes.size())) ? 0 : 1;
    const uint64_t dropped = blank & ((blank | block.cr) >> 1 | next_is_no_word << 63);
    const uint64_t kept = ~dropped & (~uint64_t{0} >> (kBlockBytes - bytes.size()));
    char* const first = out;
    for (uint64_t runs = kept; runs != 0; runs &= runs + (runs & -runs)) {
      const int begin = std::countr_zero(runs);
      std::memcpy(out, bytes.data() + begin, kBlockBytes);
      out += std::countr_one(runs >> begin);
    }
    for (uint64_t tabs = block.tab & kept; tabs != 0; tabs &= tabs - 1) {
      first[std::popcount(kept & (tabs - 1) & ~tabs)] = ' ';
    }
  }
  return out;
}

}  // namespace

std::string RelaxedField(std::string_view field) {
  const size_t colon = std::min(field.find(':'), field.size());
  std::string out;
  for (const char c : field.substr(0, colon)) {
    if (IsWord(c)) out.push_back(c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c);
  }
  out.push_back(':');
  // Unfold: within a field, a line ending is always followed by white space.
  bool blank = false;
  const size_t value = out.size();
  for (const char c : field.substr(std::min(colon + 1, field.size()))) {
    if (!IsWord(c)) {
      blank |= IsBlank(c);
      continue;
    }
    if (blank && out.size() > value) out.push_back(' ');
    blank = false;
    out.push_back(c);
  }
  return out;
}

void RelaxedBody::Put(std::string_view text) {
  out_.append(text);
  if (out_.size() >= kOutBytes) Flush();
}

void RelaxedBody::Flush() {
  sink_(out_);
  out_.clear();
}

void RelaxedBody::BeginWord() {
  for (; line_ends_ > 0; --line_ends_) Put(kLineEnd);
  if (blank_) Put(" ");
  blank_ = false;
  has_text_ = true;
}

void RelaxedBody::Feed(std::string_view bytes) {
  std::array<char, kSliceBytes + kBlockBytes> collapsed;
  while (bytes.size() > 2 * kBlockBytes) {
    const std::string_view slice =
        bytes.substr(0, std::min(kSliceBytes, bytes.size() - kBlockBytes));
    bytes.remove_prefix(slice.size());
    const auto begin = std::find_if(slice.begin(), slice.end(), IsWord);
    const auto end = std::find_if(slice.rbegin(), slice.rend(), IsWord).base();
    char* const last = begin < end ? CollapseBlanks({begin, end}, collapsed.data()) : nullptr;
    if (last == nullptr) {
      FeedBytewise(slice);
      continue;
    }
    FeedBytewise({slice.begin(), begin});
    BeginWord();
    Flush();
    sink_({collapsed.data(), last});
    FeedBytewise({end, slice.end()});
  }
  FeedBytewise(bytes);
}

void RelaxedBody::FeedBytewise(std::string_view bytes) {
  auto at = bytes.begin();
  while (at != bytes.end()) {
    if (!IsWord(*at)) {
      if (*at == '\n') {
        ++line_ends_;
        blank_ = false;
      } else if (*at != '\r') {
        blank_ = true;
      }
      ++at;
      continue;
    }
    BeginWord();
    const auto end = std::find_if_not(at, bytes.end(), IsWord);
    Put(std::string_view(at, end));
    at = end;
  }
}

void RelaxedBody::Finish() {
  if (has_text_) Put(kLineEnd);
  Flush();
}

}  // namespace holdfast::smtp
