import { Download } from "lucide-react";
import { useEffect, useState } from "react";
import { BYTE_ORDER_MARK, type Cell, count, csv, download, plural } from "@/lib";
import { Button } from "./Button";
import { Dialog, openDialog } from "./Dialog";
import { ErrorNotice } from "./Notice";
import { toast } from "./Toast";

const ROWS_MAX = 1_000_000;

interface ExportProps {
  label?: string;
  file: string;
  header: string[];
  /** Yields the rows of one page at a time. */
  pages: (signal: AbortSignal) => AsyncIterable<Cell[][]>;
}

/** Saves a whole list as CSV, or nothing. */
export function ExportButton({ label = "Export CSV", file, header, pages }: ExportProps) {
  const [running, setRunning] = useState<AbortController>();
  const [progress, setProgress] = useState(0);
  useEffect(() => () => running?.abort(), [running]);

  async function start() {
    const task = new AbortController();
    setRunning(task);
    try {
      const parts = [BYTE_ORDER_MARK, csv([header])];
      let total = 0;
      for await (const rows of pages(task.signal)) {
        total += rows.length;
        if (total > ROWS_MAX)
          throw new Error(
            `The list has over ${count(ROWS_MAX)} rows. Narrow it, or use the command line.`,
          );
        parts.push(csv(rows));
        setProgress(total);
      }
      task.signal.throwIfAborted();
      download(file, ...parts);
      toast(`Exported ${plural(total, "row")}.`);
    } catch (error) {
      if (task.signal.aborted) return;
      openDialog(
        <Dialog title="Nothing was exported">
          <ErrorNotice error={error} />
        </Dialog>,
      );
    } finally {
      setRunning(undefined);
      setProgress(0);
    }
  }
  return (
    <Button icon={Download} onClick={running ? () => running.abort() : start}>
      {running ? `Stop (${plural(progress, "row")})` : label}
    </Button>
  );
}
