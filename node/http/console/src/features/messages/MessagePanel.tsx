import { Admin, MessageState } from "@proto/admin_pb";
import { History, type TracedMessage } from "@proto/history_pb";
import { Looks } from "@proto/looks_pb";
import { Eye } from "lucide-react";
import { lazy } from "react";
import { errorText, useRead } from "@/api";
import { QueueButton } from "@/features/queue/QueueButton";
import { here, useZone, visible } from "@/lib";
import {
  Boundary,
  Button,
  CopyButton,
  closeDialog,
  Dialog,
  Incomplete,
  Loaded,
  Notice,
  openDialog,
  Panel,
  Text,
} from "@/ui";
import { RejectionCause, WhyWaiting } from "./Cause";
import { RedeliverAction, RetryAction } from "./MessageActions";
import { MessageFacts } from "./MessageFacts";
import { isRejection, isWaiting, outcomeOf, outcomeTone, resultsOf } from "./outcomes";
import type { Source } from "./preview/content";
import { sentence } from "./sentence";
import { Timelines } from "./Timeline";
import { selectionOf, useCopies } from "./useCopies";
import "./messages.css";

const Preview = lazy(() => import("./preview/Preview"));

const TITLES: Record<string, string> = { rejected: "Rejected mail", login_failed: "Failed login" };

function Summary({ message }: { message: TracedMessage }) {
  const text = visible(sentence(message, useZone()));
  return (
    <div className="message-summary" data-tone={outcomeTone(outcomeOf(message))}>
      <p>{text}</p>
      <CopyButton text={text} label="Copy for a ticket" />
    </div>
  );
}

function PreviewButton({ source }: { source: Source }) {
  const dialog = (
    <Dialog title={`Content of ${source.id}`} wide>
      <Boundary>
        <Preview source={source} />
      </Boundary>
      <div className="row">
        <small>Each access is recorded in the audit log.</small>
        <Button className="push" onClick={closeDialog}>
          Close
        </Button>
      </div>
    </Dialog>
  );
  return (
    <Button icon={Eye} method={Looks.method.queueCat} onClick={() => openDialog(dialog)}>
      Show content
    </Button>
  );
}

/** The same on every page that shows a queued message. */
function QueueButtons({ id }: { id: string }) {
  const { data, error } = useRead(Admin.method.queueShow, { queueId: id });
  if (!data || error) return null;
  const first = data.message?.state === MessageState.HELD ? "release" : "hold";
  return ([first, "bounce", "remove"] as const).map((verb) => (
    <QueueButton key={verb} verb={verb} mail={[id]} />
  ));
}

interface Props {
  id: string;
  /** The route without the panel. Default: the current one without `id`. */
  close?: string;
  /** The recipient to show first. */
  recipient?: string;
}

/** Without `message`, as when the history has been pruned, it still offers the actions. */
function Accepted({ id, recipient, message }: Props & { message?: TracedMessage }) {
  const { copies, known, error } = useCopies(id, message);
  const shown = useRead(
    Admin.method.queueShow,
    { queueId: id },
    { enabled: !message, every: false },
  );
  const queued = message ? message.recipients.some(isWaiting) : shown.isSuccess;
  const held = message?.recipients.some(({ outcome }) => outcome === "held");
  const stored = queued || copies.length > 0;
  return (
    <>
      <div className="row">
        {stored && (
          <PreviewButton source={{ id, kept: queued ? undefined : selectionOf(id, copies) }} />
        )}
        {queued && !held && <RetryAction id={id} />}
        {copies.length > 0 && <RedeliverAction id={id} copies={copies} />}
        {queued && <QueueButtons id={id} />}
        {!stored && known && <small>No copy is kept, so it cannot be read or sent again.</small>}
        {!stored && error && (
          <small>
            Kept copies could not be checked: <Text>{errorText(error)}</Text>
          </small>
        )}
      </div>
      {message && <Timelines message={message} first={recipient} />}
      {queued && <WhyWaiting id={id} />}
    </>
  );
}

/** One message, rejection or failed login: what became of it, why, and what can be done. */
export function MessagePanel(props: Props) {
  const { id, close = here({ id: undefined }) } = props;
  const query = useRead(History.method.trace, { queueId: id, withRejections: true });
  const message = query.data && resultsOf(query.data)[0];
  const first = message?.events[0];
  const rejection = message && isRejection(message) && first;
  return (
    <Panel
      key={id}
      title={<Text clip>{first?.subject || TITLES[first?.type ?? ""] || `Message ${id}`}</Text>}
      close={close}
    >
      <Loaded query={query}>
        {(response) => (
          <>
            {message ? (
              <Summary message={message} />
            ) : (
              <Notice tone="neutral">This node's history has no message with this ID.</Notice>
            )}
            {!rejection && <Incomplete of={response} also={response.warnings} />}
          </>
        )}
      </Loaded>
      {rejection ? (
        <RejectionCause event={rejection} />
      ) : (
        query.isFetched && <Accepted {...props} message={message} />
      )}
      {message && <MessageFacts message={message} />}
    </Panel>
  );
}
