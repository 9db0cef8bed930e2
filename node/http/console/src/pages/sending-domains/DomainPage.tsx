import { Code } from "@connectrpc/connect";
import { Dkim } from "@proto/dkim_pb";
import { Domains } from "@proto/domains_pb";
import { Download, RefreshCw } from "lucide-react";
import { hasCode, useMayCall, useRead } from "@/api";
import { DNS_CHECK } from "@/features/sending-domains/checks";
import { zoneLine } from "@/features/sending-domains/DnsRecords";
import { Findings, Verdict } from "@/features/sending-domains/Findings";
import { download, href, to } from "@/lib";
import { Age, Button, Card, Loaded, Page } from "@/ui";
import { Keys } from "./Keys";
import { AddKey, RotateKeys } from "./keyActions";

const { dkimList } = Dkim.method;
const { domainCheck } = Domains.method;

export function DomainPage({ domain }: { domain: string }) {
  const enabled = useMayCall(domainCheck);
  const check = useRead(domainCheck, { domains: [domain] }, { ...DNS_CHECK, enabled });
  const list = useRead(dkimList, { domain });
  const hasNoKey = hasCode(list.error, Code.NotFound);
  const keys = hasNoKey ? [] : (list.data?.keys ?? []);
  const findings = check.data?.domains[0]?.findings ?? [];
  const keyRecords = keys.flatMap(({ records }) => records);
  const zone = new Set(
    [...keyRecords, ...findings.flatMap(({ publish }) => publish)].map(zoneLine),
  );
  const busy = check.isFetching;
  return (
    <Page
      title={domain}
      parent={{ title: "Sending domains", href: href("sending-domains") }}
      status={findings.length > 0 && <Verdict of={findings} />}
      actions={
        <>
          <a className="button" href={to.search({ from: `@${domain}` })}>
            Show its mail
          </a>
          <a className="button" href={to.audit(domain)}>
            Changes
          </a>
          <Button
            icon={Download}
            disabled={zone.size === 0}
            onClick={() => download(`${domain}.zone`, ...zone)}
          >
            Download records
          </Button>
          <Button
            kind="primary"
            icon={RefreshCw}
            method={domainCheck}
            aria-disabled={busy}
            onClick={() => busy || check.refetch()}
          >
            {busy ? "Checking…" : "Check DNS"}
          </Button>
        </>
      }
    >
      {enabled && (
        <Card title="DNS check" note={check.data && <Age at={check.dataUpdatedAt} />}>
          <Loaded query={check}>
            {() => <Findings findings={findings} omit={keyRecords.map(({ name }) => name)} />}
          </Loaded>
        </Card>
      )}
      <Card
        title="DKIM keys"
        actions={
          <>
            {keys.length > 0 && <RotateKeys domain={domain} />}
            <AddKey domain={domain} />
          </>
        }
      >
        {hasNoKey ? <Keys keys={[]} /> : <Loaded query={list}>{() => <Keys keys={keys} />}</Loaded>}
      </Card>
    </Page>
  );
}
