import { Kept, type KeptCopy } from "@proto/kept_pb";
import { Button, openDialog } from "@/ui";
import { useMayRedeliverAny } from "./calls";
import { RedeliverDialog } from "./RedeliverDialog";
import { selectionOfCopies } from "./selection";

/** For copies of one message. */
export function RedeliverButton({ copies }: { copies: KeptCopy[] }) {
  const selection = selectionOfCopies(copies);
  const stopped =
    selection.removed || selection.quarantined || copies.some(({ cause }) => cause === "operator");
  if ((!useMayRedeliverAny() && stopped) || copies.length === 0) return null;
  const chosen = copies.filter(({ outcome }) => selection.delivered || outcome !== "delivered");
  const recipients = [...new Set(chosen.map(({ recipient }) => recipient))];
  const sentTo = [...new Set(copies.map((copy) => copy.redirectedTo).filter(Boolean))];
  return (
    <Button
      method={Kept.method.redeliverBegin}
      onClick={() =>
        openDialog(
          <RedeliverDialog selection={selection} recipients={recipients} sentTo={sentTo} />,
        )
      }
    >
      Redeliver
    </Button>
  );
}
