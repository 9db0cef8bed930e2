import type { ParseListResponse } from "@proto/mailing_pb";
import { useQuery } from "@tanstack/react-query";
import { Upload } from "lucide-react";
import { useState } from "react";
import { count, plural } from "@/lib";
import { Card, ErrorNotice, Facts, Field, Loaded, Notice, Status, Text, type Tone } from "@/ui";
import { type Draft, edit } from "./draft";
import { problemText, readList } from "./submit";

const LIST_BYTES_MAX = 8 << 20;
const LINES_SHOWN = 5;

export function Findings({
  tone = "attention",
  title,
  lines,
}: {
  tone?: Tone;
  title?: string;
  lines: string[];
}) {
  if (lines.length === 0) return null;
  const text = (part: string[]) => (
    <p className="lines">
      <Text>{part.join("\n")}</Text>
    </p>
  );
  return (
    <Notice tone={tone} title={title}>
      {text(lines.slice(0, LINES_SHOWN))}
      {lines.length > LINES_SHOWN && (
        <details>
          <summary>More</summary>
          {text(lines.slice(LINES_SHOWN))}
        </details>
      )}
    </Notice>
  );
}

export function useList(draft: Draft) {
  return useQuery({
    queryKey: ["list", draft.list?.id, draft.column],
    queryFn: ({ signal }) => readList(draft, signal),
    enabled: Boolean(draft.list),
    staleTime: "static",
  });
}

function ListSummary({ list, column }: { list: ParseListResponse; column: string }) {
  const options = {
    0: "Detect",
    ...Object.fromEntries(
      list.columns.map((name, index) => [index + 1, name || `Column ${index + 1}`]),
    ),
  };
  return (
    <>
      {!list.refused && (
        <Status tone={list.valid ? "well" : "trouble"}>
          <strong>{plural(list.valid, "recipient")}</strong>
        </Status>
      )}
      <Findings
        tone={list.refused ? "trouble" : "attention"}
        title={list.refused ? "The file cannot be used." : plural(list.invalid, "invalid row")}
        lines={list.problems.map(problemText)}
      />
      <Findings tone="info" lines={list.notes} />
      <Facts
        items={{
          First: list.batches[0]?.recipients[0]?.address,
          Duplicates: list.duplicates > 0 && `${count(list.duplicates)} omitted`,
          Unsubscribed: list.unsubscribed > 0 && `${count(list.unsubscribed)} omitted`,
          Variables: !list.refused && (
            <Text mono>
              {list.variables
                .filter(Boolean)
                .map((name) => `{{${name}}}`)
                .join(" ")}
            </Text>
          ),
        }}
      />
      <Field
        label="Address column"
        options={options}
        value={column || "0"}
        onChange={(value) => edit({ column: value === "0" ? "" : value })}
      />
    </>
  );
}

export function Recipients({ draft }: { draft: Draft }) {
  const list = useList(draft);
  const [error, setError] = useState<unknown>();
  async function choose(input: HTMLInputElement) {
    const file = input.files?.[0];
    if (!file) return;
    // The same file can be chosen again after a correction.
    input.value = "";
    setError(undefined);
    edit({ list: undefined, column: "" });
    if (file.size > LIST_BYTES_MAX)
      throw new Error(`${file.name} is larger than 8 MiB. Send it with holdfast mailing send.`);
    edit({
      list: { id: Date.now(), name: file.name, bytes: new Uint8Array(await file.arrayBuffer()) },
    });
  }
  return (
    <Card title="Recipients">
      <div className="new-mailing-file">
        <Upload aria-hidden />
        <strong>
          <Text>{draft.list?.name ?? "Choose or drop a CSV file"}</Text>
        </strong>
        <small>One column has the addresses. At most 8 MiB.</small>
        <input
          type="file"
          aria-label="CSV file"
          accept=".csv,.tsv,.txt"
          onChange={({ target }) => choose(target).catch(setError)}
        />
      </div>
      <ErrorNotice error={error} />
      {draft.list && (
        <Loaded query={list}>{(data) => <ListSummary list={data} column={draft.column} />}</Loaded>
      )}
    </Card>
  );
}
