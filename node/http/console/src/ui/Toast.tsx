import { createStore } from "@/lib";
import { Status } from "./Status";
import { Text } from "./Text";

const SHOWN_MS = 8000;
const message = createStore("");
let timer: number | undefined;

/** Confirms a success. Errors belong in the form. */
export function toast(text: string): void {
  message.set(text);
  clearTimeout(timer);
  timer = window.setTimeout(() => message.set(""), SHOWN_MS);
}

export function ToastHost() {
  const text = message.useValue();
  return (
    <div className="toast" role="status">
      {text && (
        <Status tone="well">
          <Text>{text}</Text>
        </Status>
      )}
    </div>
  );
}
