import { type SuppressionEntry, SuppressionTable } from "@proto/suppression_pb";
import { Ban, X } from "lucide-react";
import { allPages, usePages } from "@/api";
import {
  CAUSES,
  isOptOut,
  nextPage,
  type Selection,
  scopeText,
  selectionOf,
} from "@/features/suppressions/entries";
import { LiftButton } from "@/features/suppressions/LiftButton";
import { here, href, isoTime, navigate, toMs, useParams } from "@/lib";
import {
  AddressLink,
  Badge,
  type Column,
  Empty,
  ExportButton,
  Field,
  Loaded,
  MailingLink,
  Notice,
  Page,
  SearchBox,
  Select,
  Table,
  Text,
  Time,
} from "@/ui";
import { AddSuppression } from "./AddSuppression";
import { LiftMatching } from "./LiftMatching";

const { suppressionList } = SuppressionTable.method;

function causeBadge({ reason }: SuppressionEntry) {
  const tone = isOptOut(reason) ? "attention" : "trouble";
  return <Badge tone={reason === "manual" ? "neutral" : tone}>{CAUSES[reason] ?? reason}</Badge>;
}

function action(entry: SuppressionEntry) {
  if (entry.removed) return <Badge>Lifted</Badge>;
  return entry.until && toMs(entry.until) < Date.now() ? (
    <Badge>Expired</Badge>
  ) : (
    <LiftButton entry={entry} />
  );
}

const COLUMNS: Column<SuppressionEntry>[] = [
  {
    title: "Address",
    cell: ({ address, hash }) => (address ? <AddressLink address={address} /> : `Hash ${hash}`),
  },
  { title: "Cause", cell: causeBadge },
  { title: "Stops", kind: "grow", cell: scopeText },
  {
    title: "Note",
    kind: "grow",
    optional: true,
    cell: ({ note, mailing }) => note || (mailing && <MailingLink id={mailing} />),
  },
  { title: "Since", cell: ({ since }) => <Time at={since} /> },
  { title: "Until", optional: true, cell: ({ removed, until }) => <Time at={removed ?? until} /> },
  { title: "Actions", kind: "actions", cell: action },
];

/** The server's order is that of the hashes, so only a complete list can be sorted. */
const newestFirst = (a: SuppressionEntry, b: SuppressionEntry) =>
  toMs(b.since ?? 0) - toMs(a.since ?? 0);

function Export({ request }: { request: { selection: Selection; inactive: boolean } }) {
  async function* pages(signal: AbortSignal) {
    for await (const { entries } of allPages(suppressionList, request, nextPage, signal)) {
      yield entries.map((row) => [
        row.address,
        row.hash,
        row.owner,
        row.stream,
        row.reason,
        ...[row.since, row.until, row.removed].map(isoTime),
        row.note,
      ]);
    }
  }
  const header = [
    "address",
    "hash",
    "owner",
    "stream",
    "reason",
    "since",
    "until",
    "removed",
    "note",
  ];
  return <ExportButton file="suppressions.csv" header={header} pages={pages} />;
}

export default function SuppressionsPage() {
  const params = useParams();
  const selection = selectionOf(params);
  const request = { selection, inactive: Boolean(params.inactive) };
  const list = usePages(suppressionList, request, {
    rows: ({ entries }) => entries,
    next: nextPage,
    every: 30_000,
  });
  const inPolicy = list.pages?.[0]?.policyEntry;
  const empty = Object.values(selection).some(Boolean) ? (
    <Empty icon={Ban} title="No suppression matches">
      Search for a whole address or a whole domain.
    </Empty>
  ) : (
    <Empty icon={Ban} title="No address is suppressed">
      Hard bounces, complaints and unsubscribes appear here. Bring the list of your previous
      provider with <code>holdfast suppression import</code>.
    </Empty>
  );
  return (
    <Page
      title="Suppressions"
      description="Addresses that mail is not sent to, after a hard bounce, a complaint, an unsubscribe or a manual entry."
      actions={
        <>
          <Export request={request} />
          <AddSuppression initial={selection.address} />
        </>
      }
    >
      <div className="row">
        <SearchBox
          label="Address or domain"
          value={params.q}
          onSearch={(q) => navigate(here({ q }))}
        />
        <Select
          label="Cause"
          options={{ "": "Any cause", ...CAUSES }}
          value={selection.reason}
          onChange={(cause) => navigate(here({ cause }))}
        />
        {params.mailing && (
          <a className="button" href={here({ mailing: undefined })} title="Remove this filter">
            Mailing {params.mailing} <X aria-hidden />
          </a>
        )}
        <Field
          type="checkbox"
          label="Include lifted and expired"
          value={request.inactive}
          onChange={(on) => navigate(here({ inactive: on ? "on" : undefined }))}
        />
        <LiftMatching selection={selection} />
      </div>
      {inPolicy && (
        <Notice tone="attention">
          The <a href={href("settings", { field: "suppressions" })}>policy</a> stops all mail to{" "}
          <Text>{`${inPolicy.address}. ${inPolicy.reason}`}</Text>
        </Notice>
      )}
      <Loaded query={list}>
        {(rows) => (
          <Table
            label="Suppressions"
            columns={COLUMNS}
            rows={list.more ? rows : [...rows].sort(newestFirst)}
            rowKey={(row) => [row.hash, row.owner, row.stream, row.reason].join()}
            more={list.more}
            empty={empty}
          />
        )}
      </Loaded>
    </Page>
  );
}
