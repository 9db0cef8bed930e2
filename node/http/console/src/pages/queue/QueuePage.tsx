import { MessagePanel } from "@/features/messages/MessagePanel";
import { attempt, FilterBar } from "@/features/queue/FilterBar";
import { QUEUE_FIELDS } from "@/features/queue/fields";
import { checkNames, conditionsOf, filterOf } from "@/features/queue/filter";
import { QueuedMessages } from "@/features/queue/QueuedMessages";
import { VERBS, type Verb } from "@/features/queue/verbs";
import { here, href, navigate, to, useParams } from "@/lib";
import { Empty, ErrorNotice, Page, Segments } from "@/ui";
import { AgeTable } from "./AgeTable";

const STATES = {
  "": "All",
  active: "Active",
  deferred: "Deferred",
  held: "Held",
  "in-doubt": "In doubt",
};

export default function QueuePage() {
  const params = useParams();
  const { id, state = "", destination } = params;
  const conditions = conditionsOf(params, { ...QUEUE_FIELDS, state });
  const { value: filter, error } = attempt(() => {
    checkNames(params, QUEUE_FIELDS, ["id", "for", "state", "by"]);
    return filterOf(conditions);
  });
  const isNarrowed = Object.keys(conditions).some((name) => name !== "state");
  return (
    <Page
      title="Queue"
      description="Mail that was accepted and is not yet delivered, in the whole cluster."
      actions={
        destination &&
        !destination.startsWith(".") && (
          <a className="button" href={to.destination(destination)}>
            Why does it wait?
          </a>
        )
      }
      panel={id && <MessagePanel key={id} id={id} />}
    >
      <FilterBar fields={QUEUE_FIELDS} conditions={conditions} check={filterOf}>
        <Segments
          label="State"
          options={STATES}
          value={state}
          onChange={(state) => navigate(here({ state }))}
        />
      </FilterBar>
      <ErrorNotice error={error} />
      {filter && !isNarrowed && <AgeTable state={filter.state} />}
      {filter && (
        <QueuedMessages
          key={JSON.stringify(conditions)}
          conditions={conditions}
          verbs={Object.keys(VERBS) as Verb[]}
          empty={
            <Empty title={filter.all ? "The queue is empty" : "No queued mail matches"}>
              Mail that has left the queue is under <a href={href("messages")}>Messages</a>.
            </Empty>
          }
        />
      )}
    </Page>
  );
}
