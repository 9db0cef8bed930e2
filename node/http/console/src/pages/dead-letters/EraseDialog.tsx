import { Kept, type KeptSelection } from "@proto/kept_pb";
import { allPages, change } from "@/api";
import { nextPage, untilNow } from "@/features/dead-letters/calls";
import { optionsOf } from "@/features/dead-letters/selection";
import { useDryRun } from "@/features/queue/useDryRun";
import { holdfast, plural } from "@/lib";
import { countToConfirm, ErrorNotice, FormDialog, Loading, REASON } from "@/ui";

const { keptPurge } = Kept.method;

async function countCopies(asked: KeptSelection, signal: AbortSignal) {
  const selection = await untilNow(asked);
  let copies = 0;
  for await (const page of allPages(keptPurge, { selection, dryRun: true }, nextPage, signal)) {
    copies += Number(page.copies);
  }
  return { selection, copies };
}

export function EraseDialog({ selection }: { selection: KeptSelection }) {
  const { counted, error } = useDryRun((signal) => countCopies(selection, signal));
  return (
    <FormDialog
      title={`Erase ${counted ? plural(counted.copies, "dead letter") : "dead letters"}`}
      submit="Erase"
      danger
      disabled={!counted?.copies}
      confirm={countToConfirm(counted?.copies)}
      fields={{ reason: { ...REASON, required: true } }}
      command={({ reason }) =>
        holdfast("kept purge", selection.queueIds, { ...optionsOf(selection), reason })
      }
      run={async ({ reason }, { progress, signal }) => {
        const request = { selection: counted?.selection, reason };
        for (let erased = 0n; ;) {
          const page = await change(keptPurge, request);
          erased += page.copies;
          const text = `Erased ${plural(erased, "dead letter")}.`;
          if (!nextPage(page)) return text;
          Object.assign(request, nextPage(page));
          progress(text);
          signal.throwIfAborted();
        }
      }}
    >
      <p>The mail is erased on all nodes. This cannot be undone.</p>
      {!counted && !error && <Loading />}
      <ErrorNotice error={error} />
    </FormDialog>
  );
}
