import { Code } from "@connectrpc/connect";
import { SuppressionTable } from "@proto/suppression_pb";
import { errorText, hasCode, useRead } from "@/api";
import { LiftButton } from "@/features/suppressions/LiftButton";
import { label } from "@/lib";
import { Notice, Prose, Text, Time } from "@/ui";

/** Shows nothing unless `address` is a whole address. */
export function AddressSuppressions({ address }: { address: string }) {
  const { data, error } = useRead(
    SuppressionTable.method.suppressionList,
    { selection: { address }, withBaseAddress: true },
    { every: false, enabled: /.@./.test(address) },
  );
  if (hasCode(error, Code.Unavailable) || hasCode(error, Code.DeadlineExceeded)) {
    return (
      <Notice tone="neutral" title="Suppressions could not be checked.">
        <Prose>{errorText(error)}</Prose>
      </Notice>
    );
  }
  return data?.entries.map((entry) => (
    <Notice
      key={`${entry.hash} ${entry.owner} ${entry.stream} ${entry.reason}`}
      tone="attention"
      title={<Text>{`${address} is suppressed.`}</Text>}
      actions={<LiftButton entry={entry} />}
    >
      <Text>
        {[
          label(entry.reason),
          entry.owner === "*" ? "for all senders" : entry.owner && `user ${entry.owner}`,
          entry.stream && `stream ${entry.stream}`,
        ]
          .filter(Boolean)
          .join(", ")}
      </Text>
      , since <Time at={entry.since} />.
    </Notice>
  ));
}
