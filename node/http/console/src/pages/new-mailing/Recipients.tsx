import type { ParseListResponse } from "@proto/mailing_pb";
import { useQuery } from "@tanstack/react-query";
import { Findings } from "@/features/lists/Findings";
import { ListFile } from "@/features/lists/ListFile";
import { count, plural } from "@/lib";
import { Card, Facts, Field, Loaded, Status, Text } from "@/ui";
import { type Draft, edit } from "./draft";
import { problemText, readList } from "./submit";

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
  return (
    <Card title="Recipients">
      <ListFile
        label="CSV file"
        hint="CSV, with the addresses in one column."
        accept=".csv,.tsv,.txt"
        file={draft.list}
        onChange={(file) => edit({ list: file, column: "" })}
      />
      {draft.list && (
        <Loaded query={list}>{(data) => <ListSummary list={data} column={draft.column} />}</Loaded>
      )}
    </Card>
  );
}
