import { ShieldCheck } from "lucide-react";
import { MessagePanel } from "@/features/messages/MessagePanel";
import { attempt, FilterBar } from "@/features/queue/FilterBar";
import { QUEUE_FIELDS } from "@/features/queue/fields";
import { checkNames, conditionsOf, filterOf } from "@/features/queue/filter";
import { QueuedMessages } from "@/features/queue/QueuedMessages";
import { href, useParams } from "@/lib";
import { Empty, ErrorNotice, Page } from "@/ui";

export default function QuarantinePage() {
  const params = useParams();
  const narrowed = conditionsOf(params, QUEUE_FIELDS);
  const conditions = { ...narrowed, quarantined: "on" };
  const { error } = attempt(() => {
    checkNames(params, QUEUE_FIELDS, ["id", "for"]);
    return filterOf(conditions);
  });
  return (
    <Page
      title="Quarantine"
      description="Mail that a content filter has held. Read a message before you release it."
      actions={
        <a className="button" href={href("dead-letters", { kind: "quarantined" })}>
          Expired quarantine
        </a>
      }
      panel={params.id && <MessagePanel key={params.id} id={params.id} />}
    >
      <FilterBar fields={QUEUE_FIELDS} conditions={conditions} check={filterOf} />
      <ErrorNotice error={error} />
      {!error && (
        <QueuedMessages
          key={JSON.stringify(conditions)}
          conditions={conditions}
          verbs={["release", "remove"]}
          empty={
            <Empty
              icon={ShieldCheck}
              title={
                Object.keys(narrowed).length > 0
                  ? "No quarantined mail matches"
                  : "Nothing is in quarantine"
              }
            >
              Content filters are added in the{" "}
              <a href={href("settings", { field: "milters" })}>settings</a>.
            </Empty>
          }
        />
      )}
    </Page>
  );
}
