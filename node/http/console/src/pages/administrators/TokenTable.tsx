import { type Account, Accounts } from "@proto/accounts_pb";
import { KeyRound, Plus } from "lucide-react";
import { change, roleName } from "@/api";
import { holdfast, href } from "@/lib";
import { Action, Age, Badge, Copyable, Empty, REASON, Table, Text, TextLink, Time } from "@/ui";

const { accountTokenAdd, accountTokenRemove } = Accounts.method;

export function AddToken({ accounts }: { accounts: Account[] }) {
  const options = Object.fromEntries(
    accounts.map(({ name, role }) => [name, `${name} (${roleName(role)})`]),
  );
  return (
    <Action
      label="Create token"
      kind="primary"
      icon={Plus}
      method={accountTokenAdd}
      disabled={accounts.length === 0}
      fields={{
        name: { label: "Account", options, half: true },
        days: {
          label: "Valid for (days)",
          type: "number",
          errorsOf: ["lifetimeSeconds"],
          min: 1,
          max: 3650,
          initial: 90,
          required: true,
          half: true,
        },
        comment: { label: "Used for", maxLength: 200 },
      }}
      command={({ name, days, comment }) =>
        holdfast("admin token", [name], { expires: days && `${days}d`, note: comment })
      }
      run={async ({ days = 0, ...rest }) => {
        const { token } = await change(accountTokenAdd, {
          ...rest,
          lifetimeSeconds: BigInt(days * 86_400),
        });
        return (
          <>
            <p>
              Copy the token now; it is not shown again. Send it as{" "}
              <code>Authorization: Bearer</code>.
            </p>
            <Copyable label="Copy the token">{token}</Copyable>
          </>
        );
      }}
    >
      A token has the role of its account.
    </Action>
  );
}

function RevokeToken({ name, id }: { name: string; id: string }) {
  return (
    <Action
      label="Revoke"
      title={`Revoke token ${id}`}
      danger
      method={accountTokenRemove}
      fields={{ reason: REASON }}
      command={({ reason }) => holdfast("admin token", [name], { revoke: id, reason })}
      run={async ({ reason }) => {
        await change(accountTokenRemove, { name, id, reason });
        return "Revoked the token.";
      }}
    >
      Scripts that use it are refused from now on.
    </Action>
  );
}

export function TokenTable({ accounts }: { accounts: Account[] }) {
  return (
    <Table
      label="Tokens"
      rows={accounts.flatMap(({ name, role, tokens }) =>
        tokens.map((token) => ({ ...token, name, role })),
      )}
      rowKey={({ id }) => id}
      empty={
        <Empty title="No tokens" icon={KeyRound}>
          With a token, a script calls the admin API over HTTP. Add an account for the script, then
          create its token.
        </Empty>
      }
      columns={[
        { title: "ID", cell: ({ id }) => <Text mono>{id}</Text> },
        {
          title: "Account",
          kind: "grow",
          cell: ({ name }) => <TextLink href={href("audit", { actor: name })}>{name}</TextLink>,
        },
        { title: "Used for", kind: "grow", cell: ({ comment }) => comment },
        { title: "Role", optional: true, cell: ({ role }) => <Badge>{roleName(role)}</Badge> },
        { title: "Created", optional: true, cell: ({ added }) => <Time at={added} /> },
        { title: "Expires", cell: ({ expires }) => <Age at={expires} /> },
        {
          title: "Actions",
          kind: "actions",
          cell: ({ name, id }) => <RevokeToken name={name} id={id} />,
        },
      ]}
    />
  );
}
