import { Admin } from "@proto/admin_pb";
import { Pause, Play, RotateCw, Route, Trash2, Undo2 } from "lucide-react";

/** The actions on queued mail, by their names in the CLI. */
export const VERBS = {
  retry: {
    done: "Retried",
    icon: RotateCw,
    method: Admin.method.queueRetry,
    effect: "Delivery is attempted now. Holds, pauses and rate limits still apply.",
  },
  hold: {
    done: "Held",
    icon: Pause,
    method: Admin.method.queueHold,
    effect: "Held mail stays in the queue until it is released.",
  },
  release: {
    done: "Released",
    icon: Play,
    method: Admin.method.queueRelease,
    effect: "The mail is delivered.",
  },
  reroute: {
    done: "Rerouted",
    icon: Route,
    method: Admin.method.queueReroute,
    effect:
      "The mail takes the route or the MX hosts of another domain. Its addresses do not change.",
  },
  bounce: {
    done: "Bounced",
    icon: Undo2,
    method: Admin.method.queueBounce,
    effect: "Delivery ends, and the senders get a bounce with your reason.",
  },
  remove: {
    done: "Removed",
    icon: Trash2,
    method: Admin.method.queueRemove,
    effect:
      "Delivery ends, and the senders are not told. Messages of mailings cannot be recovered.",
  },
};

export type Verb = keyof typeof VERBS;
