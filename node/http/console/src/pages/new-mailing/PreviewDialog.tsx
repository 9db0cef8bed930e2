import { keepPreviousData, useQuery } from "@tanstack/react-query";
import { ChevronLeft, ChevronRight } from "lucide-react";
import { useState } from "react";
import { parseContent } from "@/features/messages/preview/content";
import { ContentViews } from "@/features/messages/preview/Preview";
import { count, download } from "@/lib";
import { Button, Dialog, Loaded, Notice, SearchBox } from "@/ui";
import { Checked } from "./dialogs";
import type { Draft } from "./draft";
import { type Row, readRows, render } from "./submit";

const ONCE = { staleTime: "static", gcTime: 0 } as const;

function Message({ draft, row }: { draft: Draft; row: Row }) {
  const query = useQuery({
    queryKey: ["mailing preview", row.line],
    queryFn: async ({ signal }) => {
      const raw = await render(draft, row, signal);
      return { raw, content: await parseContent(raw.slice().buffer) };
    },
    placeholderData: keepPreviousData,
    ...ONCE,
  });
  return (
    <Checked query={query}>
      {({ raw, content }) => (
        <ContentViews content={content} onDownload={() => download("preview.eml", raw)} />
      )}
    </Checked>
  );
}

function Rows({ draft, rows }: { draft: Draft; rows: Row[] }) {
  const [place, setPlace] = useState(0);
  const row = rows[place];
  const find = (text: string) =>
    setPlace(
      rows.findIndex(({ recipient }) =>
        recipient.address.toLowerCase().includes(text.toLowerCase()),
      ),
    );
  return (
    <>
      <div className="row">
        <SearchBox label="Find a recipient" onSearch={find} />
        <span className="soft push">{row && `${count(place + 1)} of ${count(rows.length)}`}</span>
        <Button
          icon={ChevronLeft}
          aria-label="Previous recipient"
          disabled={place <= 0}
          onClick={() => setPlace(place - 1)}
        />
        <Button
          icon={ChevronRight}
          aria-label="Next recipient"
          disabled={place + 1 >= rows.length}
          onClick={() => setPlace(place + 1)}
        />
      </div>
      {row ? <Message draft={draft} row={row} /> : <Notice>The list has no such recipient.</Notice>}
    </>
  );
}

/** The message of any row, as the node would render it. */
export function PreviewDialog({ draft }: { draft: Draft }) {
  const query = useQuery({
    queryKey: ["mailing rows"],
    queryFn: ({ signal }) => readRows(draft, signal),
    ...ONCE,
  });
  return (
    <Dialog title="Preview" wide>
      <Loaded query={query}>{(rows) => <Rows draft={draft} rows={rows} />}</Loaded>
    </Dialog>
  );
}
