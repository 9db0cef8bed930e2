import type { TracedMessage, TracedRecipient } from "@proto/history_pb";
import { Looks } from "@proto/looks_pb";
import { Eye } from "lucide-react";
import { lazy } from "react";
import { errorText } from "@/api";
import { RedeliverButton } from "@/features/dead-letters/RedeliverButton";
import { selectionOfCopies } from "@/features/dead-letters/selection";
import { isPause } from "@/features/destinations/delays";
import { QueueButton } from "@/features/queue/QueueButton";
import { here, plural, to } from "@/lib";
import { Boundary, Button, Dialog, openDialog, Prose } from "@/ui";
import { isWaiting } from "./outcomes";
import type { Source } from "./preview/content";
import { useCopies } from "./useCopies";
import type { Queued } from "./useQueued";

const Preview = lazy(() => import("./preview/Preview"));

function PreviewButton({ source }: { source: Source }) {
  const dialog = (
    <Dialog title={`Content of ${source.id}`} wide>
      <Boundary>
        <Preview source={source} />
      </Boundary>
      <small>Each access is recorded in the audit log.</small>
    </Dialog>
  );
  return (
    <Button icon={Eye} method={Looks.method.queueCat} onClick={() => openDialog(dialog)}>
      Show content
    </Button>
  );
}

interface Props {
  id: string;
  /** Absent if the history has been pruned. */
  message?: TracedMessage;
  recipient?: TracedRecipient;
  /** The addresses that the panel shows, unless it shows all. No button acts on any other. */
  asked?: string[];
  queued: Queued;
}

/** The same on every page that shows a message. */
export function MessageActions({
  id,
  message,
  recipient,
  asked,
  queued: { entry, pending },
}: Props) {
  const { copies, known, error } = useCopies(id, message);
  const own = copies.filter((copy) => !asked || asked.includes(copy.recipient));
  // A redelivery selects one recipient of a message, or all of them.
  const isSelectable =
    own.length === copies.length || own.every((copy) => copy.recipient === own[0]?.recipient);
  const latest = recipient?.redeliveries.at(-1);
  const waits = message ? message.recipients.some(isWaiting) : Boolean(entry);
  const stored = waits || copies.length > 0;
  const waiting = pending.map(({ status }) => status.address);
  const addresses = (isHeld: boolean) =>
    pending.filter(({ status }) => status.held === isHeld).map(({ status }) => status.address);
  const affected = {
    release: addresses(true),
    hold: addresses(false),
    bounce: waiting,
    remove: waiting,
  };
  const others = waiting.filter((address) => asked && !asked.includes(address)).length;
  // By its id, the queue's commands act on all waiting recipients of a message.
  const mayAct = entry && others === 0;
  return (
    <div className="row">
      {stored && (
        <PreviewButton source={{ id, kept: waits ? undefined : selectionOfCopies(copies) }} />
      )}
      {mayAct && pending.some(({ status, delay }) => !status.held && !isPause(delay)) && (
        <QueueButton verb="retry" mail={[id]} recipients={addresses(false)}>
          Retry now
        </QueueButton>
      )}
      {isSelectable ? (
        <RedeliverButton copies={own} />
      ) : (
        <small>To redeliver, choose a recipient.</small>
      )}
      {mayAct &&
        (["release", "hold", "bounce", "remove"] as const)
          .filter((verb) => affected[verb].length > 0)
          .map((verb) => (
            <QueueButton key={verb} verb={verb} mail={[id]} recipients={affected[verb]} />
          ))}
      {others > 0 && (
        <small>
          This message is queued for {plural(others, "other recipient")}. For the queue's actions,{" "}
          <a href={here({ for: "*" })}>show all recipients</a>.
        </small>
      )}
      {!stored && known && latest && (
        <small>
          Any kept copy now belongs to <a href={to.message(latest.queueId)}>the redelivery</a>.
        </small>
      )}
      {!stored && known && !latest && (
        <small>No copy is kept, so it cannot be read or sent again.</small>
      )}
      {!stored && error && (
        <small>
          Kept copies could not be checked: <Prose>{errorText(error)}</Prose>
        </small>
      )}
    </div>
  );
}
