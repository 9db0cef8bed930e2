import { type LoginBlock, LoginBlocks } from "@proto/users_pb";
import { LockOpen } from "lucide-react";
import { change, useRead } from "@/api";
import { holdfast, plural, to } from "@/lib";
import { Action, Age, Empty, Loaded, REASON, SenderLink, Table, TextLink } from "@/ui";

const { blockList, blockClear } = LoginBlocks.method;

/** In place of a network, for clients whose address is unknown. */
const UNNAMED = "-";

/** Of one network, or all. */
export function ClearBlocks({ network }: { network?: string }) {
  return (
    <Action
      label={network ? "Unblock" : "Unblock all"}
      title={`Unblock ${network ?? "all clients"}`}
      method={blockClear}
      fields={{ reason: { ...REASON, hint: "Recorded in the node's log." } }}
      command={(values) => holdfast("auth blocks clear", network ? [network] : [], values)}
      run={async (values) => {
        const { cleared } = await change(blockClear, { network, ...values });
        return `Cleared ${plural(cleared, "block")}.`;
      }}
    >
      A client that still has a wrong password is soon blocked again.
    </Action>
  );
}

function blockedName({ user }: LoginBlock) {
  if (!user)
    return <span className="soft">{user === undefined ? "All users" : "An unknown name"}</span>;
  const account = user.split(":")[1];
  return account ? `${account} (console)` : <SenderLink name={user} />;
}

export function BlockTable() {
  const list = useRead(blockList, {});
  return (
    <Loaded query={list}>
      {({ blocks }) => (
        <Table
          label="Login blocks"
          rows={blocks}
          rowKey={({ network, user, until }) => `${network} ${user || `${user} ${until?.nanos}`}`}
          empty={
            <Empty title="No client is blocked" icon={LockOpen}>
              A client appears here after repeated{" "}
              <a href={to.search({ status: "login_failed" })}>failed logins</a>.
            </Empty>
          }
          columns={[
            {
              title: "Client",
              kind: "grow",
              cell: ({ network }) =>
                network === UNNAMED ? (
                  "No particular address"
                ) : (
                  <TextLink mono href={to.search({ client: network })}>
                    {network}
                  </TextLink>
                ),
            },
            { title: "Blocked for", kind: "grow", cell: blockedName },
            {
              title: "Failures",
              kind: "number",
              optional: true,
              sort: ({ failures }) => failures,
              cell: ({ failures }) => failures,
            },
            {
              title: "Last failure",
              optional: true,
              cell: ({ lastFailure }) => <Age at={lastFailure} />,
            },
            { title: "Ends", cell: ({ until }) => <Age at={until} /> },
            {
              title: "Actions",
              kind: "actions",
              cell: ({ network }) => network !== UNNAMED && <ClearBlocks network={network} />,
            },
          ]}
        />
      )}
    </Loaded>
  );
}
