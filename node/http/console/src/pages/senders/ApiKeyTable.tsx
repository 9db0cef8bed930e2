import { type ApiKey, ApiKeys } from "@proto/users_pb";
import { KeyRound, Plus } from "lucide-react";
import { change, FieldError, useRead } from "@/api";
import { holdfast } from "@/lib";
import { Action, Empty, Loaded, REASON, SenderLink, Table, Text, Time, Warnings } from "@/ui";
import { ShownOnce } from "./userActions";

const { apiKeyAdd, apiKeyList, apiKeyRemove } = ApiKeys.method;

export function AddApiKey({ user }: { user: string }) {
  return (
    <Action
      label="Create key"
      title={`Create an API key for ${user}`}
      icon={Plus}
      method={apiKeyAdd}
      fields={{
        comment: { label: "Used for", maxLength: 200 },
        scopes: {
          label: "May",
          type: "multiple",
          initial: ["send"],
          options: {
            send: "Send mail",
            events: "Read events",
            suppressions: "Manage suppressions",
          },
        },
      }}
      command={({ comment, scopes }) =>
        holdfast("user key add", [user], { scopes: scopes.join(","), note: comment })
      }
      run={async ({ comment, scopes }) => {
        if (scopes.length === 0) throw new FieldError("scopes", "Choose at least one permission.");
        const response = await change(apiKeyAdd, { user, comment, scopes });
        return (
          <>
            <ShownOnce what="key" secret={response.key} />
            <Warnings of={response} />
          </>
        );
      }}
    />
  );
}

function RevokeApiKey({ of: { user, id } }: { of: ApiKey }) {
  return (
    <Action
      label="Revoke"
      title={`Revoke key ${id}`}
      danger
      method={apiKeyRemove}
      fields={{ reason: REASON }}
      command={(values) => holdfast("user key remove", [user, id], values)}
      run={async (values) => {
        await change(apiKeyRemove, { user, id, ...values });
        return "Revoked the key.";
      }}
    >
      All nodes refuse it from the next request on.
    </Action>
  );
}

/** Of one user, or of all. */
export function ApiKeyTable({ user }: { user?: string }) {
  const list = useRead(apiKeyList, { user }, { every: 30_000 });
  return (
    <Loaded query={list}>
      {({ keys }) => (
        <Table
          label="API keys"
          rows={keys}
          rowKey={({ id }) => id}
          empty={
            <Empty title="No API keys" icon={KeyRound}>
              {user ? "Create" : "Open a user, and create"} a key to send mail over HTTP.
            </Empty>
          }
          columns={[
            { title: "ID", cell: ({ id }) => <Text mono>{id}</Text> },
            !user && { title: "User", kind: "grow", cell: (key) => <SenderLink name={key.user} /> },
            { title: "Used for", kind: "grow", cell: ({ comment }) => comment },
            { title: "Scopes", cell: ({ scopes }) => scopes.join(", ") },
            { title: "Created", optional: true, cell: ({ added }) => <Time at={added} /> },
            { title: "By", optional: true, cell: ({ actor }) => actor.split(" ")[0] },
            { title: "Actions", kind: "actions", cell: (key) => <RevokeApiKey of={key} /> },
          ]}
        />
      )}
    </Loaded>
  );
}
