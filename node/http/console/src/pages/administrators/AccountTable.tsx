import {
  type Account,
  type AccountListResponse,
  ConsoleSession_Kind as Kind,
} from "@proto/accounts_pb";
import { Users } from "lucide-react";
import { roleName, useSession } from "@/api";
import { href, toMs } from "@/lib";
import { Age, Badge, CountLink, Empty, Status, Table, TextLink, Time } from "@/ui";
import { AccountActions } from "./accountActions";

function LoginState({ account }: { account: Account }) {
  const { hasTotp, passwordSet, invitationExpires } = account;
  if (hasTotp) return <Status tone="well">Password and app</Status>;
  if (passwordSet) return <Status tone="attention">Password only</Status>;
  if (!invitationExpires) return <Status tone="neutral">Single sign-on or tokens</Status>;
  if (toMs(invitationExpires) < Date.now())
    return <Status tone="attention">Invitation expired</Status>;
  return (
    <Status tone="info">
      Invitation expires <Age at={invitationExpires} />
    </Status>
  );
}

export function AccountTable({ list }: { list: AccountListResponse }) {
  const session = useSession();
  const isOwn = ({ name }: Account) => name === session?.name && session.kind !== Kind.LINK;
  return (
    <>
      <Table
        label="Accounts"
        rows={list.accounts}
        rowKey={({ name }) => name}
        empty={
          <Empty title="No accounts yet" icon={Users}>
            Add an administrator, so that people can log in without a shell on a node.
          </Empty>
        }
        columns={[
          {
            title: "Name",
            kind: "grow",
            sort: ({ name }) => name,
            cell: (one) => (
              <>
                <TextLink href={href("audit", { actor: one.name })}>{one.name}</TextLink>{" "}
                {isOwn(one) && <Badge tone="info">you</Badge>}
              </>
            ),
          },
          {
            title: "Role",
            sort: ({ role }) => roleName(role),
            cell: ({ role }) => <Badge>{roleName(role)}</Badge>,
          },
          { title: "Login", kind: "wrap", cell: (one) => <LoginState account={one} /> },
          {
            title: "Tokens",
            kind: "number",
            optional: true,
            cell: ({ tokens }) => (
              <CountLink value={tokens.length} href={href("administrators", { tab: "tokens" })} />
            ),
          },
          { title: "Added", optional: true, cell: ({ added }) => <Time at={added} /> },
          {
            title: "Actions",
            kind: "actions",
            cell: (one) => <AccountActions account={one} own={isOwn(one)} />,
          },
        ]}
      />
      {list.totpRequired ? (
        <p className="soft">The policy requires an authenticator app for every password login.</p>
      ) : (
        <p className="soft">
          An authenticator app (TOTP) is optional.{" "}
          <a href={href("settings", { field: "console_requires_totp" })}>
            Require it in the policy
          </a>
        </p>
      )}
    </>
  );
}
