import { AccessRole } from "@proto/access_pb";
import { type Account, Accounts, type ConsoleLink } from "@proto/accounts_pb";
import { Plus } from "lucide-react";
import { change, roleName } from "@/api";
import { invitationRoute } from "@/features/login/LoginForm";
import { holdfast } from "@/lib";
import { Action, Copyable, REASON, Text, type TextSpec, Time } from "@/ui";

const { accountAdd, accountChange, accountReset, accountRemove } = Accounts.method;

const ROLE: TextSpec = {
  label: "Role",
  options: {
    viewer: "Viewer: reads status, queue and history",
    helpdesk: "Help desk: also retries mail and lifts suppressions",
    operator: "Operator: everything, including message content",
  },
};

const roleOf = (name: string) => AccessRole[name.toUpperCase() as keyof typeof AccessRole];

function Invitation({ name, link }: { name: string; link: ConsoleLink }) {
  // A node on loopback does not know the tunnel or proxy through which it is reached.
  const url = link.loopbackAddress
    ? new URL(invitationRoute(link.token), location.href).href
    : link.url;
  return (
    <>
      <p>
        Send this link to <Text>{name}</Text>. It works once, until <Time at={link.expires} />, and
        is not shown again.
      </p>
      <Copyable label="Copy the link">{url}</Copyable>
    </>
  );
}

/** The first account should be able to add the others. */
export function AddAccount({ accounts }: { accounts: Account[] }) {
  const hasOperator = accounts.some(({ role }) => role === AccessRole.OPERATOR);
  return (
    <Action
      label="Add administrator"
      submit="Add"
      kind="primary"
      icon={Plus}
      method={accountAdd}
      fields={{
        name: { label: "Name", required: true, maxLength: 64 },
        role: { ...ROLE, initial: hasOperator ? "viewer" : "operator" },
        noPassword: { label: "No password: only single sign-on or tokens", type: "checkbox" },
        reason: REASON,
      }}
      command={({ name, role, noPassword, reason }) =>
        holdfast("admin add", [name || "NAME"], {
          role,
          "no-password": noPassword,
          reason,
        })
      }
      run={async ({ name, role, noPassword, reason }) => {
        const { invitation } = await change(accountAdd, {
          name,
          role: roleOf(role),
          noPassword,
          reason,
        });
        return invitation ? <Invitation name={name} link={invitation} /> : `Added ${name}.`;
      }}
    />
  );
}

export function AccountActions({
  account: { name, role },
  own,
}: {
  account: Account;
  own: boolean;
}) {
  return (
    <>
      <Action
        label="Change role"
        title={`Change the role of ${name}`}
        method={accountChange}
        fields={{ role: { ...ROLE, initial: roleName(role) }, reason: REASON }}
        command={({ role, reason }) => holdfast("admin change", [name], { role, reason })}
        run={async ({ role, reason }) => {
          await change(accountChange, { name, role: roleOf(role), reason });
          return `${name} has the role ${role}.`;
        }}
      >
        This also applies to open sessions and to tokens.{" "}
        {own && "It is your own account: with a lower role, you cannot undo this."}
      </Action>
      <Action
        label="Reset"
        title={`Reset ${name}`}
        danger
        disabled={own}
        method={accountReset}
        fields={{ reason: REASON }}
        command={(values) => holdfast("admin reset", [name], values)}
        run={async (values) => {
          const { invitation } = await change(accountReset, { name, ...values });
          return invitation && <Invitation name={name} link={invitation} />;
        }}
      >
        The password, the authenticator app, all sessions and all tokens stop working. You get a new
        invitation to pass on.
      </Action>
      <Action
        label="Remove"
        title={`Remove ${name}`}
        danger
        disabled={own}
        method={accountRemove}
        fields={{ reason: REASON }}
        command={(values) => holdfast("admin remove", [name], values)}
        run={async (values) => {
          await change(accountRemove, { name, ...values });
          return `Removed ${name}.`;
        }}
      >
        Its sessions and tokens end on all nodes.
      </Action>
    </>
  );
}
