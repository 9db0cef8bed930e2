import { useMayOpen, useNodeName } from "@/api";
import { count, to } from "@/lib";
import { None, Text } from "./Text";

/** A link whose text comes from users. A role that may not open it gets only the text. */
export function TextLink({
  href,
  children,
  mono,
}: {
  href: string;
  children: string;
  mono?: boolean;
}) {
  const mayOpen = useMayOpen();
  if (!children) return <None />;
  const text = (
    <Text clip mono={mono}>
      {children}
    </Text>
  );
  return mayOpen(href) ? <a href={href}>{text}</a> : text;
}

/** Searches for the mail to an address, or `from` it. */
export function AddressLink({ address, from }: { address: string; from?: boolean }) {
  if (!address && from) return <span className="soft">{"<>"}</span>;
  return <TextLink href={to.search({ [from ? "from" : "to"]: address })}>{address}</TextLink>;
}

export const MessageLink = ({ id }: { id: string }) => (
  <TextLink href={to.message(id)} mono>
    {id}
  </TextLink>
);

export const DestinationLink = ({ name }: { name: string }) => (
  <TextLink href={to.destination(name)}>{name}</TextLink>
);

export const SenderLink = ({ name }: { name: string }) => (
  <TextLink href={to.sender(name)}>{name}</TextLink>
);

export const MailingLink = ({ id, name }: { id: string; name?: string }) => (
  <TextLink href={to.mailing(id)} mono={!name}>
    {name || id}
  </TextLink>
);

export const NodeLink = ({ id }: { id: number | bigint }) => (
  <TextLink href={to.node(id)}>{useNodeName()(id)}</TextLink>
);

/** Zero is not a link. */
export function CountLink({ value, href }: { value: number | bigint; href: string }) {
  return value ? <a href={href}>{count(value)}</a> : <span className="soft">0</span>;
}
