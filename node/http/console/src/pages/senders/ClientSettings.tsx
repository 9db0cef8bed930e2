import { NodeListener_Tls as Tls } from "@proto/admin_pb";
import type { Endpoint } from "@/features/cluster/endpoints";
import { Listeners } from "@/features/cluster/Listeners";
import { Table, Text } from "@/ui";

const TLS_MODES: Record<Tls, string> = {
  [Tls.TLS_UNKNOWN]: "STARTTLS or SSL/TLS",
  [Tls.NONE]: "None",
  [Tls.STARTTLS]: "STARTTLS",
  [Tls.IMPLICIT]: "SSL/TLS (implicit)",
};

const hostOf = ({ local, ip, hostname }: Endpoint) => (local ? ip : hostname);

/** What to enter in a mail client, besides the user name and the password. */
export function ClientSettings() {
  return (
    <Listeners use="submission">
      {(endpoints) => (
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
          {new Set(endpoints.map(hostOf)).size > 1 && (
            <small>
              Any row works. For failover, enter a name that leads to all nodes and is in their
              certificates.
            </small>
          )}
          {endpoints.some(({ tls }) => tls === Tls.NONE) && (
            <small>
              Without encryption, a port accepts passwords only from the networks in its
              plaintext_auth_from.
            </small>
          )}
        </>
      )}
    </Listeners>
  );
}
