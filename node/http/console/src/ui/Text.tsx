import { Check, Copy } from "lucide-react";
import { useEffect, useState } from "react";
import {
  duration,
  fullTime,
  type Instant,
  isoTime,
  shortTime,
  toMs,
  useZone,
  visible,
} from "@/lib";
import { Button } from "./Button";

interface TextProps {
  children: string;
  mono?: boolean;
  /** One line, with the whole text as a tooltip. */
  clip?: boolean;
}

/** Text from mail or from other servers. It can neither hide characters nor reorder its neighbours. */
export function Text({ children, mono, clip }: TextProps) {
  const text = visible(children);
  return (
    <bdi
      className={`text ${mono ? "mono" : ""} ${clip ? "clip" : ""}`}
      title={clip ? text : undefined}
    >
      {text}
    </bdi>
  );
}

export const None = () => <span className="soft">–</span>;

export function Time({ at, full }: { at: Instant | undefined; full?: boolean }) {
  const zone = useZone();
  if (at === undefined) return <None />;
  return (
    <time dateTime={isoTime(at)} title={`${fullTime(at)} ${zone}`}>
      {full ? fullTime(at) : shortTime(at)}
    </time>
  );
}

/** "3 min ago" or "in 3 min"; if `bare`, "3 min". */
export function Age({ at, bare }: { at: Instant | undefined; bare?: boolean }) {
  const zone = useZone();
  const [, setTick] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTick(Date.now()), 5000);
    return () => clearInterval(timer);
  }, []);
  if (at === undefined) return <None />;
  const seconds = (Date.now() - toMs(at)) / 1000;
  const text = duration(Math.abs(seconds));
  const relative = seconds < -1 ? `in ${text}` : `${text} ago`;
  return (
    <time dateTime={isoTime(at)} title={`${fullTime(at)} ${zone}`}>
      {bare ? text : relative}
    </time>
  );
}

export function CopyButton({ text, label = "Copy" }: { text: string; label?: string }) {
  const [result, setResult] = useState("");
  async function copy() {
    try {
      await navigator.clipboard.writeText(text);
      setResult("Copied");
    } catch {
      setResult("Copy it by hand");
    }
    setTimeout(() => setResult(""), 2000);
  }
  return (
    <Button
      kind="quiet"
      className="copy"
      icon={result === "Copied" ? Check : Copy}
      title={label}
      aria-label={label}
      onClick={copy}
    >
      <span aria-live="polite">{result}</span>
    </Button>
  );
}

/** A command, token or DNS record to copy. */
export function Copyable({ children, label }: { children: string; label?: string }) {
  return (
    <div className="copyable">
      <code>{visible(children)}</code>
      <CopyButton text={children} label={label} />
    </div>
  );
}
