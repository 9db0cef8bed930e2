import { type Secret, Secrets } from "@proto/secrets_pb";
import { type ReactNode, useRef } from "react";
import { change } from "@/api";
import { closeDialog, FormDialog, Notice, REASON, Text } from "@/ui";
import type { TypedSecret } from "./secrets";

export async function storeSecrets(secrets: TypedSecret[], reason = "") {
  for (const { name, value } of secrets) {
    const bytes = new TextEncoder().encode(value.replace(/\n$/, ""));
    await change(Secrets.method.secretSet, { name, value: bytes, reason });
  }
}

interface Props {
  secrets: TypedSecret[];
  stored: Secret[];
  /** Shown after the change. */
  after: ReactNode;
  back: () => void;
}

/** The review of a form in which only passwords have changed. */
export function ReplaceSecrets({ secrets, stored, after, back }: Props) {
  const isDone = useRef(false);
  const names = [...new Set(secrets.map(({ name }) => name))];
  const uses = stored.filter(({ name }) => names.includes(name)).flatMap(({ usedBy }) => usedBy);
  return (
    <FormDialog
      wide
      title={`Replace ${names.join(", ")}`}
      submit="Apply"
      fields={{ reason: REASON }}
      onClose={() => (isDone.current ? closeDialog() : back())}
      run={async ({ reason }) => {
        await storeSecrets(secrets, reason);
        isDone.current = true;
        return (
          <>
            <Notice tone="well">The new value is stored.</Notice>
            {after}
          </>
        );
      }}
    >
      New connections use the new value at once, and the old one cannot be restored.
      {uses.length > 0 && <Text>{` This affects: ${[...new Set(uses)].join(", ")}.`}</Text>}
    </FormDialog>
  );
}
