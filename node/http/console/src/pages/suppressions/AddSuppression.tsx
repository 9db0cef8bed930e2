import { SuppressionTable } from "@proto/suppression_pb";
import { Plus } from "lucide-react";
import { change, FieldError } from "@/api";
import { STREAM, USER } from "@/features/choices";
import { CAUSES } from "@/features/suppressions/entries";
import { holdfast, navigate, to } from "@/lib";
import { Action } from "@/ui";

const { suppressionAdd } = SuppressionTable.method;

export function AddSuppression({ initial }: { initial: string }) {
  return (
    <Action
      label="Add suppression"
      submit="Suppress"
      kind="primary"
      icon={Plus}
      method={suppressionAdd}
      fields={{
        address: { label: "Address", required: true, initial, half: true, inputMode: "email" },
        cause: { label: "Cause", options: CAUSES, half: true },
        user: { ...USER, errorsOf: ["owner"], placeholder: "Everybody", half: true },
        stream: {
          ...STREAM,
          options: { "*bulk": "All bulk streams" },
          placeholder: "All; bulk mail for an opt-out",
          half: true,
        },
        note: { label: "Note", maxLength: 200 },
      }}
      command={({ address, ...options }) =>
        holdfast("suppression add", [address || "ADDRESS"], options)
      }
      run={async ({ address, cause, user, stream, note }) => {
        const entry = { address, reason: cause, owner: user || "*", stream, note };
        const { problems, added, removedLater } = await change(suppressionAdd, {
          entries: [entry],
        });
        if (problems[0]) throw new FieldError(problems[0].field, problems[0].text);
        if (removedLater) throw new Error("This suppression was lifted just now. Try again.");
        navigate(to.suppressions(address));
        return added ? `Suppressed ${address}.` : `${address} was already suppressed.`;
      }}
    >
      To add a whole list, use <code>holdfast suppression import</code>.
    </Action>
  );
}
