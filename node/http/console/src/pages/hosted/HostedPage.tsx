import { Hosted, type HostedDomainState } from "@proto/hosted_pb";
import { ConcernTarget_Kind as Kind } from "@proto/overview_pb";
import { useOverview, usePages } from "@/api";
import { Concerns } from "@/features/overview/Concerns";
import { here, href, navigate, plural, to, useParams } from "@/lib";
import {
  Age,
  Card,
  type Column,
  CountLink,
  Empty,
  Loaded,
  Page,
  SearchBox,
  Segments,
  Table,
  Text,
  TextLink,
} from "@/ui";
import { DomainPage } from "./DomainPage";
import { EditDomain } from "./domainActions";
import { StateBadge } from "./StateBadge";

const nameOf = ({ settings }: HostedDomainState) => settings?.domain ?? "";
const primaryOf = ({ settings }: HostedDomainState) => settings?.primary ?? "";
const routeOf = (row: HostedDomainState) => to.hostedDomain(nameOf(row));

const COLUMNS: Column<HostedDomainState>[] = [
  {
    title: "Domain",
    kind: "grow",
    sort: nameOf,
    cell: (row) => <TextLink href={routeOf(row)}>{nameOf(row)}</TextLink>,
  },
  { title: "State", cell: (row) => <StateBadge of={row} /> },
  {
    title: "Primary",
    kind: "grow",
    optional: true,
    sort: primaryOf,
    cell: (row) => (
      <TextLink href={href("hosted", { primary: primaryOf(row) })}>{primaryOf(row)}</TextLink>
    ),
  },
  { title: "Profile", optional: true, cell: ({ settings }) => settings?.profile || "default" },
  {
    title: "Recipients",
    kind: "number",
    cell: (row) => (row.hasRecipientList ? row.recipients : <span className="soft">No list</span>),
  },
  {
    title: "Queued",
    kind: "number",
    sort: (row) => row.waitingMessages,
    cell: (row) => (
      <CountLink value={row.waitingMessages} href={to.queue({ destination: nameOf(row) })} />
    ),
  },
  {
    title: "Down for",
    kind: "number",
    optional: true,
    cell: (row) => <Age at={row.downSince ?? row.unreachableSince} bare />,
  },
  {
    title: "First expiry",
    kind: "number",
    optional: true,
    cell: (row) => <Age at={row.firstExpiry} />,
  },
];

function Outages() {
  const { data } = useOverview();
  const concerns = data?.concerns.filter(({ target }) => target?.kind === Kind.PRIMARY) ?? [];
  return (
    concerns.length > 0 && (
      <Card title="Outages">
        <Concerns concerns={concerns} />
      </Card>
    )
  );
}

function DomainList() {
  const { q = "", down, primary } = useParams();
  const text = q.toLowerCase();
  const query = usePages(
    Hosted.method.hostedList,
    { down: Boolean(down), unreachable: true, primary },
    {
      rows: ({ domains }) =>
        domains.filter((row) => `${nameOf(row)} ${primaryOf(row)}`.includes(text)),
      next: ({ next }) => (next ? { after: next } : undefined),
    },
  );
  const total = query.pages?.[0]?.total;
  const empty = total ? (
    <Empty title="No domain matches">
      <a href={href("hosted")}>Show all</a>
    </Empty>
  ) : (
    <Empty title="No hosted domains yet">
      Add a domain, and then name this cluster in its MX records. Load many with{" "}
      <code>holdfast hosted import FILE</code>.
    </Empty>
  );
  return (
    <Page
      title="Hosted domains"
      description="Their mail is accepted from anybody, and waits here while their primary server is down."
      actions={<EditDomain />}
    >
      <Outages />
      <div className="row">
        <SearchBox
          label="Find a domain or primary"
          value={q}
          onSearch={(value) => navigate(here({ q: value }))}
        />
        <Segments
          label="State"
          options={{ "": "All", yes: "Down or unreachable" }}
          value={down ? "yes" : ""}
          onChange={(value) => navigate(here({ down: value }))}
        />
        {primary && (
          <span>
            Of <Text>{primary}</Text> · <a href={here({ primary: undefined })}>All primaries</a>
          </span>
        )}
        {total !== undefined && <span className="soft push">{plural(total, "domain")} in all</span>}
      </div>
      <Loaded query={query}>
        {(rows) => (
          <Table
            label="Hosted domains"
            rows={rows}
            columns={COLUMNS}
            rowKey={nameOf}
            rowHref={routeOf}
            more={query.more}
            empty={empty}
          />
        )}
      </Loaded>
    </Page>
  );
}

export default function HostedPage() {
  const { domain } = useParams();
  return domain ? <DomainPage key={domain} name={domain} /> : <DomainList />;
}
