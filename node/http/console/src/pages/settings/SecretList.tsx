import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { type Secret, Secrets } from "@proto/secrets_pb";
import { LockKeyhole, Plus } from "lucide-react";
import { change, useRead } from "@/api";
import { holdfast, toMs } from "@/lib";
import { Action, Badge, type Column, Empty, Loaded, REASON, Status, Table, Text, Time } from "@/ui";

const { secretList, secretRemove, secretSet } = Secrets.method;

/** Adds a secret, or replaces the `existing` one. */
export function SetSecret({ existing }: { existing?: string }) {
  const look = existing
    ? { label: "Replace", title: `Replace ${existing}` }
    : ({ label: "Set secret", kind: "primary", icon: Plus } as const);
  return (
    <Action
      {...look}
      method={secretSet}
      fields={{
        name: {
          label: "Name",
          required: true,
          maxLength: 64,
          when: () => !existing,
          hint: "A secret with this name is replaced.",
        },
        line: {
          errorsOf: ["value"],
          label: "Value",
          type: "password",
          autoComplete: "new-password",
          required: true,
          when: ({ long }) => !long,
        },
        lines: {
          errorsOf: ["value"],
          label: "Value",
          type: "textarea",
          required: true,
          when: ({ long }) => long,
        },
        long: { label: "The value has several lines", type: "checkbox" },
        expires: { label: "Expires", type: "date", half: true, hint: "Holdfast warns in advance." },
        reason: { ...REASON, half: true },
      }}
      command={({ name, expires, reason }) =>
        holdfast("secret set", [existing || name || "NAME"], { expires, reason })
      }
      run={async ({ name, line, lines, expires, reason }) => {
        const { replaced } = await change(secretSet, {
          name: existing ?? name,
          value: new TextEncoder().encode(line || lines.replace(/\n$/, "")),
          expires: expires ? timestampFromDate(new Date(expires)) : undefined,
          reason,
        });
        return `${replaced ? "Replaced" : "Added"} the secret ${existing ?? name}.`;
      }}
    >
      The value is stored encrypted and never shown again. New connections use it at once.
    </Action>
  );
}

function RemoveSecret({ secret: { name, usedBy } }: { secret: Secret }) {
  const force = usedBy.length > 0;
  return (
    <Action
      label="Remove"
      title={`Remove ${name}`}
      kind="danger"
      danger
      method={secretRemove}
      confirm={force ? name : undefined}
      fields={{ reason: REASON }}
      command={({ reason }) => holdfast("secret remove", [name], { force, reason })}
      run={async ({ reason }) => {
        await change(secretRemove, { name, force, reason });
        return `Removed the secret ${name}.`;
      }}
    >
      {force ? (
        <Text>{`The policy uses it for ${usedBy.join(", ")}. Mail that needs it will be deferred.`}</Text>
      ) : (
        "The policy does not use it."
      )}
    </Action>
  );
}

const COLUMNS: Column<Secret>[] = [
  {
    title: "Name",
    cell: ({ name }) => (
      <Text mono clip>
        {name}
      </Text>
    ),
  },
  {
    title: "Used by",
    kind: "wrap",
    cell: ({ usedBy, problem }) =>
      problem ? (
        <Status tone="trouble">{problem}</Status>
      ) : (
        usedBy.join(", ") || <span className="soft">Unused</span>
      ),
  },
  { title: "Set", optional: true, cell: ({ set }) => <Time at={set} /> },
  { title: "By", optional: true, cell: ({ actor }) => actor },
  {
    title: "Expires",
    cell: ({ expires }) =>
      expires && toMs(expires) < Date.now() ? (
        <Badge tone="trouble">Expired</Badge>
      ) : (
        <Time at={expires} />
      ),
  },
  {
    title: "Actions",
    kind: "actions",
    cell: (secret) => (
      <>
        <SetSecret existing={secret.name} />
        <RemoveSecret secret={secret} />
      </>
    ),
  },
];

export function SecretList() {
  return (
    <Loaded query={useRead(secretList, {})}>
      {({ secrets }) => (
        <Table
          label="Secrets"
          columns={COLUMNS}
          rows={secrets}
          rowKey={({ name }) => name}
          empty={
            <Empty icon={LockKeyhole} title="No secrets yet">
              A password that you enter for a provider is stored here.
            </Empty>
          }
        />
      )}
    </Loaded>
  );
}
