import { Admin, MessageState } from "@proto/admin_pb";
import { useRead } from "@/api";
import { here } from "@/lib";
import { MessagePanel } from "../messages/MessagePanel";
import { QueueButton } from "./QueueButton";
import type { Verb } from "./verbs";

/** A message, with the actions that apply while it is queued. */
export function QueuedPanel({ id }: { id: string }) {
  const { data, error } = useRead(Admin.method.queueShow, { queueId: id });
  const verbs: Verb[] = [
    data?.message?.state === MessageState.HELD ? "release" : "hold",
    "bounce",
    "remove",
  ];
  return (
    <MessagePanel
      id={id}
      close={here({ id: undefined })}
      actions={
        data && !error && verbs.map((verb) => <QueueButton key={verb} verb={verb} mail={[id]} />)
      }
    />
  );
}
