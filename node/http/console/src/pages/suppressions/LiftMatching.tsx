import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { AccessRole } from "@proto/access_pb";
import { type SuppressionEntry, SuppressionTable } from "@proto/suppression_pb";
import { useQuery } from "@tanstack/react-query";
import { allPages, change, useSession } from "@/api";
import { isOptOut, nextPage, type Selection } from "@/features/suppressions/entries";
import { count, holdfast, plural, toMs } from "@/lib";
import {
  Button,
  countToConfirm,
  FormDialog,
  Loaded,
  Notice,
  openDialog,
  REASON,
  type Task,
} from "@/ui";

const { suppressionList, suppressionRemove } = SuppressionTable.method;

/** `until` excludes the rows that are added after the count. */
async function countRows(selection: Selection, signal: AbortSignal) {
  const later = (ms: number, { since }: SuppressionEntry) => Math.max(ms, toMs(since ?? 0));
  const request = { selection: { ...selection, onlyBounces: !selection.reason } };
  let total = 0;
  let newest = 0;
  for await (const { entries } of allPages(suppressionList, request, nextPage, signal)) {
    total += entries.length;
    newest = entries.reduce(later, newest);
  }
  return { total, until: timestampFromMs(newest - (newest % 1000) + 1000) };
}

function LiftMatchingDialog({ selection }: { selection: Selection }) {
  const counted = useQuery({
    queryKey: ["suppressions to lift", selection],
    queryFn: ({ signal }) => countRows(selection, signal),
    staleTime: "static",
    gcTime: 0,
  });
  const { total = 0, until } = counted.data ?? {};
  const { domain, mailing, reason: cause } = selection;

  async function lift({ reason }: { reason: string }, { progress, signal }: Task) {
    let lifted = 0n;
    let pageToken: Uint8Array = new Uint8Array();
    do {
      signal.throwIfAborted();
      const response = await change(suppressionRemove, {
        selection: { ...selection, until },
        reason,
        pageToken,
      });
      lifted += response.rows;
      pageToken = response.nextPageToken;
      progress(`Lifted ${count(lifted)} of ${count(total)}.`);
    } while (pageToken.length > 0);
    return `Lifted ${plural(lifted, "suppression")}.`;
  }

  return (
    <FormDialog
      title="Lift the matching suppressions"
      submit="Lift"
      danger
      disabled={total === 0}
      confirm={countToConfirm(total)}
      fields={{ reason: { ...REASON, required: true } }}
      command={({ reason }) =>
        holdfast("suppression remove", [], {
          domain,
          mailing,
          cause,
          all: !domain && !mailing,
          note: reason,
        })
      }
      run={lift}
    >
      <Loaded query={counted}>
        {() => (
          <p>
            This lifts <strong>{plural(total, "suppression")}</strong>.
          </p>
        )}
      </Loaded>
      {!cause && (
        <p>Only those caused by bounces are included. For others, filter by their cause.</p>
      )}
      {isOptOut(cause) && <Notice tone="attention">These recipients opted out.</Notice>}
    </FormDialog>
  );
}

export function LiftMatching({ selection }: { selection: Selection }) {
  // The help desk may call the method, but only for one address.
  const allowed = useSession()?.role === AccessRole.OPERATOR;
  if (!allowed || selection.address || !Object.values(selection).some(Boolean)) return null;
  return (
    <Button
      className="push"
      onClick={() => openDialog(<LiftMatchingDialog selection={selection} />)}
    >
      Lift all matching
    </Button>
  );
}
