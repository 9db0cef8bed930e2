import { Code } from "@connectrpc/connect";
import { Hosted, type RecipientsImportResponse } from "@proto/hosted_pb";
import { useState } from "react";
import { change, hasCode, read } from "@/api";
import { Findings } from "@/features/lists/Findings";
import { type ChosenFile, ListFile } from "@/features/lists/ListFile";
import { useDryRun } from "@/features/queue/useDryRun";
import { count, holdfast, plural, useDebounced, visible } from "@/lib";
import { ErrorNotice, Field, FormDialog, Loading, Prose, REASON } from "@/ui";
import { type ListName, problemText } from "./lists";
import "./hosted.css";

const { recipientsImport } = Hosted.method;
const SLOW = { timeoutMs: 120_000 };

function Entries({ verb, total, lines }: { verb: string; total: bigint; lines: string[] }) {
  const more = Number(total) - lines.length;
  const text = [...lines, ...(more > 0 ? [`and ${count(more)} more`] : [])].join("\n");
  return (
    <Field
      half
      readOnly
      type="textarea"
      label={`${verb} ${count(total)}`}
      value={visible(text)}
      onChange={() => {}}
    />
  );
}

function Differences({
  of: { change, added, removed, notes, format },
}: {
  of: RecipientsImportResponse;
}) {
  if (!change) return null;
  const errors = change.problems.filter(({ needsForce }) => !needsForce);
  if (errors.length > 0)
    return (
      <Findings tone="trouble" title="The file cannot be used." lines={errors.map(problemText)} />
    );
  return (
    <>
      <p>
        {format && <Prose>{`Read as ${format}. `}</Prose>}
        {change.domainsChanged
          ? `The list will have ${plural(change.entries, "entry", "entries")}.`
          : "The list is the same as the file."}
        {change.changes[0]?.firstList &&
          format &&
          " It is the domain's first list, so other addresses may then be refused."}
      </p>
      {change.domainsChanged > 0 && (
        <div className="fields hosted-differences">
          <Entries verb="Adds" total={change.added} lines={added} />
          <Entries verb="Removes" total={change.removed} lines={removed} />
        </div>
      )}
      <Findings tone="info" lines={notes} />
      <Findings lines={change.problems.map(problemText)} />
    </>
  );
}

export function UploadDialog({ domain, aliases }: ListName) {
  const [file, setFile] = useState<ChosenFile>();
  const [typedColumns, setTypedColumns] = useState("");
  const [forced, setForced] = useState<RecipientsImportResponse>();
  const column = useDebounced(typedColumns);
  const columns = column
    .split(",")
    .map((one) => one.trim())
    .filter(Boolean);
  const request = { domain, aliases, columns, file: file?.bytes, source: file?.name };
  const { counted: preview, error } = useDryRun(
    async (signal) =>
      file && read(recipientsImport, { ...request, dryRun: true }, { signal, ...SLOW }),
    `${file?.id} ${column}`,
  );
  const { problems = [], domainsChanged } = preview?.change ?? {};
  const risky = problems.length > 0 && problems.every(({ needsForce }) => needsForce);
  // Consent holds only for the preview at which it was given.
  const force = risky && forced === preview;

  async function run({ reason }: { reason: string }) {
    const { change: made } = await change(
      recipientsImport,
      { ...request, force, reason, listVersion: preview?.listVersion },
      SLOW,
    ).catch((failure) => {
      if (file && hasCode(failure, Code.Aborted)) setFile({ ...file, id: Date.now() });
      throw failure;
    });
    if (!made || made.problemCount > 0) throw new Error(made?.problems.map(problemText).join("\n"));
    return `Replaced the list: ${count(made.added)} added, ${count(made.removed)} removed.`;
  }

  return (
    <FormDialog
      wide
      title={`Upload the ${aliases ? "aliases" : "recipients"} of ${domain}`}
      submit="Replace the list"
      danger={risky}
      disabled={!domainsChanged || column !== typedColumns || (problems.length > 0 && !force)}
      fields={{ reason: { ...REASON, when: () => domainsChanged } }}
      command={({ reason }) =>
        holdfast("recipients import", [file?.name ?? "FILE"], {
          domain,
          aliases,
          column: columns,
          force,
          reason,
        })
      }
      run={run}
    >
      <div className="stack">
        <ListFile
          label="File"
          hint={
            aliases
              ? "Each line has an alias and its targets, as in a Postfix virtual map: info anna, ben."
              : "One address a line, CSV, LDIF or a Postfix map."
          }
          file={file}
          onChange={setFile}
        />
        {!file && <p>The file replaces the whole list. You see the changes first.</p>}
        {file && !aliases && (
          <Field
            label="Column"
            placeholder="Detected; or names or numbers of CSV columns, or LDIF attributes"
            value={typedColumns}
            onChange={setTypedColumns}
          />
        )}
        <ErrorNotice error={error} />
        {preview ? <Differences of={preview} /> : file && !error && <Loading />}
        {risky && (
          <Field
            type="checkbox"
            label="This is intended"
            value={force}
            onChange={(on: boolean) => setForced(on ? preview : undefined)}
          />
        )}
      </div>
    </FormDialog>
  );
}
