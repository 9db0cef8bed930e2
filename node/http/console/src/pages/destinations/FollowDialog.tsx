import { Debug, type DialogueLine } from "@proto/debug_pb";
import { useState } from "react";
import { stream, useNodeName } from "@/api";
import { holdfast } from "@/lib";
import { FormDialog, REASON, Text, Time } from "@/ui";
import "./destinations.css";

const LINES_MAX = 500;
const MARKS: Record<string, string> = { command: "→", reply: "←" };

type Line = DialogueLine & { key: number };

function Dialogue({ lines }: { lines: Line[] }) {
  const nameOf = useNodeName();
  return (
    lines.length > 0 && (
      // biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls
      <div className="dialogue mono" role="log" aria-label="SMTP dialogues" tabIndex={0}>
        <div>
          {lines.map(({ key, time, nodeId, dialogue, type, text }) => (
            <p key={key}>
              <span className="soft">
                <Time at={time} /> {dialogue || nameOf(nodeId)} {MARKS[type] ?? "·"}
              </span>{" "}
              <Text>{text}</Text>
            </p>
          ))}
        </div>
      </div>
    )
  );
}

export function FollowDialog({ destination }: { destination: string }) {
  const [lines, setLines] = useState<Line[]>([]);
  return (
    <FormDialog
      title={`Follow SMTP dialogues with ${destination}`}
      submit="Follow"
      wide
      fields={{ reason: REASON }}
      command={({ reason }) => holdfast("debug", [], { destination, reason })}
      run={async ({ reason }, { progress, signal }) => {
        let all: Line[] = [];
        progress("Delivery attempts appear as they happen.");
        try {
          for await (const line of stream(
            Debug.method.dialogues,
            { destination, reason },
            { signal },
          )) {
            all = [...all.slice(1 - LINES_MAX), { ...line, key: (all.at(-1)?.key ?? 0) + 1 }];
            setLines(all);
          }
        } catch (error) {
          if (!signal.aborted) throw error;
        }
        return (
          <>
            <Dialogue lines={all} />
            <p>{signal.aborted ? "Stopped." : "The ten minutes are over."}</p>
          </>
        );
      }}
    >
      <p>Shows the attempts of all nodes for up to ten minutes, without content and credentials.</p>
      <Dialogue lines={lines} />
    </FormDialog>
  );
}
