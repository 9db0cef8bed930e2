import { type OperatorPause, Pauses } from "@proto/pauses_pb";
import { Pause, Play } from "lucide-react";
import { change, useRead } from "@/api";
import { USER } from "@/features/choices";
import { holdfast, shortTime, to } from "@/lib";
import { Action, Age, Card, REASON, Table, TextLink, Warnings } from "@/ui";
import { type Scope, scopeText } from "./scope";

const { pauseBegin, pauseEnd, pauseList } = Pauses.method;

function placeOf({ destination, "next-hop": nextHop, sender, user }: Scope) {
  const value = nextHop || destination;
  const place = value ? ({ case: nextHop ? "nextHop" : "destination", value } as const) : undefined;
  return { place, sender, user };
}

function scopeOf({ place: paused }: OperatorPause): Scope {
  const { place, sender, user } = paused ?? {};
  return { [place?.case === "nextHop" ? "next-hop" : "destination"]: place?.value, sender, user };
}

const commandOf = (verb: string, { destination, ...scope }: Scope, more: Record<string, string>) =>
  holdfast(`destination ${verb}`, destination ? [destination] : [], { ...scope, ...more });

export function PauseButton({ destination }: { destination?: string }) {
  return (
    <Action
      label={destination ? "Pause" : "Pause delivery"}
      title="Pause delivery"
      submit="Pause"
      icon={Pause}
      method={pauseBegin}
      fields={{
        kind: {
          label: "Mail by",
          half: true,
          options: {
            destination: "Destination",
            "next-hop": "Next hop",
            sender: "Sender",
            user: "User",
          },
        },
        name: {
          label: "Name",
          half: true,
          required: true,
          initial: destination,
          errorsOf: ["destination", "nextHop", "sender"],
          placeholder: "big.example, or * for all",
          when: ({ kind }) => kind !== "user",
        },
        user: { ...USER, half: true, required: true, when: ({ kind }) => kind === "user" },
        duration: {
          label: "Duration",
          required: true,
          initial: "1h",
          hint: "Such as 30m, 4h or 2d.",
        },
        reason: { ...REASON, required: true },
      }}
      command={({ kind, name, user, duration, reason }) =>
        commandOf("pause", { [kind]: name || user }, { for: duration, reason })
      }
      run={async ({ kind, name, user, duration, reason }) => {
        const { until, warning } = await change(pauseBegin, {
          place: placeOf({ [kind]: name || user }),
          duration,
          reason,
        });
        const text = until && `Paused until ${shortTime(until)}.`;
        return warning ? (
          <>
            <p>{text}</p>
            <Warnings of={{ warnings: [warning] }} />
          </>
        ) : (
          text
        );
      }}
    >
      New mail is still accepted and queued. The paused time does not count towards its expiry.
    </Action>
  );
}

export function ResumeButton({ scope }: { scope: Scope }) {
  const subject = scopeText(scope);
  return (
    <Action
      label="Resume"
      title={`Resume ${subject}`}
      icon={Play}
      method={pauseEnd}
      fields={{ reason: REASON }}
      command={(values) => commandOf("resume", scope, values)}
      run={async ({ reason }) => {
        await change(pauseEnd, { place: placeOf(scope), sourceAddress: scope.source, reason });
        return `Resumed ${subject}.`;
      }}
    >
      Delivery continues on all nodes. Rate and connection limits still apply.
    </Action>
  );
}

const queueOf = (scope: Scope) =>
  to.queue(Object.fromEntries(Object.entries(scope).filter(([, value]) => value !== "*")));

/** Shows nothing if there are none. */
export function OperatorPauses() {
  const pauses = useRead(pauseList, {}).data?.pauses;
  if (!pauses?.length) return null;
  return (
    <Card title="Paused by operators">
      <Table
        label="Pauses"
        rows={pauses}
        rowKey={(pause) => pause.subject}
        columns={[
          {
            title: "Mail",
            kind: "grow",
            cell: (pause) => <TextLink href={queueOf(scopeOf(pause))}>{pause.subject}</TextLink>,
          },
          { title: "Reason", kind: "grow", cell: (pause) => pause.reason },
          { title: "By", optional: true, cell: (pause) => pause.actor },
          { title: "Ends", kind: "number", cell: (pause) => <Age at={pause.until} /> },
          {
            title: "Actions",
            kind: "actions",
            cell: (pause) => <ResumeButton scope={scopeOf(pause)} />,
          },
        ]}
      />
    </Card>
  );
}
