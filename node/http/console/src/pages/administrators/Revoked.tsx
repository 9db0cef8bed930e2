import { Revocations } from "@proto/maintenance_pb";
import { ShieldOff } from "lucide-react";
import { change, useRead } from "@/api";
import { holdfast, href } from "@/lib";
import { Action, Copyable, Empty, Loaded, REASON, Table, TextLink, Time } from "@/ui";

const { certificateRevoke, revocationList } = Revocations.method;

export function RevokeCertificate() {
  return (
    <Action
      label="Revoke a certificate"
      submit="Revoke"
      icon={ShieldOff}
      danger
      method={certificateRevoke}
      fields={{
        name: { label: "Name", required: true, hint: "As in the audit log, after tls:" },
        reason: REASON,
      }}
      command={({ name, reason }) => holdfast("cert revoke", [name || "NAME"], { reason })}
      run={async (values) => {
        await change(certificateRevoke, values);
        return `Revoked ${values.name}.`;
      }}
    >
      All nodes refuse every certificate with this name, and end the sessions of its login links.
    </Action>
  );
}

function AcceptAgain({ name }: { name: string }) {
  return (
    <Action
      label="Accept again"
      title={`Accept ${name} again`}
      method={certificateRevoke}
      fields={{ reason: REASON }}
      command={({ reason }) => holdfast("cert revoke", [name], { undo: true, reason })}
      run={async ({ reason }) => {
        await change(certificateRevoke, { name, reason, undo: true });
        return `${name} is accepted again.`;
      }}
    >
      Its old certificates work again too. If one was lost, issue a certificate with another name
      instead.
    </Action>
  );
}

export function Revoked() {
  const list = useRead(revocationList, {});
  return (
    <Loaded query={list}>
      {({ revocations }) => (
        <Table
          label="Revoked certificates"
          rows={revocations}
          rowKey={({ name }) => name}
          empty={
            <Empty title="No certificate is revoked" icon={ShieldOff}>
              Certificates admit the command line from other machines. To issue one, see:
              <Copyable>holdfast cert admin --help</Copyable>
            </Empty>
          }
          columns={[
            {
              title: "Name",
              kind: "grow",
              cell: ({ name }) => (
                <TextLink href={href("audit", { actor: `tls:${name}` })}>{name}</TextLink>
              ),
            },
            { title: "Revoked by", kind: "grow", cell: ({ actor }) => actor },
            { title: "Revoked", cell: ({ revoked }) => <Time at={revoked} /> },
            { title: "Actions", kind: "actions", cell: ({ name }) => <AcceptAgain name={name} /> },
          ]}
        />
      )}
    </Loaded>
  );
}
