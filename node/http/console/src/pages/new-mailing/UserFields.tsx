// The mailing's user, and that user's stored templates.
import { Mailings } from "@proto/mailing_pb";
import { Users } from "@proto/users_pb";
import { useCallback, useEffect, useRef, useState } from "react";
import { errorText, read, useRead } from "@/api";
import { USER } from "@/features/choices";
import { href, navigate, useParams } from "@/lib";
import { Field, optionsOf } from "@/ui";
import { type Draft, drafts, edit } from "./draft";
import { usualSender } from "./sender";

const ONCE = { every: false } as const;
const RECENT_MAILINGS = { limit: 200 };

export function UserField({ draft: { from, user, isUserChosen } }: { draft: Draft }) {
  const users = useRead(Users.method.userList, {}, ONCE).data?.users;
  const mailings = useRead(Mailings.method.listMailings, RECENT_MAILINGS, ONCE).data?.mailings;
  const usual = users && usualSender(from, users, mailings ?? []);
  useEffect(() => {
    if (!isUserChosen && usual !== undefined && usual !== user) edit({ user: usual, template: "" });
  }, [isUserChosen, usual, user]);
  return (
    <Field
      {...USER}
      half
      hint="Its limits and manual suppressions apply."
      value={user}
      onChange={(chosen: string) => edit({ user: chosen, isUserChosen: true, template: "" })}
    />
  );
}

async function copyTemplate(user: string, name: string, signal: AbortSignal) {
  const { content } = await read(Mailings.method.getTemplate, { user, name }, { signal });
  if (!content || signal.aborted) return;
  const { from, replyTo, subject } = drafts.get();
  edit({
    user,
    isUserChosen: true,
    template: name,
    from: content.from || from,
    replyTo: content.replyTo || replyTo,
    subject: content.subject || subject,
    html: content.html,
    text: content.text,
    allowRawHtml: content.allowRawHtml,
  });
}

/** The route's `user` and `template` choose one too. */
export function TemplateField({ draft: { user, template } }: { draft: Draft }) {
  const list = useRead(Mailings.method.listTemplates, { user }, { ...ONCE, enabled: user !== "" });
  const [error, setError] = useState<unknown>();
  const loading = useRef<AbortController>(undefined);
  const choose = useCallback((owner: string, name: string) => {
    loading.current?.abort();
    loading.current = new AbortController();
    const { signal } = loading.current;
    setError(undefined);
    if (!name) return edit({ template: "", allowRawHtml: false });
    copyTemplate(owner, name, signal).catch((failure) => signal.aborted || setError(failure));
  }, []);
  const linked = useParams();
  useEffect(() => {
    if (!linked.user || !linked.template) return;
    choose(linked.user, linked.template);
    navigate(href("new-mailing"), { replace: true });
  }, [linked.user, linked.template, choose]);

  const names = list.data?.templates.map(({ name }) => name);
  let hint = "Replaces the message with a copy.";
  if (!user) hint = "Choose a user to see its templates.";
  else if (list.error) hint = errorText(list.error);
  else if (names?.length === 0) hint = "This user has stored none.";
  return (
    <Field
      label="Stored template"
      half
      placeholder="None"
      options={optionsOf(names)}
      hint={hint}
      error={Boolean(error) && errorText(error)}
      value={template}
      onChange={(name: string) => choose(user, name)}
    />
  );
}
