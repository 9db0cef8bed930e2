// node/backup_mx/hosted/hosted_note.h
// A note of `hosted show` that names a command.
// Threads: a function of its arguments.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "node/common/error_detail.h"
#include "proto/hosted.pb.h"

namespace holdfast::node {

// The note is `text` and `cli_hint`. The console shows `remedy` instead of the hint.
inline void AddHostedNote(const std::string& text, const Remedy& remedy, std::string_view cli_hint,
                          admin::HostedDomainState* state, std::vector<std::string>* notes) {
  notes->push_back(text + std::string(cli_hint));
  admin::ErrorDetail& detail = (*state->mutable_note_details())[notes->back()];
  detail.set_text(text);
  *detail.mutable_remedy() = RemedyMessage(remedy);
}

}  // namespace holdfast::node
