// ops/cli/postfix/postfix_output.h
// Writes a policy or a node file, grouped by subject, with a source comment for each part. The
// result is validated by the node's own reader: a part that it rejects is left out, and its Postfix
// line is noted as not possible with the reader's message. If the policy is too large, the longest
// recipient lists are reduced to postmaster.
// Threads: thread-compatible. Pure.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "node/config/config_reader.h"
#include "ops/cli/postfix/postfix_notes.h"

namespace holdfast::cli {

// "text" with its quotes, for protobuf's text format.
std::string PostfixQuoted(std::string_view text);

class PostfixOutput {
 public:
  using Check = std::function<std::vector<node::ConfigProblem>(const std::string& text)>;

  // A line of a part that can be dropped by itself, such as one recipient of a domain.
  struct Item {
    std::string text;
    PostfixEntry from;
  };

  // `subject` is the heading comment; subjects appear in the order of their first use. `text` may
  // have several lines. Items are inserted before its last line.
  void Add(std::string_view subject, std::string text, const PostfixEntry& from,
           std::vector<Item> items = {});
  // Adds a field to a message that appears only once, such as "limits".
  void AddField(std::string_view subject, std::string_view message, std::string field,
                const PostfixEntry& from);

  // `head` are comments.
  std::string Finish(std::string_view head, const Check& check, PostfixNotes* notes);

 private:
  struct Part {
    std::string text;
    PostfixEntry from;  // Without a name: each item has its own source.
    std::vector<Item> items;
    bool IsEmpty() const;
  };
  struct LineOrigin {  // The origin of an output line.
    Part* part;
    Item* item;
  };

  // Text with the origins of its lines.
  struct Page {
    std::string text;
    int line = 1;  // The line being written.
    std::map<int, LineOrigin> origins;
    void Put(std::string_view more, const LineOrigin& line_origin);
  };

  // Shortens the text by that many bytes. False: nothing more can be dropped.
  bool Shorten(size_t bytes, PostfixNotes* notes);
  Page Write(std::string_view head);
  static void WritePart(Part* part, Page* page);
  // False: nothing was left out.
  static bool LeaveOut(const std::vector<node::ConfigProblem>& problems,
                       const std::map<int, LineOrigin>& origins, PostfixNotes* notes);

  std::vector<Part>& PartsOf(std::string_view subject);

  std::vector<std::pair<std::string, std::vector<Part>>> subjects_;
};

}  // namespace holdfast::cli
