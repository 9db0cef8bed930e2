import { USER } from "@/features/choices";
import type { TextSpec } from "@/ui";

export const QUEUE_FIELDS: Record<string, TextSpec> = {
  destination: { label: "Destination", placeholder: "big.example or .big.example" },
  "next-hop": { label: "Next hop", placeholder: "mx1.big.example" },
  recipient: { label: "Recipient", placeholder: "Address or @domain" },
  sender: { label: "Sender", placeholder: "Address, @domain or <>" },
  user: { ...USER, placeholder: "Any" },
  client: { label: "Client network", placeholder: "10.1.2.0/24" },
  "older-than": { label: "Older than", placeholder: "30m" },
  "newer-than": { label: "Newer than", placeholder: "2d" },
};
