import { Mood } from "@proto/overview_pb";
import type { ReactNode } from "react";

export type Tone = "well" | "attention" | "trouble" | "info" | "neutral";

const TONES: Partial<Record<Mood, Tone>> = {
  [Mood.WELL]: "well",
  [Mood.ATTENTION]: "attention",
  [Mood.TROUBLE]: "trouble",
};

export const toneOf = (mood: Mood): Tone => TONES[mood] ?? "neutral";

const CIRCLE = "M10 1a9 9 0 1 0 0 18a9 9 0 0 0 0-18z";
const SHAPES: Record<Tone, [outline: string, sign: string]> = {
  well: [CIRCLE, "M5.5 10.5l3 3 6-7"],
  attention: ["M10 1.2l9.2 17H.8z", "M10 7v5M10 15.2v.3"],
  trouble: ["M6.3 1h7.4L19 6.3v7.4L13.7 19H6.3L1 13.7V6.3z", "M6.5 6.5l7 7M13.5 6.5l-7 7"],
  info: [CIRCLE, "M10 5.8v.4M10 9.4v5"],
  neutral: [CIRCLE, "M6 10h8"],
};

export function StatusIcon({ tone }: { tone: Tone }) {
  const [outline, sign] = SHAPES[tone];
  return (
    <svg className="status-icon" data-tone={tone} viewBox="0 0 20 20" aria-hidden="true">
      <path d={outline} />
      <path d={sign} />
    </svg>
  );
}

/** An icon with a phrase. */
export function Status({ tone, children }: { tone: Tone; children: ReactNode }) {
  return (
    <span className="status">
      <StatusIcon tone={tone} />
      <span>{children}</span>
    </span>
  );
}

/** A state in one or two words. */
export function Badge({ tone = "neutral", children }: { tone?: Tone; children: ReactNode }) {
  return (
    <span className="badge" data-tone={tone}>
      {children}
    </span>
  );
}

interface MeterProps {
  label: string;
  total: number;
  parts: Partial<Record<Tone, number>>;
}

/** A bar that shows parts of a total. */
export function Meter({ label, total, parts }: MeterProps) {
  return (
    <span className="meter" role="img" aria-label={label} title={label}>
      {Object.entries(parts).map(([tone, value]) => (
        <span key={tone} data-tone={tone} style={{ width: `${(100 * value) / (total || 1)}%` }} />
      ))}
    </span>
  );
}
