import { Download, Paperclip } from "lucide-react";
import type { Address, Attachment } from "postal-mime";
import { useEffect, useMemo, useState } from "react";
import { bytes, download, plural, visible } from "@/lib";
import { Button, ErrorNotice, Facts, Loading, Notice, Segments, Text } from "@/ui";
import { type Content, fetchContent, fetchRaw, PREVIEW_BYTES_MAX, type Source } from "./content";
import { type SafeHtml, safeHtml } from "./safeHtml";
import "@/features/messages/messages.css";

const addressText = ({ name, address }: Address) =>
  name && address ? `${name} <${address}>` : address || name;

function HtmlView({ html }: { html: SafeHtml }) {
  return (
    <>
      <iframe className="message-frame" title="HTML part" sandbox="" srcDoc={html.document} />
      {html.blockedImages > 0 && (
        <small>Not loaded: {plural(html.blockedImages, "remote image")}.</small>
      )}
      {html.links.length > 0 && (
        <details>
          <summary>{plural(html.links.length, "link")}, disabled</summary>
          <pre>{visible(html.links.join("\n"))}</pre>
        </details>
      )}
    </>
  );
}

function Attachments({ attachments }: { attachments: Attachment[] }) {
  const files = attachments.map(({ filename, content }, place) => ({
    place,
    name: visible(filename || `part-${place + 1}`),
    content: content as ArrayBuffer,
  }));
  return (
    <div className="row">
      {files.map(({ place, name, content }) => (
        <Button key={place} icon={Paperclip} onClick={() => download(name, content)}>
          <Text clip>{name}</Text> <span className="soft">{bytes(content.byteLength)}</span>
        </Button>
      ))}
    </div>
  );
}

export function ContentViews({
  content,
  onDownload,
}: {
  content: Content;
  onDownload: () => void;
}) {
  const { mail, raw, header, source, size } = content;
  const html = useMemo(
    () => (mail?.html ? safeHtml(mail.html, mail.attachments) : undefined),
    [mail],
  );
  const views = [html && "HTML", raw && (mail ? "Text" : "Source"), "Headers"].filter(
    (one) => one !== undefined,
  );
  const [view, setView] = useState(views[0] ?? "");
  const texts: Record<string, string | undefined> = {
    Text: mail?.text || html?.text,
    Source: source,
    Headers: header,
  };
  return (
    <>
      {mail && (
        <Facts
          items={{
            Subject: mail.subject,
            From: mail.from && addressText(mail.from),
            To: mail.to?.map(addressText).join(", "),
          }}
        />
      )}
      {!raw && (
        <Notice>Of a message above {bytes(PREVIEW_BYTES_MAX)}, only the headers are shown.</Notice>
      )}
      {raw && !mail && (
        <Notice>The message has no readable part. This is the beginning of its source.</Notice>
      )}
      <div className="row">
        <Segments
          label="View"
          options={Object.fromEntries(views.map((one) => [one, one]))}
          value={view}
          onChange={setView}
        />
        <span className="soft push">{bytes(size)}</span>
        <Button icon={Download} onClick={onDownload}>
          Download
        </Button>
      </div>
      {html && view === "HTML" ? (
        <HtmlView html={html} />
      ) : (
        <pre>{visible(texts[view] || "(no text)")}</pre>
      )}
      {mail && mail.attachments.length > 0 && <Attachments attachments={mail.attachments} />}
    </>
  );
}

/** Reads the content once, outside the query cache, because each access is audited. */
export default function Preview({ source }: { source: Source }) {
  const [content, setContent] = useState<Content>();
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    const task = new AbortController();
    fetchContent(source, task.signal).then(
      setContent,
      (failure) => task.signal.aborted || setError(failure),
    );
    return () => task.abort();
  }, [source]);
  async function save() {
    download(
      `${source.id}.eml`,
      content?.raw ?? (await fetchRaw(source, Number.POSITIVE_INFINITY)).raw,
    );
  }
  return (
    <>
      <ErrorNotice error={error} />
      {content ? (
        <ContentViews content={content} onDownload={() => save().catch(setError)} />
      ) : (
        !error && <Loading />
      )}
    </>
  );
}
