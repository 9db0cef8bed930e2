import { Listeners } from "@/features/cluster/Listeners";
import { Copyable } from "@/ui";

/** `domain` is in A-labels. */
export function MxRecords({ domain }: { domain: string }) {
  return (
    <Listeners use="mx">
      {(endpoints) => (
        <>
          <div className="stack tight">
            {[...new Set(endpoints.map(({ hostname }) => hostname))].map((host) => (
              <Copyable
                key={host}
                label="Copy the record"
              >{`${domain}. IN MX 20 ${host}.`}</Copyable>
            ))}
          </div>
          <p className="soft">
            For a backup MX, keep the primary's record with a lower number, such as 10. On the
            primary, exempt these nodes from SPF checks, greylisting and rate limits.
          </p>
        </>
      )}
    </Listeners>
  );
}
