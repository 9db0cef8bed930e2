import { type ApiKey, ApiKeys } from "@proto/users_pb";
import { KeyRound, Plus } from "lucide-react";
import { change, useMayCall, useRead } from "@/api";
import { holdfast } from "@/lib";
import { Action, Empty, Loaded, Notice, REASON, SenderLink, Table, Text, Time } from "@/ui";
import { ShownOnce } from "./userActions";

const { apiKeyAdd, apiKeyList, apiKeyRemove } = ApiKeys.method;

const checked = (boxes: Record<string, boolean>) =>
  Object.keys(boxes).filter((name) => boxes[name]);

export function AddApiKey({ user }: { user: string }) {
  return (
    <Action
      label="Create key"
      title={`Create an API key for ${user}`}
      icon={Plus}
      method={apiKeyAdd}
      fields={{
        comment: { label: "Used for", maxLength: 200 },
        send: { label: "May send mail", type: "checkbox", initial: true },
        events: { label: "May read events", type: "checkbox" },
        suppressions: { label: "May manage suppressions", type: "checkbox" },
      }}
      command={({ comment, ...boxes }) =>
        holdfast("user key add", [user], { scopes: checked(boxes).join(","), note: comment })
      }
      run={async ({ comment, ...boxes }) => {
        const scopes = checked(boxes);
        if (scopes.length === 0) throw new Error("Choose at least one permission.");
        const { key, warnings } = await change(apiKeyAdd, { user, comment, scopes });
        return <ShownOnce what="key" secret={key} warnings={warnings} />;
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
  const enabled = useMayCall(apiKeyList);
  const list = useRead(apiKeyList, { user }, { enabled, every: 30_000 });
  if (!enabled) return <Notice>Only operators can see API keys.</Notice>;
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
