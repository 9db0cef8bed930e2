import { Upload } from "lucide-react";
import { useState } from "react";
import { ErrorNotice, Text } from "@/ui";
import "./lists.css";

const BYTES_MAX = 8 << 20;

export interface ChosenFile {
  /** Differs for each choice, also of the same file. */
  id: number;
  name: string;
  bytes: Uint8Array;
}

interface Props {
  label: string;
  hint: string;
  accept?: string;
  file?: ChosenFile;
  onChange: (file?: ChosenFile) => void;
}

/** Reads a file of addresses as bytes, because the node detects its encoding. */
export function ListFile({ label, hint, accept, file, onChange }: Props) {
  const [error, setError] = useState<unknown>();
  async function choose(input: HTMLInputElement) {
    const chosen = input.files?.[0];
    if (!chosen) return;
    // The same file can be chosen again after a correction.
    input.value = "";
    setError(undefined);
    onChange(undefined);
    if (chosen.size > BYTES_MAX)
      throw new Error("The file is larger than 8 MiB. Use the command line for it.");
    onChange({
      id: Date.now(),
      name: chosen.name,
      bytes: new Uint8Array(await chosen.arrayBuffer()),
    });
  }
  return (
    <>
      <div className="list-file">
        <Upload aria-hidden />
        <strong>
          <Text>{file?.name ?? "Choose or drop a file"}</Text>
        </strong>
        {!file && <small>{hint} At most 8 MiB.</small>}
        <input
          type="file"
          aria-label={label}
          accept={accept}
          onChange={({ target }) => choose(target).catch(setError)}
        />
      </div>
      <ErrorNotice error={error} />
    </>
  );
}
