import type { TracedMessage } from "@proto/history_pb";
import { SearchX } from "lucide-react";
import { hostOf, outcomeOf, outcomeTone, replyOf, worstFirst } from "@/features/messages/outcomes";
import { count, here, href, label, plural } from "@/lib";
import { Badge, Button, type Column, Empty, None, Table, Text, TextLink, Time } from "@/ui";
import type { Search } from "./useSearch";

const open = ({ queueId }: TracedMessage) => here({ id: queueId, for: undefined });

function recipientCell(message: TracedMessage) {
  const [worst, ...others] = worstFirst(message);
  if (!worst) return <None />;
  return (
    <span className="message-recipients">
      <TextLink href={open(message)}>{worst.original || worst.address}</TextLink>
      {others.length > 0 && <span className="soft">+{count(others.length)}</span>}
    </span>
  );
}

function senderCell({ events: [first], recipients }: TracedMessage) {
  const address = first?.fromAddress || first?.sender;
  if (!first || address || recipients.length > 0) return address || "<>";
  return first.user || hostOf(first.client);
}

/** The whole subject, whose end often has the number that is looked for, and any problem. */
function subjectCell(message: TracedMessage) {
  const [first] = message.events;
  const reply = worstFirst(message)[0]?.reply ?? (first && replyOf(first));
  const problem = outcomeTone(outcomeOf(message)) !== "well" && reply;
  return (
    <>
      {first?.subject && <Text>{first.subject}</Text>}
      {problem && (
        <div className="soft">
          <Text clip>{problem}</Text>
        </div>
      )}
    </>
  );
}

function columnsFor(rows: TracedMessage[]): (Column<TracedMessage> | false)[] {
  const hasSubjects = rows.some(({ events }) => events[0]?.subject);
  return [
    {
      title: "Status",
      cell: (row) => <Badge tone={outcomeTone(outcomeOf(row))}>{label(outcomeOf(row))}</Badge>,
    },
    { title: "To", cell: recipientCell },
    { title: "From", optional: true, cell: senderCell },
    { title: hasSubjects ? "Subject and problem" : "Problem", kind: "wrap", cell: subjectCell },
    {
      title: "Received",
      cell: (row) => (
        <a href={open(row)}>
          <Time at={row.events[0]?.time} />
        </a>
      ),
    },
  ];
}

function Progress({ search, found }: { search: Search; found: number }) {
  const { searching, complete, pages } = search;
  const last = pages.at(-1);
  return (
    <div className="row message-progress">
      {searching && <progress aria-label="Searching" />}
      <span className="soft" role="status">
        {plural(found, "result")}
        {complete ? (
          "."
        ) : (
          <>
            {" "}
            so far. Searched back to <Time at={last?.searchedBackTo} full />.
          </>
        )}
        {complete && last?.begins && (
          <>
            {" "}
            The history begins at <Time at={last.begins} full />.
          </>
        )}
      </span>
      {!complete && (
        <Button className="push" onClick={searching ? search.stop : search.more}>
          {searching ? "Stop" : "Search older mail"}
        </Button>
      )}
    </div>
  );
}

function NoResults({ search, filtered }: Pick<ResultsProps, "search" | "filtered">) {
  if (!search.complete)
    return <Empty title={search.searching ? "Searching…" : "The search is not finished"} />;
  return filtered ? (
    <Empty title="No matching mail was found" icon={SearchX}>
      Try a part of the address, or the sender: mail that was rejected before its recipient was
      named has only a sender or a client. The recipients of a{" "}
      <a href={href("mailings")}>mailing</a> appear only when its mail is queued.
    </Empty>
  ) : (
    <Empty title="No mail yet">
      <a href={href("senders")}>Add a user</a>, and send a message through the cluster.
    </Empty>
  );
}

interface ResultsProps {
  rows: TracedMessage[];
  search: Search;
  selected?: string;
  filtered: boolean;
}

export function Results({ rows, search, selected, filtered }: ResultsProps) {
  return (
    <div className="message-results">
      <Table
        label="Messages"
        columns={columnsFor(rows)}
        rows={rows}
        rowKey={(row) => row.queueId}
        rowHref={open}
        selected={selected}
        pageRows={Number.POSITIVE_INFINITY}
        empty={<NoResults search={search} filtered={filtered} />}
      />
      <Progress search={search} found={rows.length} />
    </div>
  );
}
