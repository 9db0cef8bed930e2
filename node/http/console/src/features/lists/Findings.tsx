import { Notice, Prose, type Tone } from "@/ui";
import { asSentence } from "@/ui/prose";

const LINES_SHOWN = 5;

/** What a node has found in a file. */
export function Findings({
  tone = "attention",
  title,
  lines,
}: {
  tone?: Tone;
  title?: string;
  lines: string[];
}) {
  if (lines.length === 0) return null;
  const text = (part: string[]) =>
    [...new Set(part)].map((line) => (
      <p key={line}>
        <Prose>{asSentence(line)}</Prose>
      </p>
    ));
  return (
    <Notice tone={tone} title={title}>
      {text(lines.slice(0, LINES_SHOWN))}
      {lines.length > LINES_SHOWN && (
        <details>
          <summary>More</summary>
          {text(lines.slice(LINES_SHOWN))}
        </details>
      )}
    </Notice>
  );
}
