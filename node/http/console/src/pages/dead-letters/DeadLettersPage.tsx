import { useState } from "react";
import { USER } from "@/features/choices";
import { KINDS, selectionOf } from "@/features/dead-letters/selection";
import { CAUSES } from "@/features/destinations/causes";
import { MessagePanel } from "@/features/messages/MessagePanel";
import { attempt, FilterBar } from "@/features/queue/FilterBar";
import { checkNames } from "@/features/queue/filter";
import { here, navigate, useParams } from "@/lib";
import { ErrorNotice, Page, Segments, Tabs } from "@/ui";
import { Letters } from "./Letters";
import { Redeliveries } from "./Redeliveries";

const FIELDS = {
  domain: { label: "Recipient domain" },
  recipient: { label: "Recipient" },
  sender: { label: "Sender", placeholder: "Address, @domain or <>" },
  user: { ...USER, placeholder: "Any" },
  since: { label: "Within the last", placeholder: "12h" },
  cause: {
    label: "Cause",
    placeholder: "Any",
    options: {
      ...CAUSES,
      operator: "An operator ended it",
      quarantine: "Its quarantine expired",
      other: "Other",
    },
  },
  job: { label: "Failed in job" },
};

function FilteredLetters() {
  const params = useParams();
  const [opened] = useState(Date.now);
  const { value: selection, error } = attempt(() => {
    checkNames(params, FIELDS, ["id", "for", "kind", "tab"]);
    return selectionOf(params, opened);
  });
  return (
    <>
      <FilterBar fields={FIELDS} conditions={params} check={selectionOf}>
        <Segments
          label="Kind"
          options={KINDS}
          value={params.kind ?? ""}
          onChange={(kind) => navigate(here({ kind }))}
        />
      </FilterBar>
      <ErrorNotice error={error} />
      {selection && <Letters selection={selection} />}
    </>
  );
}

export default function DeadLettersPage() {
  const { id, tab, since } = useParams();
  return (
    <Page
      title="Dead letters"
      description="Mail that bounced, expired or was removed. It can be delivered again while it is kept."
      panel={id && <MessagePanel key={id} id={id} />}
    >
      <Tabs tabs={{ "": "Dead letters", jobs: "Redeliveries" }} />
      {tab === "jobs" ? <Redeliveries /> : <FilteredLetters key={since} />}
    </Page>
  );
}
