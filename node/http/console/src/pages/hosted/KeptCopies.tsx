import { create } from "@bufbuild/protobuf";
import { timestampFromDate } from "@bufbuild/protobuf/wkt";
import { Kept, KeptSelectionSchema } from "@proto/kept_pb";
import { RotateCcw } from "lucide-react";
import { useState } from "react";
import { useRead } from "@/api";
import { useMayRedeliverAny } from "@/features/dead-letters/calls";
import { RedeliverDialog } from "@/features/dead-letters/RedeliverDialog";
import { bytes, count, fullTime, href, typedTime } from "@/lib";
import { Button, Card, Facts, Field, Loaded, openDialog, Time } from "@/ui";

function Redeliver({ domain }: { domain: string }) {
  const [since, setSince] = useState(() =>
    fullTime(Date.now() - 86_400_000)
      .slice(0, 16)
      .replace(" ", "T"),
  );
  const [recipient, setRecipient] = useState("");
  const start = typedTime(since);
  const selection = create(KeptSelectionSchema, {
    domains: [domain],
    recipient: recipient.trim(),
    since: start && timestampFromDate(start),
  });
  return (
    <>
      <div className="fields">
        <Field
          half
          label="Delivered since"
          type="datetime-local"
          value={since}
          onChange={setSince}
        />
        <Field
          half
          label="Recipient"
          placeholder="All"
          inputMode="email"
          value={recipient}
          onChange={setRecipient}
        />
      </div>
      <div className="row">
        <Button
          icon={RotateCcw}
          method={Kept.method.redeliverBegin}
          disabled={!start}
          onClick={() => openDialog(<RedeliverDialog selection={selection} />)}
        >
          Redeliver
        </Button>
        <a className="push" href={href("dead-letters", { tab: "jobs" })}>
          Earlier redeliveries
        </a>
      </div>
    </>
  );
}

export function KeptCopies({ domain, keptFor }: { domain: string; keptFor: string }) {
  const mayRedeliver = useMayRedeliverAny();
  const query = useRead(
    Kept.method.keptShow,
    { selection: { domains: [domain] } },
    { every: 30_000 },
  );
  return (
    <Card title="Kept copies" note="For mail that the primary has lost">
      <Loaded query={query}>
        {({ copies, bytes: size, oldest }) =>
          keptFor === "0s" && !copies ? (
            <p className="soft">
              Delivered mail is not kept. To keep it, edit{" "}
              <a href={href("settings", { field: "domain_profiles" })}>this domain's profile</a>.
            </p>
          ) : (
            <>
              <Facts
                items={{
                  Copies: `${count(copies)} (${bytes(size)})`,
                  Oldest: <Time at={oldest} full />,
                  "Kept for": keptFor,
                }}
              />
              {mayRedeliver && <Redeliver domain={domain} />}
            </>
          )
        }
      </Loaded>
    </Card>
  );
}
