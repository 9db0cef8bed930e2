import { Dkim, type DkimKey } from "@proto/dkim_pb";
import { type DomainFinding, type DomainReport, Domains } from "@proto/domains_pb";
import { BadgeCheck } from "lucide-react";
import { useMayCall, usePages, useRead } from "@/api";
import { DNS_CHECK } from "@/features/sending-domains/checks";
import { Findings, Verdict } from "@/features/sending-domains/Findings";
import { here, navigate, to, useParams } from "@/lib";
import {
  Button,
  Card,
  type Column,
  Empty,
  ErrorNotice,
  Loaded,
  Page,
  SearchBox,
  Table,
  Text,
  TextLink,
} from "@/ui";
import { DomainPage } from "./DomainPage";
import { KeyState } from "./Keys";
import { AddKey } from "./keyActions";

const { domainCheck } = Domains.method;
const SUBJECTS = ["SPF", "DKIM", "DMARC"];

interface Row {
  domain: string;
  keys: DkimKey[];
  findings: DomainFinding[];
}

/** The check also knows domains without a key: those that users may send as, and return domains. */
function rowsOf(keys: DkimKey[], reports: DomainReport[]): Row[] {
  const rows = new Map<string, Row>(reports.map((one) => [one.domain, { ...one, keys: [] }]));
  for (const key of keys) {
    const row = rows.get(key.domain) ?? { domain: key.domain, keys: [], findings: [] };
    row.keys.push(key);
    rows.set(key.domain, row);
  }
  return [...rows.values()].sort((a, b) => (a.domain < b.domain ? -1 : 1));
}

const COLUMNS: Column<Row>[] = [
  {
    title: "Domain",
    kind: "grow",
    cell: ({ domain }) => <TextLink href={to.sendingDomain(domain)}>{domain}</TextLink>,
  },
  {
    title: "Keys",
    kind: "wrap",
    cell: ({ keys }) =>
      keys.length > 0 ? (
        <div className="row">
          {keys.map((key) => (
            <KeyState key={key.selector} of={key} />
          ))}
        </div>
      ) : (
        <span className="soft">No key</span>
      ),
  },
];

const CHECKS: Column<Row>[] = [
  ...SUBJECTS.map((title) => ({
    title,
    optional: true,
    cell: ({ findings }: Row) => (
      <Verdict of={findings.filter(({ subject }) => subject === title)} />
    ),
  })),
  { title: "Overall", cell: ({ findings }) => <Verdict of={findings} named /> },
];

function DomainList() {
  const q = useParams().q?.toLowerCase() ?? "";
  const enabled = useMayCall(domainCheck);
  const list = useRead(Dkim.method.dkimList, {}, { every: 30_000 });
  const check = usePages(
    domainCheck,
    {},
    {
      ...DNS_CHECK,
      enabled,
      rows: ({ domains }) => domains,
      next: ({ next }) => (next ? { after: next } : undefined),
    },
  );
  const nodes = check.pages?.[0]?.nodes ?? [];
  const empty = (
    <Empty title={q ? "No domain matches" : "No sending domains yet"} icon={BadgeCheck}>
      {q.includes(".") ? (
        <a href={to.sendingDomain(q)}>
          Check <Text>{q}</Text> anyway
        </a>
      ) : (
        "Add the domain of your From addresses to get its DKIM key and DNS records."
      )}
    </Empty>
  );
  return (
    <Page
      title="Sending domains"
      description="DKIM keys, and the DNS records that receivers check."
      actions={<AddKey />}
    >
      <div className="row">
        <SearchBox label="Find a domain" value={q} onSearch={(q) => navigate(here({ q }))} />
        {enabled && !check.pages && !check.error && <span className="soft">Checking DNS…</span>}
        {check.more && <Button onClick={check.more}>Check more domains</Button>}
      </div>
      <ErrorNotice error={check.error} />
      <Loaded query={list}>
        {({ keys }) => (
          <Table
            label="Sending domains"
            rows={rowsOf(keys, check.data ?? []).filter(({ domain }) => domain.includes(q))}
            rowKey={({ domain }) => domain}
            rowHref={({ domain }) => to.sendingDomain(domain)}
            columns={enabled ? [...COLUMNS, ...CHECKS] : COLUMNS}
            empty={empty}
          />
        )}
      </Loaded>
      {nodes.length > 0 && (
        <Card title="Names and addresses of the nodes" note="These affect all domains.">
          <Findings findings={nodes} />
        </Card>
      )}
    </Page>
  );
}

export default function SendingDomainsPage() {
  const { name } = useParams();
  return name ? <DomainPage key={name} domain={name} /> : <DomainList />;
}
