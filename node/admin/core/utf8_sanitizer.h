// node/admin/core/utf8_sanitizer.h
// Admin responses quote remote hosts, clients and files. One byte of invalid UTF-8 would make the
// whole response unparsable, so such bytes are replaced.
// Threads: any; pure.
#pragma once

#include <google/protobuf/message.h>

namespace holdfast::node {

// Applies MendUtf8() and WithoutLoginUser() to every string of the message and of its submessages.
void SanitizeStrings(google::protobuf::Message* message);

}  // namespace holdfast::node
