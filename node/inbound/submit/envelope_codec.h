// node/inbound/submit/envelope_codec.h
// The meeting point of smtp's envelopes and queue's: one translation each way.
// Threads: pure functions.
#pragma once

#include <cstdint>

#include "base/strong_id.h"
#include "proto/command.pb.h"
#include "smtp/client/transaction.h"
#include "smtp/server/envelope.h"

namespace holdfast::node {

class PolicySnapshot;

// `header_bytes`: up to and including the empty line; 0 when it was not found.
void EncodeEnvelope(const smtp::Envelope& envelope, const smtp::FinalFacts& facts,
                    uint64_t header_bytes, command::Envelope* out);
// Who vouches for the message, and what the record has of it besides: for groups at state version 2
// or later. `node`: this one.
void EncodeOrigin(const smtp::Envelope& envelope, const smtp::FinalFacts& facts, NodeId node,
                  command::Envelope* out);

// Everything of an outgoing transaction but its recipients.
smtp::Transaction TransactionOf(const command::Envelope& envelope);
smtp::TransactionRecipient RecipientOf(const command::Recipient& recipient);

// Appends `address` unless it is there already. Its destination follows the policy's routes.
void AddRecipient(const PolicySnapshot& policy, const smtp::Path& address, bool is_copy,
                  google::protobuf::RepeatedPtrField<command::Recipient>* recipients);
// Unless it is there already.
void AddRuleName(const std::string& name, command::AppliedRules* rules);
// Adds the archive copies and the record of the rules, and applies the routes of single addresses.
void EncodeRules(const smtp::RuleEffects& effects, const PolicySnapshot& policy,
                 command::Envelope* out);

}  // namespace holdfast::node
