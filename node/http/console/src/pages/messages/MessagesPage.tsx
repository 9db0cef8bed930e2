import { History, type TracedMessage } from "@proto/history_pb";
import { RefreshCw } from "lucide-react";
import { allPages } from "@/api";
import { AddressSuppressions } from "@/features/messages/AddressSuppressions";
import { MessagePanel } from "@/features/messages/MessagePanel";
import { replyOf, resultsOf } from "@/features/messages/outcomes";
import { type Cell, here, href, isoTime, navigate, useParams } from "@/lib";
import { Button, ExportButton, Incomplete, Loaded, Notice, Page } from "@/ui";
import { Results } from "./Results";
import { SearchFilters } from "./SearchFilters";
import { nextPage, searchRequest, useSearch } from "./useSearch";

const CSV_HEADER = [
  "time",
  "id",
  "sender",
  "subject",
  "message_id",
  "user",
  "client",
  "recipient",
  "sent_to",
  "status",
  "reply",
  "remote",
];

function csvRows({ queueId, events: [first], recipients }: TracedMessage): Cell[][] {
  if (!first) return [];
  const { time, sender, subject, messageId, user, client } = first;
  const common = [isoTime(time), queueId, sender, subject, messageId, user, client];
  if (recipients.length === 0) return [[...common, "", "", first.type, replyOf(first), ""]];
  return recipients.map((one) => [
    ...common,
    one.address,
    one.original,
    one.outcome,
    one.reply,
    one.remote,
  ]);
}

async function* csvPages(query: string, signal: AbortSignal) {
  const request = { ...searchRequest(query), messagesMax: 500 };
  for await (const page of allPages(History.method.trace, request, nextPage, signal)) {
    yield resultsOf(page).flatMap(csvRows);
  }
}

export default function MessagesPage() {
  const { q = "", id } = useParams();
  const search = useSearch(q);
  const [first] = search.pages;
  const criteria = first?.criteria;
  const matched = search.data?.find(({ queueId }) => queueId === id)?.recipients;
  return (
    <Page
      title="Messages"
      description="Accepted and rejected mail of all nodes."
      actions={
        <>
          <Button icon={RefreshCw} onClick={() => search.refetch()}>
            Refresh
          </Button>
          <ExportButton
            key={q}
            file="messages.csv"
            header={CSV_HEADER}
            pages={(signal) => csvPages(q, signal)}
          />
        </>
      }
      panel={
        id && (
          <MessagePanel
            id={id}
            recipient={matched?.length === 1 ? matched[0]?.address : undefined}
            among={matched?.map(({ address }) => address)}
          />
        )
      }
    >
      <SearchFilters
        query={q}
        onChange={(text) => navigate(here({ q: text, id: undefined, for: undefined }))}
      />
      <Incomplete of={search.pages} also={search.pages.flatMap((page) => page.warnings)} />
      {first && !first.keepsSubjects && (criteria?.subject || criteria?.text || !q) && (
        <Notice
          tone={criteria?.subject ? "attention" : "info"}
          title="Subjects are not kept."
          actions={
            <a className="button" href={href("settings", { field: "keep_subjects" })}>
              Keep subjects
            </a>
          }
        >
          If you keep them, future mail can be found by its subject, and every administrator can
          read it.
        </Notice>
      )}
      <AddressSuppressions address={criteria?.to || criteria?.address || ""} />
      <Loaded key={q} query={search}>
        {(rows) => <Results rows={rows} search={search} selected={id} filtered={q !== ""} />}
      </Loaded>
    </Page>
  );
}
