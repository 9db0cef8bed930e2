// node/runtime/store/salvage_lists.h
// SalvagedLists collects the unsent recipients of mailings from all groups, and writes them as CSV
// files that `holdfast mailing send --list` reads, with a column for each variable.
// Threads: one. Lifetime: `files` outlives it.
// Limits:  rows wait in temporary files until all columns are known.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "node/runtime/store/salvage_files.h"
#include "proto/salvage.pb.h"

namespace holdfast::node {

class SalvagedLists {
 public:
  explicit SalvagedLists(SalvageFiles& files) : files_(files) {}

  // One group's view of a mailing. The newest state counts.
  void Describe(const command::MailingDefinition& definition, const command::MailingState& state);
  // False: the batch was noted before.
  bool NoteBatch(const std::string& mailing, uint32_t number) {
    return mailings_[mailing].batches.insert(number).second;
  }
  // Writes the first copy of the template that it gets.
  void AddTemplate(const std::string& mailing, std::string_view compiled);
  // Adds a row to mailings/MAILING`suffix`.csv.
  void Add(const std::string& mailing, const std::string& suffix,
           const command::MailingRecipient& recipient);
  // Writes the lists, except those of cancelled mailings. Reports their rows, and missing batches.
  void Finish(salvage::Report* report);

 private:
  struct List {
    std::vector<std::string> columns = {"email"};
    uint32_t rows = 0;
  };
  struct Mailing {
    salvage::Mailing description;
    std::set<uint32_t> batches;
    bool has_template = false;
    std::map<std::string, List> lists;  // By file name.
  };
  void Write(const std::string& name, const List& list);

  SalvageFiles& files_;
  std::map<std::string, Mailing> mailings_;
};

}  // namespace holdfast::node
