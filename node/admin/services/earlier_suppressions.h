// node/admin/services/earlier_suppressions.h
// Up to release 0.7.0, a manual suppression stopped only mail in streams, and its row does not say
// whether an operator added it or an import did. An imported row may be an opt-out, which must not
// stop password resets. This duty of the control group's leader finds the other rows in the audit
// log, and makes them stop mail outside streams.
// Threads:  it runs in the background context.
// Lifetime: both arguments outlive the duties.
#pragma once

namespace holdfast::node {

class ControlMachine;
class SuppressionFrontend;

void AddSuppressionWidening(SuppressionFrontend& frontend, const ControlMachine& control);

}  // namespace holdfast::node
