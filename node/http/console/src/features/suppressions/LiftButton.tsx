import { type SuppressionEntry, SuppressionTable } from "@proto/suppression_pb";
import { change } from "@/api";
import { holdfast } from "@/lib";
import { Action, Facts, Notice, REASON, Time } from "@/ui";
import { CAUSES, isOptOut, scopeText } from "./entries";

const { suppressionRemove } = SuppressionTable.method;

export function LiftButton({ entry }: { entry: SuppressionEntry }) {
  const { owner, stream, reason: cause } = entry;
  const address = entry.address || entry.hash;
  const scope = {
    everybody: owner === "*",
    "trusted-clients": !owner,
    user: owner !== "*" && owner,
  };
  return (
    <Action
      label="Lift"
      title={`Lift the suppression of ${address}`}
      method={suppressionRemove}
      fields={{ reason: { ...REASON, required: isOptOut(cause) } }}
      command={({ reason }) =>
        holdfast("suppression remove", [address], { ...scope, stream, cause, note: reason })
      }
      run={async ({ reason }) => {
        const selection = { address, owner, stream, reason: cause };
        const { rows, policyEntry } = await change(suppressionRemove, { selection, reason });
        if (rows === 0n) throw new Error("This suppression was already lifted or has changed.");
        if (policyEntry)
          return (
            <Notice tone="attention">Lifted, but the policy still suppresses this address.</Notice>
          );
        return `Lifted the suppression of ${address}.`;
      }}
    >
      <Facts
        items={{
          Cause: CAUSES[cause] ?? cause,
          Since: <Time at={entry.since} full />,
          Stops: scopeText(entry),
          Note: entry.note,
        }}
      />
      {isOptOut(cause) && (
        <Notice tone="attention">The recipient opted out. Lift this only at their request.</Notice>
      )}
    </Action>
  );
}
