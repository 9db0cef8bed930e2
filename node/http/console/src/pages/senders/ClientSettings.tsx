import { Acme, type AcmeName, AcmeName_State } from "@proto/acme_pb";
import { NodeListener_Tls as Tls } from "@proto/admin_pb";
import { useRead } from "@/api";
import { type Endpoint, sharedEndpoints } from "@/features/cluster/endpoints";
import { Listeners } from "@/features/cluster/Listeners";
import { Loading, Table, Text } from "@/ui";

const TLS_MODES: Record<Tls, string> = {
  [Tls.TLS_UNKNOWN]: "STARTTLS or SSL/TLS",
  [Tls.NONE]: "None",
  [Tls.STARTTLS]: "STARTTLS",
  [Tls.IMPLICIT]: "SSL/TLS (implicit)",
};

const hostOf = ({ local, ip, hostname }: Endpoint) => (local ? ip : hostname);

function Servers({ ofNodes, names }: { ofNodes: Endpoint[]; names: AcmeName[] }) {
  const sharedNames = names.filter(({ nodeId }) => nodeId === 0n);
  const shared = sharedNames.flatMap(({ name }) => sharedEndpoints(ofNodes, name));
  const endpoints = shared.length > 0 ? shared : ofNodes;
  const uncertified = sharedNames.filter(
    ({ expires, state }) => !expires && state !== AcmeName_State.IMPORTED,
  );
  return (
    <>
      <Table
        label="SMTP servers"
        rows={endpoints}
        rowKey={({ hostname, port }) => `${hostname} ${port}`}
        columns={[
          {
            title: "SMTP server",
            kind: "wrap",
            cell: (one) => <Text mono>{hostOf(one)}</Text>,
          },
          { title: "Port", cell: ({ port }) => <Text mono>{String(port)}</Text> },
          { title: "Encryption", cell: ({ tls }) => TLS_MODES[tls] },
        ]}
      />
      {shared.length > 0 && uncertified.length > 0 && (
        <small>
          There is no certificate for {uncertified.map(({ name }) => name).join(", ")} yet, so
          clients that verify it cannot connect.
        </small>
      )}
      {shared.length === 0 && new Set(endpoints.map(hostOf)).size > 1 && (
        <small>
          Each row is a single node. For failover, enter a name that leads to all nodes and is in
          their certificates.
        </small>
      )}
      {endpoints.some(({ tls }) => tls === Tls.NONE) && (
        <small>
          Without encryption, a port accepts passwords only from the networks in its
          plaintext_auth_from.
        </small>
      )}
    </>
  );
}

/** What to enter in a mail client, besides the user name and the password. */
export function ClientSettings() {
  const { data, isFetched } = useRead(Acme.method.acmeStatus, {}, { every: 30_000 });
  if (!isFetched) return <Loading />;
  return <Listeners>{(all) => <Servers ofNodes={all} names={data?.names ?? []} />}</Listeners>;
}
